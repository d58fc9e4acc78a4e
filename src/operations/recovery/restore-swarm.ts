/** Restores a swarm that has lost all its managers from a backup. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { monotonicMs } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { forget } from '../../state/machine-records.ts';
import { clusterExists } from '../../state/cluster.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { type Restored as RestoredSwarm, RestoreWork } from '../../swarm/recovery/restore.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { SPEC_TAG } from '../../machines/machine.ts';
import type { Preview } from '../preview.ts';
import { excludedLines } from './backup-contents.ts';
import { type OpenBackup, type OpenOptions, readBackup } from '../backup-store/backup-files.ts';
import { clusterFromBackup } from './cluster-from-backup.ts';
import { type PlannedRestore, prepareRestore, requireManagersStillLost, type RestoreTarget } from './plan-restore.ts';
import { namesIn, openRecoveryPaths, startRecovery, describeRecreation } from '../machines/recreate-machines.ts';
import { type VolumeOutcome, VolumeRestore, volumeFailure } from './restore-volumes.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { volumeAccess } from '../volumes/volume-access.ts';
import { layersOf, restoreImages } from '../images/image-backup.ts';
import { reconnectBalancers } from './restore-balancers.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { IMAGES_ADVICE } from '../../planning/volumes/excluded.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { findVolumeSources, type VolumeSourceOptions } from './find-volumes.ts';
import { EarlyTransfers } from './early-transfers.ts';
import type { Layers } from '../images/push-images.ts';
import { findsManagerAfter, probeEarly } from './probe-machines.ts';
import { checkSshAccess } from './ssh-access.ts';
import { formatHint } from '../../hint.ts';
import { cacheFacts } from '../../workspace/facts/learn.ts';
import { confirmRecovery } from './ask-witnesses.ts';
import { endWithPreview } from '../preview.ts';

export interface Restored extends RestoredSwarm {
  readonly volumes: readonly VolumeOutcome[];
}

/** The request that both the command line and the library build. */
export interface RestoreRequest extends OpenOptions, RestoreTarget {
  /** A path, a URL or `latest`. */
  readonly file: string;
  /** Restore only nodes, labels and certificates. */
  readonly withoutServices: boolean;
  readonly saved?: VolumeSourceOptions['saved'];
}

/** The dry run. A lost cluster folder is recreated in a temporary directory, so that the project does not change. */
async function previewRestore(ws: Workspace, request: RestoreRequest): Promise<Preview> {
  const preview = async (on: Workspace): Promise<Preview> => {
    const { backup, file } = await openBackup(on, request);
    const volumes = await findVolumes(on, backup, { ...request, found: file });
    const { steps, verdict } = await prepareRestore(on, backup, request);
    ws.tell('backup_note', `Using ${file} (${backup.agents.takenAt})`);
    return { steps, warnings: [...verdict.warnings, ...volumeLines(volumes), ...restoreWarnings(backup, volumes)] };
  };
  return withScratchFolder(ws, preview);
}

async function findVolumes(ws: Workspace, backup: FullBackup, options: VolumeSourceOptions): Promise<VolumeRestore> {
  return new VolumeRestore(backup, await findVolumeSources(ws, backup, options), lacksImages(backup) ? 0 : undefined);
}

const lacksImages = ({ excluded }: FullBackup): boolean =>
  excluded?.images.some((image) => storedDigest(image) !== null) === true;

/** Runs `preview` in a temporary project if the cluster's folder is lost. */
export async function withScratchFolder(ws: Workspace, preview: (ws: Workspace) => Promise<Preview>): Promise<Preview> {
  if (clusterExists(ws.home, ws.clusterName)) return preview(ws);
  const scratch = mkdtempSync(path.join(tmpdir(), 'belt-dry-run-'));
  const home = { ...ws.home, folder: path.join(scratch, '.belt') };
  try {
    return await preview(new Workspace(ws.ports, ws.listener, { ...ws.choice, home }, ws.command, ws.consents));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Restores the swarm after confirmation. Throws `usage`, and as {@link prepareRestore} does. */
export async function restoreSwarm(
  ws: Workspace,
  request: RestoreRequest,
): Promise<{ readonly restored: Restored; readonly file: string; readonly takenAt: string }> {
  if (ws.choice.dryRun) endWithPreview(ws, await previewRestore(ws, request));

  const { backup, digest, file } = await openBackup(ws, request);
  const volumes = await findVolumes(ws, backup, { ...request, found: file });
  return { restored: await restoreBackup(ws, backup, request, digest, volumes), file, takenAt: backup.agents.takenAt };
}

/** Recreates only the cluster folder, so that machines can be created in it before the restore. */
export async function restoreFolder(
  ws: Workspace,
  request: RestoreRequest,
): Promise<{ readonly cluster: string; readonly created: boolean }> {
  const created = !clusterExists(ws.home, ws.clusterName);
  const open = await readBackup(ws, request.file, request);
  await clusterFromBackup(ws, open, request.identity);
  return { cluster: open.backup.agents.clusterName, created };
}

/** Reads the backup, and recreates the cluster folder from it if that is lost. */
async function openBackup(ws: Workspace, request: RestoreRequest): Promise<OpenBackup> {
  const open = await readBackup(ws, request.file, request);
  await clusterFromBackup(ws, open, request.identity);
  return request.withoutServices ? { ...open, backup: { ...open.backup, docker: null } } : open;
}

/** What `belt backup restore` adds. It also restores the balancers, and reports what is missing. */
export interface RestoreExtensions {
  /** Sentences for the prompt. */
  readonly notes: readonly string[];
  /** Runs after the confirmation, before the first change. */
  readonly begin: () => Promise<unknown>;
  /** Receives the error for the surviving machines that reject the SSH key. */
  readonly onLockedOut: (error: BeltError) => void;
  readonly layers: Layers;
  readonly images: (swarm: Swarm) => Promise<unknown>;
  /** The services are stopped, but the caller restores their data. */
  readonly defersData: boolean;
}

/** Restores a backup that is already open. A rerun recognizes its file by `digest`. */
export async function restoreBackup(
  ws: Workspace,
  backup: FullBackup,
  target: RestoreTarget,
  digest?: string,
  volumes?: VolumeRestore,
  extensions?: RestoreExtensions,
): Promise<Restored> {
  // The request for the lease waits for the lost managers too.
  const probing = probeEarly(ws);
  const restore = async (leased: Workspace): Promise<Restored> => {
    if (backup.agents.clusterId === leased.cluster().tag.clusterId)
      await cacheFacts(leased, backup.folder?.facts ?? {});
    const plan = await prepareRestore(leased, backup, target, probing);
    const plannedAt = monotonicMs();
    await confirm(leased, plan, [
      ...volumeLines(volumes),
      ...(extensions?.notes ?? excludedLines(backup, volumes?.copies)),
    ]);
    const [waitedMs, cluster] = [monotonicMs() - plannedAt, leased.cluster()];
    // Planning again refuses a manager that has returned, and accepts those of an interrupted restore.
    if (await withSwarm(leased, cluster, (swarm) => findsManagerAfter(waitedMs, swarm, cluster.state.machines)))
      await prepareRestore(leased, backup, target);
    await extensions?.begin();
    const cache = agentCache(leased.cluster().files);
    if (digest !== undefined) cache.beginRestore(digest);
    // Otherwise the new machines would count as bootstrapped, and fail their first join.
    cache.forget(namesIn(plan.recreation));
    const gone = plan.recreation?.gone ?? [];
    if (gone.length > 0)
      await leased.change(({ store }) =>
        store.change((state) => {
          for (const name of gone) forget(state, name);
        }),
      );
    const restored = await execute(leased, plan, volumes, extensions);
    const lockedOut = await checkSshAccess(
      leased,
      restored.manager,
      plan.workers.map(({ name }) => name),
    );
    if (extensions !== undefined) {
      if (lockedOut !== null) extensions.onLockedOut(lockedOut);
      return restored;
    }
    // This kind of backup never has the SSH key, so the restore does not promise access.
    const access = lockedOut === null ? [] : [`${lockedOut.message} ${formatHint(lockedOut.hint ?? '')}`];
    return {
      ...restored,
      warnings: [
        ...restored.warnings,
        ...access,
        ...restoreWarnings(backup, volumes),
        ...(await reconnectBalancers(leased)),
      ],
    };
  };
  try {
    return await withLease(ws, restore, { allowWithoutQuorum: true });
  } finally {
    await probing;
  }
}

async function confirm(
  ws: Workspace,
  { backup, target, recreation, verdict }: PlannedRestore,
  notes: readonly string[],
): Promise<void> {
  const { takenAt } = backup.agents;
  const recreatesMachines = recreation !== null && namesIn(recreation).length > 0;
  const first = recreatesMachines ? `First ${await describeRecreation(ws, recreation)}, then restore` : 'Restore';
  const lost = 'Changes since the backup will be lost, and the join tokens will change.';
  const message = `${first} the backup of ${takenAt} on ${target.name}? ${[lost, ...notes].join(' ')}`;
  await confirmRecovery(ws, 'restore', message, verdict.warnings);
}

function volumeLines(volumes: VolumeRestore | undefined): string[] {
  const copies = (volumes?.copies ?? []).map(({ volume, node }) => `${volume} on ${node}`);
  return copies.length === 0 ? [] : [`Volumes are restored unless their node still has data: ${listSome(copies)}.`];
}

function execute(
  ws: Workspace,
  plan: PlannedRestore,
  volumes?: VolumeRestore,
  extensions?: RestoreExtensions,
): Promise<Restored> {
  const { steps, backup, recreation, bare } = plan;
  return withSwarmAccess(ws, (access, open) =>
    ws.during('restore', 'restoring the swarm', 1, async (report) => {
      const managers = [plan.target, ...plan.others].map(({ name }) => name);
      await using recovery = startRecovery(ws, { access, open, report, managers }, recreation);
      const context = { ...recovery.context, takesWorkers: plan.verdict.isOverridden };
      const job = new RestoreWork(plan, backup, bare);
      const jobActions = job.actions(context);
      await using early = new EarlyTransfers((name, stop) =>
        volumeAccess({ ...access, signal: AbortSignal.any([access.signal, stop]) }).open(name),
      );
      const progress = (note: string): void => report({ note });
      const actions: Actions = {
        open: async ({ on }) => {
          const joining = on.filter((name) => bare.includes(name));
          await openRecoveryPaths(ws, open.store, { managers: on.filter((name) => !joining.includes(name)), joining });
        },
        ...jobActions,
        restore: async (step, reportFailure) => {
          await requireManagersStillLost(ws, access.swarm, plan);
          if (backup.docker !== null) {
            early.sendLayers(plan.target.name, extensions?.layers ?? layersOf(backup.images));
            if (extensions?.defersData !== true)
              early.sendVolumes(volumes?.requiredOn([...managers, ...bare]) ?? [], progress);
            await volumes?.markEmpty(volumeAccess(access), plan.target.name);
          }
          await jobActions.restore?.(step, reportFailure);
          await volumes?.stopServices(volumeAccess(access), Object.keys(open.store.state.machines), early);
        },
      };
      // Which volumes are restored depends on what every machine holds.
      const holders = volumes?.isNeeded ? namesIn(recreation) : [];
      const unstarted = await recovery.run(steps, actions, [plan.target.name, ...holders]);
      const prepareServices = async (): Promise<string[]> => {
        await early.layers;
        await extensions?.images(access.swarm);
        const warnings = await restoreImages(ws, access.swarm, backup.images);
        await job.restoreSettings(context);
        return warnings;
      };
      const prepared = prepareServices();
      const ready = prepared.then(async (warnings) => ({ ...(await job.end(context)), warnings }));
      ready.catch(() => undefined);
      if (extensions?.defersData !== true)
        await volumes?.restore(ws, volumeAccess(access), progress, { prepared, ready, early });
      const restored = await ready;
      await early.discardRest();
      const why = `from the backup of ${backup.agents.takenAt}`;
      if (!restored.already)
        await journalDecision(access.swarm, { action: 'swarm restore', on: [restored.manager], why });
      return {
        ...restored,
        joined: [...restored.joined, ...unstarted],
        volumes: volumes?.outcomes ?? [],
      };
    }),
  );
}

/** The error for the nodes and volumes that were not recovered; null if there are none. */
export function restoreFailure({ rejoined, joined, volumes }: Restored): BeltError | null {
  const [nodes, data] = [outcomeError([...rejoined, ...joined], 'recovered'), volumeFailure(volumes)];
  if (nodes === null || data === null) return nodes ?? data;
  return new BeltError('partly', `${nodes.message}\n${data.message}`, { hint: { rerun: true } });
}

/** Warnings about what the operator has to restore separately. */
function restoreWarnings(backup: FullBackup, volumes?: VolumeRestore): string[] {
  const { agents, machines } = backup;
  const wasDeclared =
    machines.some(({ tags }) => tags[SPEC_TAG] !== undefined) ||
    agents.journal?.some(({ action }) => action === 'apply');
  const healing =
    'Healing stays off after a restore. Run belt apply to declare the groups again, so that belt keep works.';
  const unattended =
    'This backup does not restore backup schedules or the controller. Run belt backup schedule and belt controller install.';
  return [
    ...excludedLines(backup, volumes?.copies).map((line) =>
      line.replace(IMAGES_ADVICE, ' Run belt deploy --build in each project to start their services.'),
    ),
    ...(wasDeclared ? [healing] : []),
    ...(backup.isScheduled || backup.folder?.isUnattended ? [unattended] : []),
  ];
}
