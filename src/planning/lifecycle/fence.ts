/** Decides how belt keeps machines from running beside their successors. Pure. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import type { FencedNode } from '../../state/deferred-entry.ts';
import { isDown, type MachineFleet } from '../machines/fleet.ts';

export interface UnfencedMachine {
  readonly machine: Machine;
  /**
   * - `existing_server`: it has no cloud.
   * - `no_list`: its cloud does not answer, or rejects the credentials.
   * - `empty_list`: its cloud lists none of the cluster's machines, as it also does for another account.
   * - `failed`: its cloud has not confirmed the power-off.
   */
  readonly why: 'existing_server' | 'no_list' | 'empty_list' | 'failed';
}

/** Each machine is in one of these lists. */
export interface FencePlan {
  readonly gone: readonly Machine[];
  readonly off: readonly Machine[];
  /** The cloud lists them as running, and belt powers them off through their driver. */
  readonly powerOff: readonly Machine[];
  readonly unfenced: readonly UnfencedMachine[];
}

export const NO_FENCE: FencePlan = { gone: [], off: [], powerOff: [], unfenced: [] };

/** The clouds' lists, or null if they are unknown. */
export type FenceLists = Pick<MachineFleet, 'machines' | 'missing' | 'doubles' | 'down'> | null;

export function decideFence(machines: readonly Machine[], lists: FenceLists): FencePlan {
  const absent = new Set(lists?.missing.map(({ name }) => name));
  const listed = [...(lists?.machines.filter(({ name }) => !absent.has(name)) ?? []), ...(lists?.doubles ?? [])];
  const byId = Map.groupBy(listed, ({ id }) => id);
  const answering = new Set(listed.map(({ driver }) => driver));

  const gone: Machine[] = [];
  const off: Machine[] = [];
  const powerOff: Machine[] = [];
  const unfenced: UnfencedMachine[] = [];
  for (const machine of machines) {
    const current = byId.get(machine.id)?.find((one) => isSameMachine(one, machine));
    // The generic driver lists every unreachable host as off.
    if (usesOwnServers(machine.driver)) unfenced.push({ machine, why: 'existing_server' });
    else if (lists === null || isDown(lists.down, machine)) unfenced.push({ machine, why: 'no_list' });
    else if (current !== undefined) (current.status === 'off' ? off : powerOff).push(machine);
    else if (answering.has(machine.driver)) gone.push(machine);
    else unfenced.push({ machine, why: 'empty_list' });
  }
  return { gone, off, powerOff, unfenced };
}

const namesOf = (machines: readonly Machine[]): string => compressNames(machines.map(({ name }) => name));

const REASONS: Record<UnfencedMachine['why'], string> = {
  existing_server: 'existing servers have no power control. Stop Docker there, or shut them down',
  no_list: 'the cloud does not answer. belt retries later',
  empty_list: "the cloud lists none of the cluster's machines, which also happens with another account",
  failed: 'the cloud did not confirm the request. belt retries later',
};

export const describeUnfenced = (unfenced: readonly UnfencedMachine[]): string[] =>
  [...Map.groupBy(unfenced, ({ why }) => why)].map(
    ([why, same]) => `Cannot power off ${namesOf(same.map(({ machine }) => machine))}: ${REASONS[why]}.`,
  );

/** The sentences for a plan or a prompt. None if nothing may be running. */
export function describeFence({ powerOff, unfenced }: FencePlan): string[] {
  const sentences = describeUnfenced(unfenced);
  if (powerOff.length === 0) return sentences;
  return [`Power off ${namesOf(powerOff)}, which the cloud lists as running. The disks are kept.`, ...sentences];
}

/** belt cannot disable a machine that it has never reached, so its power state is all that stops it. */
export const describeRestart = (range: string): string =>
  `If ${range} is started again, it may run its old tasks beside the restored data until belt stops it.`;

/** The machines that may serve clients until the fence has stopped them. */
export const mayBeRunning = ({ powerOff, unfenced }: FencePlan): Machine[] => [
  ...powerOff,
  ...unfenced.map(({ machine }) => machine),
];

interface FenceUpkeep {
  /** They have rejoined, no longer exist, or required only one power-off. */
  readonly released: readonly FencedNode[];
  readonly off: readonly FencedNode[];
  readonly powerOff: readonly FencedNode[];
}

/**
 * Compares fenced nodes with the clouds' lists. A node that has `rejoined` is taken back: the swarm ends its old tasks,
 * and its vote may count for the quorum again.
 */
export function planFenceUpkeep(
  fenced: readonly FencedNode[],
  plan: FencePlan,
  rejoined: (machine: Machine) => boolean,
): FenceUpkeep {
  const among = (machines: readonly Machine[], { machine }: FencedNode): boolean =>
    machines.some((one) => isSameMachine(one, machine));
  const isOver = (one: FencedNode): boolean =>
    among(plan.gone, one) || (among(plan.off, one) ? one.superseded.length === 0 : rejoined(one.machine));

  const remaining = fenced.filter((one) => !isOver(one));
  return {
    released: fenced.filter(isOver),
    off: remaining.filter((one) => one.state !== 'off' && among(plan.off, one)),
    powerOff: remaining.filter((one) => among(plan.powerOff, one)),
  };
}
