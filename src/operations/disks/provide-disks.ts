/** Creates, attaches and grows the disks that a deployment requires. */
import { isBeltError, failureIn, BeltError, cmd } from '../../errors.ts';
import { CloudDisks } from '../volumes/cloud-disks.ts';
import { type MoveOptions, type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import { type ObservedView, readVolumeView } from '../../swarm/volumes/read-view.ts';
import type { Step } from '../../planning/steps/step.ts';
import { currentDisks, currentDisk, type WantedDisk } from '../../planning/disks/record.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { awaitStarted, startService, stopService, awaitPins } from '../../swarm/volumes/volume-services.ts';
import { servicesUsing, type VolumeView, itemOn, currentHome, hasData } from '../../planning/volumes/locate.ts';
import { diskRefusal, describeDiskChange } from '../../planning/disks/messages.ts';
import { diskRequestRecord } from '../../swarm/volumes/disk-record.ts';
import { diskHostProblems, holderOf } from '../../planning/volumes/locate-disks.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { planMoveToDisk } from '../../planning/volumes/move.ts';
import { runMove } from '../volumes/move-volume.ts';
import { stepOn } from '../../workspace/propose.ts';
import { whyNoHome } from '../../planning/volumes/rules.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { listCloudDisks } from './list-disks.ts';
import { disksFor, diskName } from '../../planning/disks/keys.ts';
import { restartAfter, startingOn } from '../volumes/stopped-services.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { switchData } from '../volumes/switch-data.ts';

const STOP_MS = 600_000;

function readView(access: VolumeAccess, wanted: readonly WantedDisk[]): Promise<ObservedView> {
  const names = wanted.map(({ volume }) => volume);
  return readVolumeView(access, { names, scan: ({ name }) => wanted.some(({ node }) => node === name) });
}

/** Whether the node has the volume in its own storage. Even an empty one can get data until its service stops. */
function hasLocalVolume({ volume, node }: WantedDisk, { hosts }: VolumeView): boolean {
  const item = hosts.flatMap((host) => (host.name === node ? (itemOn(host, volume) ?? []) : []))[0];
  return item !== undefined && item.disk === undefined;
}

/** One step for each disk, with its price. Throws `refused` with every reason. */
export async function planDisks(ws: Workspace, access: VolumeAccess, wanted: readonly WantedDisk[]): Promise<Step[]> {
  const view = await readView(access, wanted);
  const cloud = new CloudDisks(ws, access, { timeoutMs: STOP_MS, report: () => undefined });
  const stepOf = async (one: WantedDisk): Promise<Step[]> => {
    const price = await cloud.quote(one, [...currentDisks(view), ...wanted]);
    const problem = nodeProblem(one, view) ?? (await unrecordedDisk(ws, one, view));
    if (problem !== undefined) throw new BeltError('refused', problem);

    const moves = currentDisk(one.volume, view) === undefined && hasLocalVolume(one, view);
    const move = moves ? planMoveToDisk(one, view) : null;
    const stop = move?.services.length ? ' with a short stop' : '';
    const effect = move === null ? '' : `, and move the data onto it${stop}`;
    return stepOn('setup', [one.node], `${describeDiskChange(one, view)} (${price})${effect}`);
  };

  const steps: Step[] = [];
  const reasons: string[] = [];
  for (const one of wanted)
    try {
      steps.push(...(await stepOf(one)));
    } catch (error) {
      if (!isBeltError(error, 'refused')) throw error;
      reasons.push(`Volume ${one.volume}: ${error.message}`);
    }
  if (reasons.length > 0) throw diskRefusal(reasons);
  return steps;
}

function nodeProblem({ volume, node }: WantedDisk, view: VolumeView): string | undefined {
  const host = view.hosts.find(({ name }) => name === node);
  const disk = currentDisk(volume, view);
  if (host === undefined) return `${node} is not in the swarm.`;
  if (disk !== undefined && disk.datacenter !== host.datacenter)
    return `Its disk is in ${disk.datacenter}, but its services have other data on ${node}.`;
  return diskHostProblems(host)[0];
}

/** A cluster that was restored from an older backup does not know the disks that were created since. */
async function unrecordedDisk(
  ws: Workspace,
  { volume, node }: WantedDisk,
  view: VolumeView,
): Promise<string | undefined> {
  if (currentDisk(volume, view) !== undefined) return undefined;

  const cluster = ws.cluster();
  const listed = await listCloudDisks(ws, cluster, cluster.state.machines[node]?.driver ?? '');
  const disk = disksFor(volume, listed).find(({ key }) => !view.disks?.some((one) => one.key === key));
  if (disk === undefined) return undefined;

  const name = diskName(disk);
  const found = `The cloud already has its disk ${name} in ${disk.region}`;
  // The current data only moves, so no service starts on other data than before.
  const isMove = view.hosts.some((host) => host.name === node && hasData(host, volume));
  if (!ws.choice.allowDataLoss && !isMove)
    return `${found}. To use that, run belt disk use ${name} ${node} --volume ${volume}. Otherwise pass --allow-data-loss.`;
  ws.tell('disk_kept', `Volume ${volume} gets a new disk. ${found}, which is kept.`);
  return undefined;
}

/** Runs under the lease, after {@link planDisks}. */
export async function provideDisks(ws: Workspace, access: VolumeAccess, wanted: readonly WantedDisk[]): Promise<void> {
  for (const one of wanted)
    await ws.during('change', `Preparing the disk of volume ${one.volume}`, null, (report) =>
      provide(ws, access, one, { timeoutMs: STOP_MS, report: (note) => report({ note }) }),
    );
}

async function provide(ws: Workspace, access: VolumeAccess, wanted: WantedDisk, options: MoveOptions): Promise<void> {
  const { swarm, signal } = access;
  const { volume, sizeGb } = wanted;
  const view = await readView(access, [wanted]);
  const disk = currentDisk(volume, view);
  if (disk === undefined && hasLocalVolume(wanted, view))
    return runMove(ws, access, planMoveToDisk(wanted, view), view, options);

  const cloud = new CloudDisks(ws, access, options);
  await using node = await access.open(wanted.node);
  if (disk === undefined) await cloud.commit(await cloud.prepare(wanted, node), node);
  else await cloud.place(disk, node);
  const origin = disk === undefined ? 'started' : 'moved';
  const change = { volumes: [volume], node: node.name, origin, before: view, session: node } as const;
  const { published } = await switchData(ws, access, change);
  await Promise.all([published, awaitPins(swarm, [volume], node.name, { ...options, signal })]);

  if (disk !== undefined && disk.sizeGb < sizeGb)
    await cloud.grow(disk, sizeGb, node).catch(async (error: unknown) => {
      if (!isBeltError(error, 'locked')) throw error;
      ws.tell(
        'work_moves',
        `${node.name} cannot grow a mounted file system, so the services of ${volume} stop briefly.`,
      );
      await whileStopped(ws, access, wanted, view, () => cloud.grow(disk, sizeGb, node, options));
    });
  await journalDecision(swarm, { action: 'disk', on: [node.name], why: describeDiskChange(wanted, view) });
}

/** The stop is recorded as a move within the node, which the next deployment ends if this one is killed. */
async function whileStopped(
  ws: Workspace,
  { swarm, signal }: VolumeAccess,
  { volume, node }: WantedDisk,
  { workload }: VolumeView,
  act: () => Promise<void>,
): Promise<void> {
  const services = servicesUsing(volume, workload);
  const restart = async (client: Swarm): Promise<string> => {
    for (const service of services) await startService(client, service);
    return startingOn(node);
  };

  try {
    for (const service of services) await stopService(swarm, service, { from: node, move: { volume, to: node } });
    await act();
    await restart(swarm);
  } catch (error) {
    throw await restartAfter(ws, error, { services, resume: cmd`belt volume move ${volume} ${node}`, restart });
  }
  await awaitStarted(swarm, services, { timeoutMs: STOP_MS, signal, report: () => undefined });
}

/** The controller's part of a deployment with a token. The token has given up the lease for it. */
export function serveDiskRequest(unleased: Workspace): Promise<void> {
  const serve = async (ws: Workspace, access: VolumeAccess): Promise<void> => {
    const request = await diskRequestRecord.value(access.swarm);
    if (request?.result !== null) return;

    const { id, wanted } = request;
    const failure = await requireSameHomes(access, wanted)
      .then(() => planDisks(ws, access, wanted))
      .then(() => provideDisks(ws, access, wanted))
      .catch(failureIn);
    const result = failure?.message.slice(0, 8_000) ?? '';
    await diskRequestRecord.update(access.swarm, (now) => (now?.id === id ? { ...now, result } : now));
  };
  return withLease(unleased, (ws) => withVolumeAccess(ws, (access) => serve(ws, access)));
}

/** The data may have moved, or been lost, since the token made its plan. */
async function requireSameHomes(access: VolumeAccess, wanted: readonly WantedDisk[]): Promise<void> {
  const view = await readView(access, wanted);
  const reasons = wanted.flatMap(({ volume, node }) => {
    const disk = currentDisk(volume, view);
    const home = disk === undefined ? currentHome(volume, view) : holderOf(disk, view);
    if (home !== undefined && home.name !== node) return `Volume ${volume} is on ${home.name}.`;
    return disk === undefined ? (whyNoHome(volume, view)?.message ?? []) : [];
  });
  if (reasons.length > 0) throw diskRefusal(reasons);
}
