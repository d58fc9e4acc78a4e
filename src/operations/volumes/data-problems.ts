import { formatCommand } from '../../hint.ts';
import { homeOf, copiesIn, type DataEntry } from '../../planning/volumes/copies.ts';
import {
  hostsRunning,
  namesOfSource,
  nodesWithLostData,
  servicesUsing,
  type VolumeView,
  itemOn,
} from '../../planning/volumes/locate.ts';
import { requiresPin } from '../../planning/volumes/pin-label.ts';
import { type DataProblem, whyNoHome, whyUnmanaged } from '../../planning/volumes/rules.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import { within } from '../../concurrency/clock.ts';
import { readServices } from '../../swarm/tasks/read-workload.ts';
import { BeltError } from '../../errors.ts';
import { readReportedData } from '../../swarm/volumes/read-data.ts';
import { replacementProblems, replacementsOf } from '../../planning/volumes/replacements.ts';

/** Docker blocks for 20 s when it has no quorum. */
const SERVICES_MS = 5_000;

export interface ServiceDataProblem extends Omit<DataProblem, 'next'> {
  readonly services: readonly string[];
  /** When the last backup was taken (ISO 8601). */
  readonly backupAt: string | null;
  readonly next: string;
}

export function dataProblemsIn(view: VolumeView): ServiceDataProblem[] {
  const unavailable = unavailableData(view);
  const replaced = replacementProblems(view)
    .filter(({ volume }) => !unavailable.some((one) => one.volume === volume))
    .map(({ backup, next, ...problem }) => ({
      ...problem,
      services: servicesUsing(problem.volume, view.workload).map(({ name }) => name),
      backupAt: backup && new Date(backup.at).toISOString(),
      next: formatCommand(next),
    }));
  return [...unavailable, ...replaced];
}

function unavailableData(view: VolumeView): ServiceDataProblem[] {
  const mounted = view.workload.services
    .filter(({ disposable }) => !disposable)
    .flatMap((service) => service.mounts.flatMap(({ source }) => namesOfSource(source, service, view)));

  return [...new Set(mounted)].flatMap((volume) => {
    const entry = view.record.get(volume);
    const users = servicesUsing(volume, view.workload).filter(
      (one) => entry?.perNode !== true || requiresPin(one, volume),
    );
    const problem = users.length === 0 ? null : whyNoHome(volume, view);
    if (problem === null) return [];
    const services = users.map(({ name }) => name);
    const state = hostsRunning(users, view).length > 0 ? 'may be running without its data' : 'is waiting for its data';
    const effect = whyUnmanaged(volume, view) === null ? state : 'cannot be backed up';
    const backup = homeOf(entry)?.backup;
    return {
      ...problem,
      services,
      message: `Service ${services.join(', ')} ${effect}. ${problem.message}`,
      backupAt: backup ? new Date(backup.at).toISOString() : null,
      next: formatCommand(problem.next),
    };
  });
}

/**
 * Contacts only the managers, unless a node reports data that is recorded as lost, as after its disk was mounted again.
 * Only a scan proves that the data is back. Without one, belt would suggest overwriting it with an older backup.
 */
export async function readDataProblems(swarm: Swarm, signal: AbortSignal): Promise<ServiceDataProblem[]> {
  const records = lastKnownRecords(swarm);
  const read = (scanned: readonly string[]): Promise<VolumeView> =>
    readVolumeView({ swarm, signal }, { scan: ({ name }) => scanned.includes(name), records });

  const reported = await read([]);
  const returned = nodesWithLostData(reported);
  return dataProblemsIn(returned.length === 0 ? reported : await read(returned));
}

/** Whether a service has data that it could be running without. Outside an outage, a pinned service is with its data. */
export async function mayHaveDataProblems(swarm: Swarm, signal: AbortSignal): Promise<boolean> {
  const limit = within(SERVICES_MS, signal);
  const services = await readServices({ engine: (request) => swarm.engine(request, limit) }).catch((error: unknown) => {
    // A request that reaches the limit rejects with `interrupted`, which would end the whole command.
    if (signal.aborted || !limit.aborted) throw error;
    throw new BeltError('timeout', `Docker did not respond within ${SERVICES_MS / 1000}s`);
  });
  return services.some(
    ({ mounts, disposable, pinned, replicas }) => mounts.length > 0 && !disposable && replicas === 1 && !pinned,
  );
}

/** Up to this many machines, reading every report is faster than waiting for the record to name the relevant ones. */
const EARLY_REPORTS_MAX = 10;

/** Whether the record or a node's last report suggests that data was replaced. Reads no tasks. */
export async function mayHaveReplacedData(
  swarm: Swarm,
  machines: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const [record, early] = await Promise.all([
    // The leader answers in one round trip, but only to an operator.
    readDataRecord(swarm).catch(() => readDataRecord(lastKnownRecords(swarm))),
    readReportedData(swarm, machines.length <= EARLY_REPORTS_MAX ? machines : [], signal),
  ]);
  const entries = [...record.values()];
  const isSuspect = (entry: DataEntry): boolean =>
    replacementsOf(entry).length > 0 || (entry.perNode && entry.copies.some(({ backup }) => backup !== null));
  if (entries.some(isSuspect)) return true;

  const known = entries
    .flatMap((entry) => copiesIn(entry, 'current').map((copy) => ({ ...copy, name: entry.name })))
    .filter(({ bornAt }) => bornAt !== undefined);
  const unread = [...new Set(known.map(({ node }) => node))].filter((node) => !early.has(node));
  const reports = new Map([...early, ...(await readReportedData(swarm, unread, signal))]);
  return known.some(({ name, node, bornAt }) => {
    const data = reports.get(node);
    return data === undefined || itemOn({ name: node, dockerId: null, data }, name)?.bornAt !== bornAt;
  });
}
