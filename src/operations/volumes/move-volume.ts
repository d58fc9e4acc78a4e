/**
 * Moves volumes to another node. At every moment, the pin label is either on a node with the complete, current data or
 * on no node, and the services require that label. An interruption can therefore stop a service, but not split its data.
 *
 * The agent's sandbox cannot read other users' files, so the shell functions in `templates/volumes/` run as root over
 * SSH. New data arrives in a directory next to the volume's `_data`, and replaces it in one rename. A move keeps no
 * record of its progress: `planning/volumes/move.ts` derives it from the pin label, the `belt.stopped` label and where
 * the data is. The pin label is removed before the target gets data and set after the source has none, so a crash can
 * stop a service but cannot start it on outdated data. Backups, moves and restores share a lock per volume on its node.
 * `templates/volumes/changes.sh` decides which files a move compares while the services are stopped.
 */
import { cmd, isBeltError } from '../../errors.ts';
import { type Actions, type Step, StepList } from '../../planning/steps/step.ts';
import { activeTasks } from '../../planning/tasks/workload.ts';
import { restoreRefusal, unfinishedRestores } from '../../planning/recovery/unfinished.ts';
import { hasData, volumeSet, requireVolumeName, type VolumeView, volumesOf } from '../../planning/volumes/locate.ts';
import { localPart, canReturn, type MovePlan, type MoveRequest, planMove } from '../../planning/volumes/move.ts';
import { stoppedIn } from '../../planning/volumes/stopped.ts';
import type { Survey } from '../../planning/swarm/survey.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { followVolumes } from '../../swarm/volumes/backup-record.ts';
import {
  pinService,
  awaitStarted,
  awaitPins,
  pinVolumes,
  startService,
  stopService,
} from '../../swarm/volumes/volume-services.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { knownRestores } from '../../workspace/unfinished-restore.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type MoveOptions, type VolumeAccess, withVolumeAccess } from './volume-access.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import { syncData } from './sync-data.ts';
import { DataLock } from '../../swarm/volumes/data-lock.ts';
import { endWithPreview } from '../preview.ts';
import { requireMovable } from '../../swarm/backups/node-data.ts';
import { CloudDisks } from './cloud-disks.ts';
import { withVerifiedDisks, checkDiskMoves, DiskMover } from './move-disks.ts';
import { MoveCopy } from './move-copy.ts';
import { namesNode } from '../../planning/volumes/pin-label.ts';
import { restartAfter, startingOn } from './stopped-services.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { type Switched, switchData } from './switch-data.ts';

/** Moves a volume, together with the other volumes of its services. Throws as {@link planMove} does. */
export function moveVolume(
  ws: Workspace,
  request: MoveRequest,
  { timeoutMs }: { readonly timeoutMs: number },
): Promise<MovePlan> {
  requireVolumeName(request.volume);
  const run = (own: Workspace, move: MoveRequest): Promise<MovePlan> =>
    withVolumeAccess(own, async (access) => {
      const cloud = new CloudDisks(own, access, { timeoutMs, report: () => undefined });
      const synced = await syncData(own, access);
      const view = await withVerifiedDisks(cloud, volumeSet(move.volume, synced.workload).volumes, synced);
      const plan = planMove({ ...move, gathers: true }, view);
      if (own.choice.dryRun) {
        await refuseEmptiedVolumes(own, access, plan, view);
        const warnings = [
          ...plan.warnings,
          ...(await checkDiskMoves(cloud, plan, view)),
          ...(await checkSource(access, { ...plan, ...localPart(plan, view) })),
        ];
        endWithPreview(own, { steps: withQuorum(plan.steps, await access.swarm.survey()), warnings });
      }
      if (plan.steps.length === 0) return plan;
      await own.during('copy', `Moving volume ${move.volume} to ${plan.to}`, null, (report) =>
        runMove(own, access, plan, view, { timeoutMs, report: (note) => report({ note }) }),
      );
      return plan;
    });
  return withLease(ws, async (leased) => {
    const first = await run(leased, request);
    for (const volume of first.remaining ?? []) await run(leased, { volume, to: request.to });
    return first;
  });
}

/**
 * An interrupted restore may have set a volume's data aside without putting other data in its place. A move would end
 * that restore, and start the services on an empty volume.
 */
async function refuseEmptiedVolumes(
  ws: Workspace,
  { swarm }: VolumeAccess,
  plan: MovePlan,
  view: VolumeView,
): Promise<void> {
  const ends = view.hosts.filter(({ name }) => name === plan.from || name === plan.to);
  const empty = localPart(plan, view).volumes.filter((volume) => !ends.some((host) => hasData(host, volume)));
  if (empty.length === 0) return;

  const restores = await knownRestores(ws, swarm);
  const [unfinished] = unfinishedRestores({ ...restores, cluster: null }, empty);
  if (unfinished !== undefined) throw restoreRefusal(unfinished, 'Until then, the volume has no data to move.');
}

/** Gives a dry run the warnings and refusals that depend on the source's files. */
async function checkSource(access: VolumeAccess, { from, to, volumes }: MovePlan): Promise<string[]> {
  if (from === to) return [];

  await using source = await access.open(from);
  const warnings: string[] = [];
  for (const volume of volumes)
    if ((await source.describe(volume)).exists) warnings.push(...(await requireMovable(source, volume)));
  return warnings;
}

function withQuorum(steps: readonly Step[], { voters, reachable }: Survey): Step[] {
  const list = new StepList(
    voters.map(({ name }) => name),
    reachable,
  );
  for (const step of steps) list.add(step.do, step.on, step.why);
  return list.steps;
}

/** Runs a planned move under the lease. If it fails before the target has data, the services start on the source. */
export async function runMove(
  ws: Workspace,
  access: VolumeAccess,
  plan: MovePlan,
  view: VolumeView,
  options: MoveOptions,
): Promise<void> {
  const { swarm, signal } = access;
  const { volumes, services, steps, from, to } = plan;
  const { report } = options;
  const wait = { ...options, signal };
  const { disks: moves = [] } = plan;
  await refuseEmptiedVolumes(ws, access, plan, view);
  const cloud = new CloudDisks(ws, access, options);
  for (const warning of [...plan.warnings, ...(await checkDiskMoves(cloud, plan, view))])
    ws.tell('work_moves', warning);

  await using source = from === to ? null : await access.open(from);
  await using target = from === to && moves.length === 0 ? null : await access.open(to);
  await using _lock = target && (await DataLock.take(source ?? target, volumes));
  const local = localPart(plan, view).volumes;
  const copy = source && target && local.length > 0 ? await MoveCopy.inspect(ws, source, target, local, options) : null;
  const disks = target && new DiskMover(ws, cloud, moves, view, { ...options, source: source ?? target, target });

  const tasks = activeTasks(view.workload.tasks);
  // A service that was already failing is not waited for.
  const awaited = services.filter(
    ({ id, labels }) => stoppedIn(labels) !== null || tasks.get(id)?.some(({ state }) => state === 'running'),
  );
  let hasStopped = services.some(({ labels }) => stoppedIn(labels) !== null);
  let isPinning = false;
  let hasStarted = false;
  let switched: Switched | undefined;
  const origin = from === to ? (moves[0]?.from ?? to) : from;
  const startOnTarget = async (client: Swarm): Promise<void> => {
    for (const service of services) {
      report(`starting service ${service.name}`);
      await startService(client, service, ({ volume }) => volumes.includes(volume));
    }
  };
  const actions: Actions = {
    copy: async () => {
      await copy?.copyLive();
      await disks?.copyLive();
    },
    suspend: async () => {
      hasStopped = true;
      for (const service of services) {
        report(`stopping service ${service.name}`);
        await stopService(swarm, service, { from, move: { volume: volumes[0] ?? '', to }, pins: volumesOf(service) });
      }
    },
    verify: async () => {
      hasStopped = true;
      report(`waiting for containers on ${from} to stop`);
      await copy?.awaitIdle();
      await pinVolumes(swarm, volumes, null);
      await copy?.copyRest();
      await disks?.copyRest();
    },
    update: async () => {
      // A hold would keep the service waiting for its former node.
      for (const service of services)
        if (!hasStopped && service.constraints.some(namesNode)) await pinService(swarm, service, volumesOf(service));
      await disks?.commit();
    },
    label: async () => {
      if (copy !== null) await awaitPins(swarm, volumes, null, wait);
      await copy?.commit();
      isPinning = true;
      report(`pinning the data to ${to}`);
      switched = await switchData(ws, access, { volumes, node: to, origin: 'moved', before: view, session: target });
      if (origin !== to) await followVolumes(swarm, volumes, origin, to);
    },
    resume: async () => {
      await startOnTarget(swarm);
      hasStarted = true;
      if (plan.remaining === undefined) await awaitStarted(swarm, awaited, wait);
    },
  };
  try {
    const why = `move ${volumes.join(', ')} to ${to}`;
    const operation = { action: 'volume move', subject: [...new Set([from, to])], keeps: { volumes }, why };
    await withJournalEntry(swarm, operation, () => runPlan(ws, { steps, actions, managers: null, journal: 'caller' }));
  } catch (error) {
    const canUndo = copy?.targetHasData !== true && !isPinning && (from !== to || moves[0]?.how === 'copy');
    const isUndone = hasStopped && !hasStarted && canUndo && (await disks?.undo()) === true;
    const restart = async (late: Swarm, limit: AbortSignal): Promise<string | null> => {
      if (switched === undefined) return isUndone ? returnToSource({ swarm: late, signal: limit }, plan, view) : null;

      if (origin !== to) await followVolumes(late, volumes, origin, to);
      await startOnTarget(late);
      return startingOn(to);
    };
    const resume = cmd`belt volume move ${volumes[0] ?? ''} ${to}`;
    const failure = hasStopped && !hasStarted ? await restartAfter(ws, error, { services, resume, restart }) : error;

    if (isBeltError(error, 'disk') && copy?.targetHasData === false) throw await copy.discardAfter(failure);
    throw failure;
  } finally {
    await switched?.published;
  }
}

/** Starts the services on the source, and returns a report of that. Null if it may no longer have the current data. */
async function returnToSource(
  access: Pick<VolumeAccess, 'swarm' | 'signal'>,
  plan: MovePlan,
  before: VolumeView,
): Promise<string | null> {
  if (!canReturn(plan, before, await readVolumeView(access))) return null;

  await pinVolumes(access.swarm, plan.volumes, plan.from);
  for (const service of plan.services) await startService(access.swarm, service);
  return `The data is still on ${plan.from}, and its services are starting there.`;
}
