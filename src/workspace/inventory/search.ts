import { failureIn } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import { withRecordedSwarm } from '../open-swarm.ts';
import type { WorkspaceView } from '../workspace.ts';
import { isEmulator } from '../../net/emulator.ts';

/** As many machines as are asked at once. A firewall then costs one timeout. */
const SAMPLE_MAX = 20;

/** The machines that may run an agent. */
export async function searchableMachines(ws: WorkspaceView): Promise<Machine[]> {
  const machines = Object.values(ws.cluster().state.machines).filter((one) => !isStillToCome(one, ws.ports.now()));
  if (machines.length === 0) return [];

  const { blocks } = await ws.settings();
  return machines.filter((one) => !isEmulator(blocks[one.driver]) || operatorAddress(one)?.startsWith('127.'));
}

/** The first machines of each range, so that `mg[0:2]` is asked beside `app[1:1000]`. */
export async function sampleMachines(ws: WorkspaceView): Promise<string[]> {
  const ranges = Map.groupBy(await searchableMachines(ws), ({ name }) => name.replace(/\d+/g, ''));
  return [...ranges.values()]
    .flatMap((range) => range.slice(0, SAMPLE_MAX).map(({ name }, rank) => ({ name, rank })))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, SAMPLE_MAX)
    .map(({ name }) => name);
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
