/** Gives a disk whose services are waiting for it to a node that fits. */
import { isBeltError, failureIn, BeltError } from '../../errors.ts';
import { CloudDisks } from './cloud-disks.ts';
import { currentDisk, currentDisks, type DiskEntry } from '../../planning/disks/record.ts';
import { type Failover, planFailovers } from '../../planning/recovery/disk-failover.ts';
import { type MovePlan, planMove } from '../../planning/volumes/move.ts';
import type { VolumeAccess } from './volume-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type Service, activeTasks } from '../../planning/tasks/workload.ts';
import { withSwarm, agentCache } from '../../workspace/swarm-session.ts';
import { withVerifiedDisks, checkDiskMoves } from './move-disks.ts';
import { readDisks, editDisks, diskRecord } from '../../swarm/volumes/disk-record.ts';
import { lastKnownRecords } from '../../swarm/volumes/data-record.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { mayHoldData } from './inspect.ts';
import { readRestores } from '../../swarm/records/restores.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import { runMove } from './move-volume.ts';
import { type VolumeView, volumeSet, servicesUsing } from '../../planning/volumes/locate.ts';

export const ATTACH_MS = 120_000;

/** The failovers that are due. Contacts only the managers, and the cloud about disks whose services do not run. */
export async function readFailovers(ws: Workspace, access: VolumeAccess, delayMs: number): Promise<Failover[]> {
  const { swarm } = access;
  const stored = await diskRecord.read(swarm);
  if (currentDisks(stored.value).length === 0) return [];

  let view = await readVolumeView(access, { scan: () => false });
  const cloud = new CloudDisks(ws, access, { timeoutMs: ATTACH_MS, report: () => undefined });
  const tasks = activeTasks(view.workload.tasks);
  const isWaiting = ({ id, replicas }: Service): boolean =>
    replicas > 0 && !tasks.get(id)?.some(({ state }) => state === 'running');
  for (const { volume } of currentDisks(view)) {
    if (!servicesUsing(volume, view.workload).some(isWaiting)) continue;
    // The failover itself reports a cloud that does not answer.
    const verified = await withVerifiedDisks(cloud, [volume], view).catch(failureIn);
    if (!isBeltError(verified)) view = verified;
  }

  const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
  const { cluster, data } = await readRestores(swarm);
  if (cluster !== null && cluster.hasEnded !== true) return [];
  return planFailovers({ view, rows, delayMs, now: stored.now ?? 0 }).filter(
    ({ disk }) => !data.some(({ volume }) => volume === disk.volume),
  );
}

/** The most nodes that one failover considers. */
const TARGETS_MAX = 5;

/** Runs under the lease, and reports each disk's new node. `fence` runs once a node is known to fit, before any change. */
export async function runFailover(
  ws: Workspace,
  access: VolumeAccess,
  { disk, targets, obstacle }: Failover,
  fence?: (cloud: CloudDisks) => Promise<void>,
): Promise<void> {
  const { volume } = disk;
  return ws.during('change', `Attaching the disk of volume ${volume}`, null, async (report) => {
    const options = { timeoutMs: ATTACH_MS, report: (note: string) => report({ note }) };
    const cloud = new CloudDisks(ws, access, options);
    const planFor = async (to: string): Promise<{ readonly plan: MovePlan; readonly view: VolumeView }> => {
      const scanned = await readVolumeView(access, { scan: ({ name }) => name === to });
      const view = await withVerifiedDisks(cloud, volumeSet(volume, scanned.workload).volumes, scanned);
      const plan = planMove({ volume, to }, view);
      await checkDiskMoves(cloud, plan, view);
      return { plan, view };
    };

    let failure = new BeltError('refused', obstacle ?? '');
    for (const to of targets.slice(0, TARGETS_MAX)) {
      const planned = await planFor(to).catch(failureIn);
      if (isBeltError(planned)) {
        failure = planned;
        continue;
      }
      await fence?.(cloud);
      await runMove(ws, access, planned.plan, planned.view, options);
      for (const name of planned.plan.volumes)
        if (currentDisk(name, planned.view)) ws.tell('disk_attached', `The disk of volume ${name} is now on ${to}.`);
      return;
    }
    throw failure;
  });
}

/** After nodes were removed or added. It powers off nothing, and a disk that cannot move is a warning. */
export async function attachLooseDisks(ws: Workspace, access: VolumeAccess): Promise<void> {
  const read = (): Promise<Failover[]> => readFailovers(ws, access, Number.POSITIVE_INFINITY);
  let failovers: Failover[] = [];
  // A node that has just joined takes a moment to accept tasks.
  const check = async (): Promise<true | null> => {
    failovers = await read();
    return failovers.every(({ obstacle }) => obstacle === null) || null;
  };
  await lookFor(check, { forMs: 5_000, everyMs: 1_000 }, access.signal).catch(failureIn);

  // A failover changes the cloud without a call to an agent.
  if (failovers.length > 0) ws.choice.link?.reads.end();
  for (const failover of failovers) {
    const result = await runFailover(ws, access, failover).catch(failureIn);
    const what = `The disk of volume ${failover.disk.volume}`;
    if (isBeltError(result)) ws.tell('work_moves', `${what} is waiting for a node: ${result.message}`);
  }
}

/** The disks whose machine is off or gone. Empty if the managers do not answer. */
export async function disksWithoutNode(ws: Workspace): Promise<DiskEntry[]> {
  const cluster = ws.cluster();
  const { machines } = cluster.state;
  const hasZones = Object.values(machines).some(({ datacenter }) => datacenter.includes('/'));
  if (!hasZones || agentCache(cluster.files).managers.length === 0) return [];

  const disks = await withSwarm(ws, cluster, (swarm) => readDisks(lastKnownRecords(swarm))).catch(failureIn);
  return isBeltError(disks)
    ? []
    : currentDisks({ disks }).filter(({ node }) => machines[node ?? '']?.status !== 'active');
}

/** Records that an operator stops or starts `names`, so that a planned restart causes no failover. */
export async function notePlannedStop(
  ws: Workspace,
  names: readonly string[],
  { isStopped }: { readonly isStopped: boolean },
): Promise<void> {
  if (!mayHoldData(ws.cluster(), names)) return;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    if ((await swarm.survey()).leader === null) return;
    await editDisks(swarm, (disks, now) =>
      disks.map((disk) =>
        names.includes(disk.node ?? '') ? { ...disk, stoppedAt: isStopped ? now : undefined } : disk,
      ),
    );
  }).catch(failureIn);
}
