/** Finds a swarm that another operator has formed of machines that this folder has only created. */
import type { Settings } from '../../config/settings.ts';
import { failureIn } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import { withRecordedSwarm } from '../open-swarm.ts';
import type { WorkspaceView } from '../workspace.ts';

/** As many machines as are asked at once. A firewall then costs one timeout. */
const SAMPLE_MAX = 20;

/** A cloud API on this computer is an emulator. Its machines do not exist, and their addresses belong to strangers. */
function isEmulated(machine: Machine, { blocks }: Settings): boolean {
  const isLoopback = (text: unknown): boolean => /^https?:\/\/(localhost|127\.[\d.]+)([:/]|$)/.test(String(text));
  const hasLocalApi = Object.values(blocks[machine.driver] ?? {}).some(({ value }) => isLoopback(value));
  return hasLocalApi && operatorAddress(machine)?.startsWith('127.') !== true;
}

/** The first machines of each range, so that `mg[0:2]` is asked beside `app[1:1000]`. */
export async function sampleMachines(ws: WorkspaceView): Promise<string[]> {
  const machines = Object.values(ws.cluster().state.machines).filter((one) => !isStillToCome(one, ws.ports.now()));
  if (machines.length === 0) return [];

  const settings = await ws.settings();
  const ranges = Map.groupBy(machines, ({ name }) => name.replace(/\d+/g, ''));
  return [...ranges.values()]
    .flatMap((range) => range.slice(0, SAMPLE_MAX).map((machine, rank) => ({ machine, rank })))
    .filter(({ machine }) => !isEmulated(machine, settings))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, SAMPLE_MAX)
    .map(({ machine }) => machine.name);
}

/** Asks these machines, and those with a known agent, for their managers. The folder remembers the answer. */
export async function findManagers(ws: WorkspaceView, names: readonly string[]): Promise<boolean> {
  if (names.length === 0) return false;

  const found = await withRecordedSwarm(ws, ws.cluster(), names, (swarm) => {
    swarm.followManagers();
    return swarm.formed();
  }).catch(failureIn);
  return found === true;
}
