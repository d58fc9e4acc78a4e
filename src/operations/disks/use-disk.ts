/** `belt disk use`. */
import { BeltError, cmd } from '../../errors.ts';
import { mergeHistories } from '../../planning/backups/history.ts';
import { usedUntil } from '../../planning/backups/switches.ts';
import { diskName, isKeyOf } from '../../planning/disks/keys.ts';
import { adoptedDisk, currentDisk, type DiskEntry } from '../../planning/disks/record.ts';
import { STACK_LABEL } from '../../planning/docker/objects.ts';
import type { Service } from '../../planning/tasks/workload.ts';
import {
  currentHome,
  hasData,
  requireVolumeName,
  servicesUsing,
  type VolumeView,
  volumeSet,
} from '../../planning/volumes/locate.ts';
import { diskHostProblems } from '../../planning/volumes/locate-disks.ts';
import { placementProblems } from '../../planning/volumes/placement.ts';
import { readDataHistory } from '../../swarm/records/restores.ts';
import { readReleaseFacts } from '../../swarm/stacks/release-facts.ts';
import { DataLock } from '../../swarm/volumes/data-lock.ts';
import { awaitPins, awaitStarted, startService, stopService } from '../../swarm/volumes/volume-services.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { CloudDisks } from '../volumes/cloud-disks.ts';
import { restartAfter, startingOn } from '../volumes/stopped-services.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { foundSwitches, type Switched, switchData } from '../volumes/switch-data.ts';
import { syncData } from '../volumes/sync-data.ts';
import { type MoveOptions, type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import { warnOfMigrations } from '../volumes/warn-migrations.ts';
import type { DiskRow, FoundDisk } from './list-disks.ts';
import { selectDisk } from './manage-disks.ts';
import { editDataRecord } from '../../swarm/volumes/data-record.ts';
import { saveDisk } from '../../swarm/volumes/disk-record.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import type { Step } from '../../planning/steps/step.ts';

export interface UseDiskRequest {
  readonly disk: string;
  readonly node: string;
  /** Required for a disk that the cluster has no record of. */
  readonly volume?: string | undefined;
  /** Attach the disk as this new volume, and leave its own volume as it is. */
  readonly as?: string | undefined;
  readonly timeoutMs: number;
}

interface PlannedSwitch extends Confirmation {
  readonly found: FoundDisk;
  readonly disk: DiskEntry;
  readonly services: ReturnType<typeof servicesUsing>;
  readonly view: Awaited<ReturnType<typeof syncData>>;
  readonly steps: readonly Step[];
}

async function planSwitch(ws: Workspace, access: VolumeAccess, request: UseDiskRequest): Promise<PlannedSwitch> {
  const found = await selectDisk(ws, request.disk);
  const view = await syncData(ws, access, { scan: mayAnswer });
  const disk = usableDisk(found, request, view);
  const { volume } = disk;
  const services = servicesUsing(volume, view.workload);
  const names = services.map(({ name }) => name);

  await warnOfRelease(ws, access, disk, view);
  const kept = request.as === undefined ? ', and keep its current data' : '';
  const steps = [
    ...stepOn('suspend', names, 'stop the services'),
    ...stepOn('update', [request.node], `attach disk ${found.row.name} as volume ${volume}${kept}`),
    ...stepOn('resume', names, `start the services on ${request.node}`),
  ];
  endDryRun(ws, steps);

  const message = `Switch volume ${volume} to disk ${found.row.name}? Its current data is kept, but no longer used.`;
  const question = request.as === undefined ? ({ code: 'restore', message, default: false } as const) : null;
  return { found, disk, services, view, steps, question, acts: [], terms: [found.row.id, ...names].join() };
}

/** Makes a retired or unknown disk the current one of its volume. The data that it replaces is kept. */
export function useDisk(unleased: Workspace, request: UseDiskRequest): Promise<DiskRow> {
  if (request.as !== undefined) requireVolumeName(request.as);
  if (request.as !== undefined && request.volume !== undefined)
    throw new BeltError('usage', '--as cannot be used with --volume');

  const run = async (ws: Workspace, access: VolumeAccess): Promise<DiskRow> => {
    const { found, disk, services, view, steps } = await confirmPlan(ws, () => planSwitch(ws, access, request));
    const { volume } = disk;
    await propose(ws, steps, { summary: `switch volume ${volume} to disk ${found.row.name}` });

    await ws.during('change', `Switching volume ${volume}`, null, (report) =>
      switchDisk(ws, access, { disk, services, view }, { ...request, report: (note) => report({ note }) }),
    );
    return { ...found.row, volume, machine: request.node, status: services.length > 0 ? 'in use' : 'unused' };
  };
  return withLease(unleased, (ws) => withVolumeAccess(ws, (access) => run(ws, access)));
}

function usableDisk({ row, listed, entry }: FoundDisk, request: UseDiskRequest, view: VolumeView): DiskEntry {
  const refusal = (why: string): BeltError =>
    new BeltError('refused', `Cannot use disk ${row.name} on ${request.node}. ${why}`, { hint: cmd`belt disk ls` });
  const host = view.hosts.find(({ name }) => name === request.node);
  if (listed === undefined) throw refusal('The cloud does not list it.');
  if (host === undefined) throw refusal('The node is not in the swarm.');

  const names = request.volume === undefined ? [row.volume ?? '', ...view.record.keys()] : [request.volume];
  const volume = request.as ?? names.find((name) => name === entry?.volume || isKeyOf(listed.key, name));
  if (volume === undefined) throw refusal('Specify the volume that it was created for with --volume.');

  const { services, volumes } = volumeSet(volume, view.workload);
  const stack = services[0]?.labels[STACK_LABEL] ?? '';
  const owner = { volume, stack, driver: row.driver, datacenter: entry?.datacenter ?? host.datacenter ?? '' };
  const disk = entry?.volume === volume ? entry : adoptedDisk(listed, owner);

  const problems = [...diskHostProblems(host), ...placementProblems(services, host, view)];
  if (disk.datacenter !== host.datacenter) problems.push(`The disk is in ${disk.datacenter}.`);
  for (const other of volumes.filter((name) => name !== volume && (currentHome(name, view) ?? host) !== host))
    problems.push(`Its services also use volume ${other}, which is on another node.`);
  if (entry !== undefined && entry.volume !== volume) problems.push(...whyNotRenamed(entry, view));
  if (request.as !== undefined && currentDisk(volume, view)?.key !== listed.key && isTaken(volume, view))
    problems.push(`Volume ${volume} already exists. Choose another name.`);
  if (problems.length > 0) throw refusal(problems.join(' '));
  return { ...disk, id: row.id };
}

const isTaken = (volume: string, view: VolumeView): boolean =>
  view.record.has(volume) ||
  currentDisk(volume, view) !== undefined ||
  view.hosts.some((host) => hasData(host, volume));

/** A disk that `--as` has attached can return to its own volume once nothing uses that name. */
function whyNotRenamed({ key, volume, state }: DiskEntry, { workload }: VolumeView): string[] {
  if (state !== 'current') return [];
  if (isKeyOf(key, volume)) return [`It has the current data of volume ${volume}.`];
  return servicesUsing(volume, workload).map(({ name }) => `Service ${name} mounts it as volume ${volume}.`);
}

async function warnOfRelease(ws: Workspace, { swarm }: VolumeAccess, disk: DiskEntry, view: VolumeView): Promise<void> {
  const stored = await readDataHistory(swarm);
  const savedAt = usedUntil(disk, mergeHistories(stored, foundSwitches(view, [disk.volume], stored)));
  if (savedAt !== undefined)
    warnOfMigrations(ws, disk.volume, { savedAt }, { ...view, releases: await readReleaseFacts(swarm) });
}

async function switchDisk(
  ws: Workspace,
  access: VolumeAccess,
  { disk, services, view }: { disk: DiskEntry; services: readonly Service[]; view: VolumeView },
  options: MoveOptions & { readonly node: string },
): Promise<void> {
  const { swarm, signal } = access;
  const { volume } = disk;
  const cloud = new CloudDisks(ws, access, options);
  await using node = await access.open(options.node);
  await using _lock = await DataLock.take(node, [volume]);

  const alias = view.disks?.find((one) => one.key === disk.key && one.volume !== volume && one.state === 'current');
  if (alias !== undefined) await endAlias(access, cloud, alias);
  if (disk.state !== 'current') await cloud.attachComplete(disk, node);

  const reason = { disk: { name: diskName(disk), node: node.name, volume }, pins: [volume] };
  const start = async (client: Swarm, limit: AbortSignal): Promise<string> => {
    await awaitPins(client, [volume], node.name, { ...options, signal: limit });
    for (const service of services) await startService(client, service, (copy) => copy.volume === volume);
    return startingOn(node.name);
  };

  let switched: Switched | undefined;
  try {
    for (const service of services) await stopService(swarm, service, reason);
    await cloud.place(disk, node);
    const change = { volumes: [volume], node: node.name, origin: 'chosen', before: view, session: node } as const;
    switched = await switchData(ws, access, change);
    await start(swarm, signal);
  } catch (error) {
    const resume = cmd`belt disk use ${diskName(disk)} ${node.name} --volume ${volume}`;
    const restart = async (late: Swarm, limit: AbortSignal): Promise<string | null> =>
      switched === undefined ? null : start(late, limit);
    throw await restartAfter(ws, error, { services, resume, restart });
  }
  await Promise.all([switched.published, awaitStarted(swarm, services, { ...options, signal })]);
}

/** Removes the volume under which `--as` has attached a disk. Its data continues under another name, so it is not lost. */
async function endAlias({ swarm }: VolumeAccess, cloud: CloudDisks, alias: DiskEntry): Promise<void> {
  await cloud.detach(alias);
  await editDataRecord(swarm, (record) => void record.delete(alias.volume));
  await saveDisk(swarm, { ...alias, state: 'retired', node: null });
}
