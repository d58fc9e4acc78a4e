/** Reads the data that a recovery affects. Without quorum, it uses the records that a manager last received. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { lostMachines, wasAbandoned } from '../../../planning/machines/deferred.ts';
import { affectedCopies } from '../../../planning/recovery/recover/copies.ts';
import type { AffectedCopy, RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readRestores } from '../../../swarm/records/restores.ts';
import { lastKnownRecords, readDataRecord } from '../../../swarm/volumes/data-record.ts';
import { readDisks } from '../../../swarm/volumes/disk-record.ts';
import { readVolumeView } from '../../../swarm/volumes/read-view.ts';
import { readDeferred } from '../../../workspace/deferred-work.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { ignoringDefects } from '../../../planning/recovery/defects.ts';

export async function readAffectedCopies(
  ws: Workspace,
  swarm: Swarm,
  { quorum, nodes, engines }: Pick<RecoveryFacts, 'quorum' | 'nodes' | 'engines'>,
): Promise<AffectedCopy[]> {
  if (quorum === 'none') return [];

  const records = quorum === 'healthy' ? swarm : lastKnownRecords(swarm);
  const [record, disks] = await Promise.all([readDataRecord(records), readDisks(records)]);
  const restores = quorum === 'healthy' ? (await readRestores(swarm)).data : [];
  const asksDocker = quorum === 'healthy' && record.size > 0 && engines.every(({ node }) => node !== null);
  const view = asksDocker
    ? await readVolumeView({ swarm, signal: ws.signal }, { scan: () => false }).catch(failureIn)
    : null;

  const facts = {
    nodes,
    machines: Object.values(ws.cluster().state.machines),
    declaredLost: lostMachines(readDeferred(ws)).flatMap((one) => (wasAbandoned(one) ? [] : one.machine)),
    record,
    disks,
    restores,
  };
  if (view === null || isBeltError(view)) return affectedCopies({ ...facts, view: null });

  // A node that stays drained only gets the data that no other node can take.
  const copies = affectedCopies({ ...facts, view });
  const waiting = affectedCopies({ ...facts, view: ignoringDefects(view) });
  return [...copies, ...waiting.filter(({ volume }) => !copies.some((one) => one.volume === volume))];
}
