/** The writes that a restore has left behind on another copy. */
import { lostMachines } from '../../planning/machines/deferred.ts';
import {
  replacedNodes,
  strandedProblem,
  type StrandedWrites,
  strandedWrites,
} from '../../planning/recovery/stranded-writes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDataHistory } from '../../swarm/records/restores.ts';
import { readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { learnDeferred } from '../../workspace/deferred-work.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { changesLine } from '../../planning/backups/history.ts';
import { readReportedData } from '../../swarm/volumes/read-data.ts';
import { untilLastRun } from '../../planning/recovery/last-run.ts';

export async function readStrandedWrites(ws: WorkspaceView, swarm: Swarm): Promise<StrandedWrites[]> {
  // Status has a budget of round trips, so the reads that other checks share begin at once.
  const [history, record, deferred] = await Promise.all([
    readDataHistory(swarm),
    readDataRecord(swarm),
    learnDeferred(ws, swarm),
  ]);
  if (!history.some(changesLine)) return [];

  const [disks, reports] = await Promise.all([
    history.some(({ stamp }) => stamp?.place.disk) ? readDisks(swarm) : [],
    readReportedData(swarm, replacedNodes(history), ws.signal),
  ]);
  const reported = new Map(
    [...reports].map(([node, data]) => [node, 'items' in data ? data.items.map(({ name }) => name) : []]),
  );
  const machines = Object.values(ws.cluster().state.machines);
  const stranded = strandedWrites({ history, record, disks, reported, machines, lost: lostMachines(deferred) });
  return stranded.map((writes) => untilLastRun(writes, deferred));
}

export const STRANDED_CHECK: ProblemCheck = {
  scopes: ['stranded'],
  run: async ({ ws, swarm }) => ({ problems: (await readStrandedWrites(ws, swarm)).map(strandedProblem) }),
};
