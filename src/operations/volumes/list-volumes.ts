/** `belt volume ls`: the node-local data on each machine. */
import { itemsOf } from '../../planning/volumes/at-risk.ts';
import type { DataItem } from '../../planning/volumes/model.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Inspection, inspectMachines } from './inspect.ts';
import { type CopyState, type DataEntry, isSetAside } from '../../planning/volumes/copies.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readReportedData } from '../../swarm/volumes/read-data.ts';
import { type ObservedView, viewOf } from '../../swarm/volumes/read-view.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { dataProblemsIn } from './data-problems.ts';
import { diskName } from '../../planning/disks/keys.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';

export interface VolumeRow {
  readonly node: string;
  /** The volume's name, or the host path of a bind mount. */
  readonly name: string;
  readonly type: DataItem['kind'];
  /** The cloud disk that has the volume, as `belt disk ls` names it. */
  readonly disk?: string;
  /** Null if the size could not be measured. */
  readonly bytes: number | null;
  /** The services and containers that mount it. */
  readonly users: readonly string[];
  /** `protected`: belt refuses to destroy it without `--allow-data-loss`. */
  readonly status: 'protected' | NonNullable<DataItem['ignored']>;
  /** What the data record says about this copy. Null for data that belt does not protect. */
  readonly copy: CopyState | null;
  /** When the last backup of this data was taken (ISO 8601). */
  readonly backupAt: string | null;
  /** When the node last reported it (ISO 8601) if the node is unreachable; null if the node answered. */
  readonly reportedAt: string | null;
}

export interface VolumeList {
  readonly volumes: readonly VolumeRow[];
  /** Machines whose volumes are missing from the list, entirely or in part. */
  readonly incomplete: readonly string[];
}

const PROBLEMS_MAX = 20;

/** Works without quorum. The nodes that were not inspected are judged by their last reports. */
async function readView(ws: WorkspaceView, swarm: Swarm, { rows, workload, hosts }: Inspection): Promise<ObservedView> {
  const records = lastKnownRecords(swarm);
  const scanned = new Map(hosts.map(({ name, data }) => [name, data]));
  const others = rows.map(({ name }) => name).filter((name) => !scanned.has(name));
  const [stored, backups, disks, reports] = await Promise.all([
    readDataRecord(records),
    readVolumeBackups(records),
    readDisks(records),
    readReportedData(swarm, others, ws.signal),
  ]);
  const data = new Map([...reports, ...scanned]);
  return viewOf(swarm, {
    rows,
    workload: workload ?? { nodes: [], services: [], tasks: [] },
    data,
    stored,
    backups,
    disks,
  });
}

/** Lists the data on `names`, or on all machines. Throws `unknown_machine`. */
export async function listVolumes(ws: WorkspaceView, names: readonly string[] | null): Promise<VolumeList> {
  const cluster = requireCluster(ws);
  if (names !== null) await requireMachines(ws, cluster, names);
  const inspection = await ws.during('look', 'Listing volumes', null, () => inspectMachines(ws, names));
  const { hosts, workload } = inspection;
  const view =
    inspection.rows.length === 0 ? null : await withSwarm(ws, cluster, (swarm) => readView(ws, swarm, inspection));
  // Without Docker's services, the record cannot be updated.
  const record = (workload === null && view?.stored.size ? view.stored : view?.record) ?? new Map<string, DataEntry>();
  const copies = new Map(
    [...record.values()].flatMap(({ name, copies: all }) => all.map((copy) => [`${copy.nodeId} ${name}`, copy])),
  );
  const nodeIds = new Map(inspection.rows.map(({ name, id }) => [name, id]));
  const lacksRecord = view === null && agentCache(cluster.files).managers.length > 0;
  if (lacksRecord) ws.tell('agent_problem', 'No manager answers, so the current copies and their backups are unknown');
  const assumed = lacksRecord ? null : 'current';

  const volumes = hosts.flatMap((host) =>
    itemsOf(host, workload).map(({ kind, name, bytes, users, ignored, disk }): VolumeRow => {
      const copy = copies.get(`${nodeIds.get(host.name)} ${name}`);
      const isUnused = kind === 'bind' && record.has(name) && nodeIds.has(host.name);
      // A set-aside volume gets a record of its own when it is restored.
      const recorded = isSetAside(name) && users.length === 0 ? undefined : copy?.state;
      const untracked = isSetAside(name) || host.superseded?.includes(name) ? 'superseded' : assumed;
      return {
        node: host.name,
        name,
        type: kind,
        ...(disk !== undefined && ignored === null && { disk: diskName({ key: disk }) }),
        bytes,
        users: users.map((user) => user.name),
        status: ignored ?? 'protected',
        copy: recorded ?? (ignored === null && !isUnused ? untracked : null),
        backupAt: copy?.backup ? new Date(copy.backup.at).toISOString() : null,
        reportedAt: host.data.source === 'report' ? new Date(host.data.at).toISOString() : null,
      };
    }),
  );
  for (const { message, next } of view === null ? [] : dataProblemsIn(view).slice(0, PROBLEMS_MAX))
    ws.tell('agent_problem', `${message} Run: ${next}`);
  const problems = hosts.flatMap(({ name, data }) => {
    if (data.source === 'unknown') return [`${name} is unreachable and has never reported its volumes: ${data.cause}.`];
    const omitted = 'omitted' in data && data.omitted > 0 ? [`${name} has ${data.omitted} more volumes.`] : [];
    return data.source === 'report'
      ? [`${name} is unreachable; showing its last report. Its volumes may have grown since.`, ...omitted]
      : omitted;
  });
  if (problems.length > 0) ws.tell('agent_problem', listSome(problems, 0, ' '));

  const incomplete = hosts.filter(({ data }) => data.source === 'unknown' || ('omitted' in data && data.omitted > 0));
  return { volumes, incomplete: incomplete.map(({ name }) => name) };
}
