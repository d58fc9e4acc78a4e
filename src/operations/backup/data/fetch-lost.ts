/** `belt backup restore --from-machine` copies a volume or bind mount from a lost machine or a node into the running swarm. */
import { BeltError, cmd } from '../../../errors.ts';
import { holdsCurrentCopy, lostMachines, lostName } from '../../../planning/machines/deferred.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { readDataRecord } from '../../../swarm/volumes/data-record.ts';
import { learnDeferred } from '../../../workspace/deferred-work.ts';
import { endDryRun, stepOn } from '../../../workspace/propose.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { LostMachineAccess } from '../../deferred/open-lost.ts';
import { selectLost } from '../../deferred/select-lost.ts';
import { lostSource, lostUnreachable } from './lost-source.ts';
import { nodeSource } from './node-source.ts';
import type { DataSource } from './restore-copy.ts';
import { type DataRequest, readDataNames, type RestoredVolume, restoreFrom } from './restore-volume.ts';

export interface FetchRequest extends DataRequest {
  /** A lost machine, as status names it, or a node. */
  readonly machine: string;
  readonly as?: string | undefined;
}

/** Throws `unknown_machine`, `unreachable`, `failed` if the machine lacks the data, and as a restore does. */
export async function fetchLostData(ws: Workspace, request: FetchRequest): Promise<RestoredVolume> {
  const { volume, as } = readDataNames(request);
  const [entries, record] = await withSwarm(ws, ws.cluster(), (swarm) =>
    Promise.all([learnDeferred(ws, swarm), readDataRecord(swarm)]),
  );
  const entry = selectLost([request.machine], lostMachines(entries), {}).get(request.machine);
  const restore = (source: DataSource): Promise<RestoredVolume> =>
    restoreFrom(ws, { ...request, volume: as, original: volume }, () => Promise.resolve(source));
  if (entry === undefined && Object.hasOwn(ws.cluster().state.machines, request.machine))
    return restore(await nodeSource(ws, { machine: request.machine, volume, as }));
  if (entry === undefined)
    throw new BeltError('unknown_machine', `Lost machine ${request.machine} not found`, {
      hint: cmd`belt swarm status`,
    });

  endDryRun(ws, [
    ...stepOn('stop', [request.machine], 'stop its tasks, and start the machine first if it is off'),
    ...stepOn('copy', [request.machine], `copy ${describeData(volume)} to ${as}`),
  ]);

  const machines = new LostMachineAccess(ws);
  try {
    const isCurrent = holdsCurrentCopy(entry, record.get(volume));
    const source = await lostSource(ws, machines, { entry, volume, as, isCurrent });
    if (source === 'unreachable') throw lostUnreachable(entry);
    if (source === 'empty')
      throw new BeltError('failed', `${lostName(entry)} has no data in ${describeData(volume)}`, {
        hint: cmd`belt volume ls --all`,
      });

    return await restore(source);
  } finally {
    if (!ws.signal.aborted) await machines.release(entry);
  }
}
