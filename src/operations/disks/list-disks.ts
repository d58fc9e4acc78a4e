/** `belt disk ls`: the disks that the clouds list, with what the cluster knows about them. */
import { type CloudDisk, describePrice } from '../../planning/disks/cloud.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';
import type { DataResource } from '../declaration/resource-kind.ts';
import type { DiskEntry } from '../../planning/disks/record.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { withSwarm, agentCache } from '../../workspace/swarm-session.ts';
import { isBeltError, failureIn, cmd } from '../../errors.ts';
import { currencyOf } from '../../../drivers/registry.ts';
import { diskName } from '../../planning/disks/keys.ts';
import { disksOf } from '../volumes/cloud-disks.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { lastKnownRecords } from '../../swarm/volumes/data-record.ts';
import { readClusterWorkload } from '../volumes/inspect.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { servicesUsing } from '../../planning/volumes/locate.ts';
import { destroyDisk } from '../../planning/steps/grants.ts';

export interface DiskRow {
  /** What `belt disk rm` and `belt disk use` accept. */
  readonly name: string;
  readonly volume: string | null;
  /**
   * - `in use`, `unused`: it has the volume's data, and a service mounts it or none does.
   * - `retired`: a copy or a restore has replaced it.
   * - `incomplete`: the command that created it did not finish.
   * - `unknown`: the managers have no record of it, or do not answer.
   * - `missing`: the cloud does not list it.
   */
  readonly status: 'in use' | 'unused' | 'retired' | 'incomplete' | 'unknown' | 'missing';
  readonly sizeGb: number;
  /** The name of the machine that has it attached, or the ID of a machine that is not the cluster's. */
  readonly machine: string | null;
  readonly driver: string;
  readonly region: string;
  readonly id: string;
  readonly pricePerMonth: number | null;
  readonly currency: string;
}

export interface FoundDisk {
  readonly row: DiskRow;
  readonly listed: CloudDisk | undefined;
  readonly entry: DiskEntry | undefined;
}

interface KnownDisks {
  readonly disks: readonly DiskEntry[];
  readonly workload: Workload | null;
  /** No manager has answered. */
  readonly isUnread?: boolean;
}

const NOTHING: KnownDisks = { disks: [], workload: null };

async function readKnown(ws: WorkspaceView, cluster: ClusterView): Promise<KnownDisks> {
  if (agentCache(cluster.files).managers.length === 0) return NOTHING;
  return withSwarm(ws, cluster, async (swarm) => {
    const disks = await readDisks(lastKnownRecords(swarm));
    if ((await swarm.survey()).reachable.length === 0) return { ...NOTHING, isUnread: true };
    return disks.length === 0 ? NOTHING : { disks, workload: (await readClusterWorkload(swarm)).workload };
  });
}

function statusOf(entry: DiskEntry | undefined, { workload }: KnownDisks): DiskRow['status'] {
  if (entry === undefined) return 'unknown';
  if (entry.state === 'retired') return 'retired';
  if (entry.state !== 'current') return 'incomplete';
  return workload === null || servicesUsing(entry.volume, workload).length > 0 ? 'in use' : 'unused';
}

function match(cluster: ClusterView, driver: string, all: readonly CloudDisk[], known: KnownDisks): FoundDisk[] {
  const machines = Object.values(cluster.state.machines).filter((machine) => machine.driver === driver);
  const unlisted = known.disks.filter((entry) => entry.driver === driver && !all.some(({ key }) => key === entry.key));

  return [...all, ...unlisted].map(({ key, id, region, sizeGb }) => {
    const listed = all.find((disk) => disk.key === key && disk.id === id);
    const entry = known.disks.find((disk) => disk.key === key && (disk.id === id || disk.id === ''));
    const row: DiskRow = {
      name: diskName({ key }),
      volume: entry?.volume ?? null,
      status: listed === undefined ? 'missing' : statusOf(entry, known),
      sizeGb,
      machine: machines.find((machine) => machine.id === listed?.machineId)?.name ?? listed?.machineId ?? null,
      driver,
      region,
      id,
      pricePerMonth: listed?.pricePerMonth ?? null,
      currency: currencyOf(driver),
    };
    return { row, listed, entry };
  });
}

export const listCloudDisks = async (ws: WorkspaceView, { tag }: ClusterView, driver: string): Promise<CloudDisk[]> =>
  (await (await ws.beside(driver, 'disks'))?.list(tag, ws.signal)) ?? [];

/** Works without the managers. Rejects if a cloud does not answer. */
export async function findDisks(ws: WorkspaceView): Promise<FoundDisk[]> {
  const cluster = requireCluster(ws);
  const known = await readKnown(ws, cluster);
  const recorded = known.disks.map(({ driver }) => driver);

  const found: FoundDisk[] = [];
  for (const driver of new Set([...driversInPlay(cluster.state), ...recorded, (await ws.settings()).driver]))
    found.push(...match(cluster, driver, await listCloudDisks(ws, cluster, driver), known));

  if (known.isUnread && found.length > 0)
    ws.tell('agent_problem', 'No manager answers, so belt cannot report which disks are in use. Do not delete any.');
  return found;
}

export const listDisks = async (ws: WorkspaceView): Promise<DiskRow[]> => (await findDisks(ws)).map(({ row }) => row);

/** The disks of one driver, for `cluster rm` and `doctor`. */
export async function remainingDisks(ws: WorkspaceView, cluster: ClusterView, driver: string): Promise<DataResource[]> {
  const listed = await listCloudDisks(ws, cluster, driver).catch(async (error: unknown) => {
    // Credentials from before the cluster had disks may lack the permission to list them.
    if (!isBeltError(error, 'driver_auth') || (await readKnown(ws, cluster)).disks.length > 0) throw error;
    return [];
  });
  if (listed.length === 0) return [];

  const cloud = await disksOf(ws, driver);
  const known = await readKnown(ws, cluster).catch((error: unknown) => failureIn(error) && NOTHING);
  return match(cluster, driver, listed, known).flatMap(({ row, listed: disk }) => {
    if (disk === undefined) return [];

    const { name, volume, status, sizeGb, region, id } = row;
    const remove = async (): Promise<void> => {
      // Some clouds still report the attachment of a machine that was just deleted.
      const isOwn = disk.machineId !== null && row.machine !== disk.machineId;
      if (isOwn) await cloud.detach(cluster.tag, disk, disk.machineId, ws.signal);
      await cloud.remove(cluster.tag, disk, ws.signal);
    };
    return {
      kind: 'disk',
      name,
      region,
      id,
      details: `${volume === null ? '' : `volume ${volume}, `}${sizeGb} GB, ${describePrice(row.pricePerMonth, row.currency)}`,
      isInUse: status === 'in use' || (status === 'unknown' && disk.machineId !== null),
      removeCommand: cmd`belt disk rm ${name} --allow-data-loss`,
      act: destroyDisk({ driver, id: disk.id, name }),
      remove,
    };
  });
}
