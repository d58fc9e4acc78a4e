/** Powers off a failed node, so that its disk can move. */
import { BeltError, cmd } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { isPinLabel, pinLabel } from '../../planning/volumes/pin-label.ts';
import { CANNOT_STOP, type Driver } from '../../provision/driver.ts';
import type { NodeRow } from '../../schemas/shapes.ts';

interface FailedNode extends Pick<NodeRow, 'name' | 'labels'> {
  readonly machineId: string;
  /** The volumes that are on cloud disks, which outlive the machine. */
  readonly onDisks: readonly string[];
}

/** Destroys a spot machine that cannot be stopped, as an eviction would. Throws `refused` if it has local volumes. */
export async function powerOff(driver: Driver, node: FailedNode, signal: AbortSignal): Promise<void> {
  const outcomes = await driver.power([node.machineId], 'kill', signal);
  if (!outcomes.some((one) => !one.ok && one.error.reason === CANNOT_STOP)) return throwFailure(outcomes);

  const surviving = node.onDisks.map(pinLabel);
  const local = Object.keys(node.labels)
    .filter((label) => isPinLabel(label) && !surviving.includes(label))
    .map((label) => label.slice(pinLabel('').length));
  if (local.length > 0)
    throw new BeltError(
      'refused',
      `${node.name} is a spot machine that cannot be stopped, and destroying it would delete volume ${local.join(', ')}`,
      { machine: node.name, hint: cmd`belt restart ${node.name}` },
    );
  throwFailure(await driver.destroy([node.machineId], signal));
}
