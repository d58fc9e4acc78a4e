/** Plans a release of a stack: what changes, which volumes get a node, and the steps. */
import { BeltError, cmd } from '../../errors.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import { diffStack, modeChanges, replacedInUse, type ServiceChange, settingsOf } from '../../planning/stacks/diff.ts';
import { DEFINITION_LABEL, type LiveService, type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { describeStopped, stoppedIn } from '../../planning/volumes/stopped.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import { type Step, StepList } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { KEEPS_TASKS, planReleaseData, type ReleaseData } from './release-data.ts';
import { shortDigest } from './stack-file.ts';
import { filtered, isJob, modeOf, STACK_LABEL } from '../../planning/docker/objects.ts';
import { isCronjob, isIdle, runsOnce } from '../../planning/docker/jobs.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { LiveNetwork } from '../../planning/stacks/immutable.ts';
import { isHeldBack } from '../../planning/stacks/rollout.ts';
import { planWaves, type Wave } from '../../planning/stacks/waves.ts';
import { observeStack, readList, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { planRollouts, type RolloutPlan } from './balanced-rollout.ts';
import { compareWithLive } from './existing-stack.ts';
import { JobsRunning, runningJobs } from './long-jobs.ts';
import type { RenderedStack } from './render-stack.ts';
import { serviceSpecs, withKeepalives } from './service-specs.ts';
import { checkUnapplied } from './unapplied-edits.ts';
import type { ReleaseRequest } from './release-request.ts';
import { checkRestores } from './restore-guard.ts';
import { revertedSecrets } from '../../planning/stacks/secrets.ts';
import { isSourceLost } from '../../swarm/volumes/volume-services.ts';
import type { Takeover } from '../../planning/servers/takeover.ts';
import { findTakeover, refuseDisks } from './plan-takeover.ts';
import { routingGap } from '../../planning/stacks/routed.ts';

export interface StackPlan {
  readonly stack: string;
  readonly changes: readonly ServiceChange[];
  /** The volumes that get a node. */
  readonly pins: readonly { readonly volume: string; readonly node: string }[];
  readonly steps: readonly Step[];
}

export const named = ({ changes }: Pick<StackPlan, 'changes'>, ...kinds: ServiceChange['change'][]): string[] =>
  changes.filter(({ change }) => kinds.includes(change)).map(({ service }) => service);

export interface PlannedRelease {
  readonly request: ReleaseRequest;
  readonly plan: StackPlan;
  readonly data: ReleaseData;
  readonly before: StackObservation;
  /** When `before` was requested, by `performance.now()`. */
  readonly observedAt: number;
  readonly networks: readonly LiveNetwork[];
  readonly releases: readonly Release[];
  /** One for each `deploy` step. */
  readonly waves: readonly Wave[];
  /** The services that get a new specification. */
  readonly rendered: RenderedStack;
  readonly rollouts: ReadonlyMap<string, RolloutPlan>;
  /** The data whose unfinished restore this release ends. */
  readonly abandoned: readonly string[];
  /** The Compose project that the stack replaces. */
  readonly takeover: Takeover | null;
}

/** `resumed` is the ID of the release that this command has begun. Throws {@link JobsRunning} if it would stop a job. */
export async function planRelease(
  ws: Workspace,
  swarm: Swarm,
  request: ReleaseRequest,
  dryRun: boolean,
  resumed: string | null,
): Promise<PlannedRelease> {
  const { stack, file, imageVolumes = new Map() } = request;
  const observedAt = performance.now();
  const [before, releases, networks, abandoned] = await Promise.all([
    observeStack(swarm, stack, new Set()),
    readReleases(swarm, stack),
    readList(swarm, filtered('/networks', { label: [`${STACK_LABEL}=${stack}`] }), LiveNetwork),
    checkRestores(ws, swarm, file),
  ]);
  if (resumed !== null && releases.at(-1)?.id !== resumed)
    throw new BeltError(
      'locked',
      `Another command changed stack ${stack} while this one waited for a job or for machines`,
      {
        hint: cmd`belt stack history ${stack}`,
      },
    );
  const { services: live } = before;
  for (const { Spec } of live) await refuseStopped(ws, swarm, Spec);
  const [other] = modeChanges(file, live);
  if (other !== undefined)
    throw new BeltError(
      'refused',
      `Docker cannot change the mode of service ${other.Name}, which is ${modeOf(other)}`,
      {
        hint: { commands: [cmd`belt docker service rm ${other.Name}`], text: 'Remove the service, then deploy again.' },
      },
    );
  const current = releases.findLast(({ status }) => status === 'deployed');
  const absent = live.map(({ Spec }) => shortName(Spec)).filter((name) => !Object.hasOwn(file.services, name));
  const kept = absent.length === 0 ? [] : ((await request.keep?.(absent)) ?? []);
  const stale = new Map(live.flatMap((service) => whyStale(service, current, releases.at(-1))));
  if (request.rerunsMigrations && resumed === null)
    for (const [name, service] of Object.entries(file.services))
      if (extensionOf(service).role === 'migration') stale.set(name, 'run again');
  if (!request.isRollback && resumed === null)
    for (const { key, release } of revertedSecrets(file, { services: live, releases }))
      ws.tell(
        'stack_warning',
        `Secret ${key} returns to its value of release ${release}. If this computer's copy is outdated, deploy with --keep-secrets.`,
      );
  const compared = await compareWithLive(ws, swarm, request, before);
  const diff = diffStack({ file, live, previous: current?.file ?? null, stale, kept, compared });
  const written = named({ changes: diff }, 'create', 'update');
  const blocking = replacedInUse(file, live, named({ changes: diff }, 'remove')).map(({ Name }) => Name);
  if (blocking.length > 0)
    throw new BeltError(
      'refused',
      `Service ${blocking.join(', ')} is no longer in the file, but still uses a volume or port that another service takes over`,
      {
        hint: {
          commands: [cmd`belt docker service rm ${blocking}`],
          text: 'Remove it, then deploy again. Volumes are kept.',
        },
      },
    );
  await checkUnapplied(ws, swarm, request, diff, { services: live, networks });
  if (!dryRun) await yieldToJobs(swarm, stack, before, named({ changes: diff }, 'update', 'remove'), resumed);
  const project =
    current === undefined ? await findTakeover(ws, swarm, request, { hasServices: live.length > 0 }) : null;
  const takeover = project?.takeover ?? null;
  const data = await planReleaseData(ws, swarm, {
    stack,
    file,
    changes: diff,
    before,
    imageVolumes,
    dryRun,
    isRollback: request.isRollback,
    takeover: project,
  });
  if (project !== null) refuseDisks(project, [...data.disks.keys()]);
  const { pins, carries, repinned } = data;
  const rendered = withKeepalives(await serviceSpecs(ws, stack, data.file, written, data.disks), file, live);
  const restarted = live.flatMap((service) => {
    const name = shortName(service.Spec);
    const wanted = rendered.services.get(name)?.spec;
    const restarts = diff.some(
      (one) => one.service === name && one.details.some((detail) => !KEEPS_TASKS.test(detail)),
    );
    return wanted !== undefined && (restarts || isHeldBack(service.Spec)) ? [[service, wanted] as const] : [];
  });
  const rollouts = await planRollouts(ws, swarm, restarted, before);
  const changes = diff.map((one): ServiceChange => {
    const { service, change, details } = one;
    const spec = live.find(({ Spec }) => shortName(Spec) === service)?.Spec;
    if (change === 'unchanged' && repinned.includes(service))
      return { service, change: 'update', details: ['pinned to its data, without a restart'] };
    if (change === 'unchanged' && spec && isHeldBack(spec))
      return { service, change: 'update', details: ['finish its interrupted update'] };
    if (!written.includes(service)) return one;
    const isSkipped =
      request.isRollback &&
      extensionOf(file.services[service]).role === 'migration' &&
      file.services[service]?.deploy.mode === 'replicated-job';
    const wanted = rendered.services.get(service)?.spec;
    const restarts = restarted.some(([{ Spec }]) => Spec === spec);
    const notes = [
      spec && wanted && routingGap(spec, wanted, { restarts }),
      rollouts.get(service)?.note,
      isSkipped && 'not run by a rollback',
      spec && earlierImage(ws, request, spec, releases),
    ];
    return { ...one, details: [...details, ...notes.flatMap((note) => note || [])] };
  });
  const unfinished = live
    .filter(
      ({ Spec }) => extensionOf(file.services[shortName(Spec)]).role === 'migration' && isUnfinished(Spec, releases),
    )
    .map(({ Spec }) => shortName(Spec));
  const active = [...new Set([...named({ changes }, 'create', 'update'), ...unfinished])];
  const waves = planWaves(file, active, live.length > 0);
  const list = new StepList([], [])
    .add(
      'suspend',
      takeover?.containers.map(({ name }) => name) ?? [],
      `stop Compose project ${stack} on ${takeover?.node}`,
    )
    .add('copy', [...new Set(carries.map(({ node }) => node))], 'keep the data of anonymous volumes')
    .add('label', [...new Set(pins.map(({ node }) => node))], 'record which volumes the node holds');
  for (const { services, needs } of waves)
    list.add(
      'deploy',
      services,
      `create or update the services${needs.size === 0 ? '' : `, after ${[...needs.keys()].join(', ')}`}`,
    );
  const { steps } = list
    .add('verify', Object.keys(file.services), 'wait until the services are healthy')
    .add('prune', named({ changes }, 'remove'), 'remove the services that are no longer in the file');
  return {
    request,
    plan: { stack, changes, pins, steps },
    data,
    before,
    observedAt,
    networks,
    releases,
    waves,
    rendered,
    rollouts,
    abandoned,
    takeover,
  };
}

/** Whether an earlier release has started this migration, and has not seen it complete. */
function isUnfinished(spec: LiveSpec, releases: readonly Release[]): boolean {
  const last = releases.at(-1);
  const wasInterrupted = last?.status === 'deploying' && Object.hasOwn(last.undo, shortName(spec));
  return !isIdle(spec) && (wasInterrupted || (runsOnce(spec) && spec.Mode.ReplicatedJob !== undefined));
}

/** An update would stop a running migration or scheduled job halfway. */
async function yieldToJobs(
  swarm: Swarm,
  stack: string,
  before: StackObservation,
  changing: readonly string[],
  resumed: string | null,
): Promise<void> {
  const jobs = before.services
    .filter(({ Spec }) => runsOnce(Spec) && changing.includes(shortName(Spec)))
    .map(({ Spec }) => shortName(Spec));
  if (runningJobs(before, jobs).length === 0) return;
  const running = runningJobs(await observeStack(swarm, stack, (await readNodeNames(swarm)).down), jobs);
  if (running.length > 0) throw new JobsRunning(running, resumed);
}

/** Warns if an outdated image on this computer would replace a newer release. Returns a note for the plan. */
function earlierImage(
  ws: Workspace,
  { file, isRollback }: ReleaseRequest,
  spec: LiveSpec,
  releases: readonly Release[],
): string | null {
  const name = shortName(spec);
  const image = file.services[name]?.image ?? '';
  if (isRollback || storedDigest(image) === null || image === spec.TaskTemplate.ContainerSpec.Image) return null;
  const release = releases.findLast(({ deployed }) => deployed[name]?.image === image);
  if (release === undefined || release === releases.findLast(({ status }) => status === 'deployed')) return null;
  ws.tell(
    'stack_warning',
    `Service ${name} returns to the image of release ${release.number}. If this computer's image is outdated, deploy with --build.`,
  );
  return `the image of release ${release.number}`;
}

/** A deployment would start a service that is waiting for its data. */
async function refuseStopped(ws: Workspace, swarm: Swarm, { Name, Labels, TaskTemplate }: LiveSpec): Promise<void> {
  const stopped = stoppedIn(Labels);
  // A move within one node is an earlier deployment's move onto a disk, which this one finishes.
  if (stopped === null || (stopped.from === stopped.move?.to && stopped.awaits.length === 0)) return;
  if (ws.choice.allowDataLoss === true && stopped.from === null) {
    for (const { volume, node } of stopped.awaits)
      ws.tell('stack_warning', `Service ${Name} starts although ${volume} was not restored on ${node}.`);
    return;
  }

  // A move can be neither finished nor cancelled once its source has left the swarm. The data rules decide then.
  const volumes = (TaskTemplate.ContainerSpec.Mounts ?? []).flatMap(({ Source }) => Source ?? []);
  if (stopped.from !== null && (await isSourceLost({ swarm, signal: ws.signal }, stopped.from, volumes))) return;

  throw new BeltError('refused', `Service ${Name} is ${describeStopped(stopped)}`, {
    hint: {
      commands: [cmd`belt volume ls`],
      text: stopped.from === null ? 'To deploy without that data, pass --allow-data-loss.' : undefined,
    },
  });
}

/** Whether the deployed service has the same definition as in `release`. */
export const isDefinedBy = (release: Release | undefined, spec: LiveSpec): boolean =>
  release?.file.services[shortName(spec)]?.deploy.labels[DEFINITION_LABEL] === spec.Labels[DEFINITION_LABEL];

/** Why a service must be deployed even if its definition is unchanged. */
function whyStale(
  { Spec, ServiceStatus, UpdateStatus }: LiveService,
  current: Release | undefined,
  last: Release | undefined,
): [string, string][] {
  const name = shortName(Spec);
  if (isCronjob(Spec.Labels) || (isJob(Spec) && !(DEFINITION_LABEL in Spec.Labels))) return [];
  if (isJob(Spec)) {
    const { CompletedTasks = 0, RunningTasks = 0 } = ServiceStatus ?? {};
    const hasFailed = CompletedTasks < (Spec.Mode.ReplicatedJob?.TotalCompletions ?? 1) && RunningTasks === 0;
    // The tasks of an old job may have been removed from Docker's history.
    return hasFailed && !isDefinedBy(current, Spec) && last?.status !== 'deploying'
      ? [[name, 'its last run failed']]
      : [];
  }
  if (stoppedIn(Spec.Labels) !== null) return [[name, 'it is stopped']];
  if (UpdateStatus?.State === 'paused') return [[name, 'its last update is paused']];
  const recorded = last === current && DEFINITION_LABEL in Spec.Labels ? current?.deployed[name]?.settings : undefined;
  return recorded !== undefined && recorded !== shortDigest(settingsOf(Spec)) ? [[name, 'changed outside belt']] : [];
}
