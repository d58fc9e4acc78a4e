/**
 * Plans a release of a stack. The decisions are in `planning/stacks/release-changes.ts`. The data and the new
 * specifications are only read for the services that change, so those reads lie between two decisions.
 */
import { runsOnce } from '../../planning/docker/jobs.ts';
import { type ServiceChange, settingsOf } from '../../planning/stacks/diff.ts';
import { type Exposure, portExposure } from '../../planning/stacks/exposure.ts';
import { type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import {
  decideChanges,
  earlierImageRelease,
  named,
  planReleaseWaves,
  type ReleaseFacts,
  type ReleaseWave,
  refuseMistypedLabels,
  releaseNotes,
  withRepairs,
} from '../../planning/stacks/release-changes.ts';
import { isHeldBack } from '../../planning/stacks/rollout.ts';
import { orderWarning, withSafeOrder } from '../../planning/stacks/update-order.ts';
import type { Takeover } from '../../planning/servers/takeover.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { observeStack, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { loadRollouts, planKindReleases } from '../declaration/kind-hooks.ts';
import type { KindRelease, RolloutPlan } from '../declaration/release-kind.ts';
import { pauseForJobs, runningJobs } from './long-jobs.ts';
import { type ObservedRelease, observeRelease } from './observe-release.ts';
import { checkRestores, dataNames } from './restore-guard.ts';
import { refuseDisks } from './plan-takeover.ts';
import { planReleaseData, type ReleaseData } from './release-data.ts';
import type { ReleaseRequest } from './release-request.ts';
import type { RenderedStack } from './render-stack.ts';
import { serviceSpecs, withKeepalives } from './service-specs.ts';
import { shortDigest } from './stack-file.ts';
import { checkUnapplied } from './unapplied-edits.ts';
import { containerServices } from './existing-containers.ts';

export interface PlannedRelease extends ObservedRelease {
  readonly request: ReleaseRequest;
  readonly changes: readonly ServiceChange[];
  readonly data: ReleaseData;
  /** One for each `deploy` step. */
  readonly waves: readonly ReleaseWave[];
  /** The services that get a new specification. */
  readonly rendered: RenderedStack;
  readonly rollouts: ReadonlyMap<string, RolloutPlan>;
  readonly kinds: readonly KindRelease[];
  readonly exposure: readonly Exposure[];
  /** The Compose project that the stack replaces. */
  readonly takeover: Takeover | null;
}

export interface Pass {
  readonly deadline: Deadline;
  /** The ID of the release that this command has begun in an earlier pass. */
  readonly resumed: string | null;
  readonly allowOutage?: boolean | undefined;
}

export const settingsDigest = (spec: LiveSpec): string => shortDigest(settingsOf(spec));

/** Throws `refused`, and a pause if the release would stop a job. */
export async function planRelease(
  ws: Workspace,
  swarm: Swarm,
  request: ReleaseRequest,
  pass: Pass,
): Promise<PlannedRelease> {
  const { stack, file, imageVolumes = new Map(), isRollback = false } = request;
  const { dryRun = false } = ws.choice;

  const observed = await observeRelease(ws, swarm, request, pass.resumed);
  const { before, releases, networks, project } = observed;
  const live = before.services;
  const facts = { file, live, releases, isRollback };
  refuseMistypedLabels(facts);
  const rerunsMigrations = request.rerunsMigrations === true && pass.resumed === null;
  const diff = decideChanges({ ...observed, ...facts, rerunsMigrations, settingsDigest });
  const written = named(diff, 'create', 'update');

  if (pass.resumed === null) warnOfOutdatedCopies(ws, facts, written);
  await checkUnapplied(ws, swarm, request, diff, { services: live, networks });
  if (!dryRun) await yieldToJobs(swarm, stack, { ...pass, before, changing: named(diff, 'update', 'remove') });

  const dataRequest = { stack, file, changes: diff, before, imageVolumes, dryRun, isRollback, takeover: project };
  const data = await planReleaseData(ws, swarm, dataRequest);
  if (project !== null) refuseDisks(project, [...data.disks.keys()]);

  // The volumes that replace anonymous ones are only known now.
  const declared = new Set(dataNames(file, stack));
  const added = dataNames(data.file, stack).filter((name) => !declared.has(name));
  const abandoned = added.length === 0 ? [] : checkRestores(ws, observed.restores, added);

  const rendered = withKeepalives(await serviceSpecs(ws, stack, data.file, written, data.disks), file, live);
  if (pass.resumed === null) warnOfOrders(ws, facts, rendered);
  const wanted = new Map([...rendered.services].map(([name, { spec }]) => [name, withSafeOrder(spec)]));
  const restarted = live.flatMap((service) => {
    const name = shortName(service.Spec);
    const spec = wanted.get(name);
    const restarts = isHeldBack(service.Spec) || diff.some((one) => one.service === name && one.restarts);
    return spec !== undefined && restarts ? [[service, spec] as const] : [];
  });

  const rollouts = await (await loadRollouts(ws)).plan(ws, swarm, restarted, before);
  const restarting = restarted.map(([{ Spec }]) => shortName(Spec));
  const removed = named(diff, 'remove');
  const last = releases.at(-1);
  // A failed release that stayed live must not pass on a retry, only because its URLs are already failing by then.
  const isRetry = last?.status === 'failed' && named(diff, 'create', 'update').length === 0 && !isRollback;
  const baseline = last?.status === 'deploying' || isRetry ? last.baseline : undefined;
  const change = { stack, live, wanted, restarting, removed, baseline, takeover: project?.takeover ?? null };
  const kinds = await planKindReleases({ ...data, ...pass, ...change, ws, swarm });

  const changes = withRepairs(diff, live, data.repinned).map((one) => {
    if (!written.includes(one.service)) return one;
    const ofKinds = [...kinds.map(({ notes }) => notes?.get(one.service)), rollouts.get(one.service)?.note];
    const notes = [...ofKinds.filter((note) => note !== undefined), ...releaseNotes(facts, one.service)];
    return { ...one, details: [...one.details, ...notes] };
  });
  const exposure = [
    ...portExposure(live, wanted, removed, containerServices(request)),
    ...kinds.flatMap((kind) => kind.exposure ?? []),
  ];
  const waves = planReleaseWaves(facts, changes);
  return {
    ...observed,
    abandoned: [...observed.abandoned, ...abandoned],
    request,
    changes,
    data,
    waves,
    rendered,
    rollouts,
    kinds,
    exposure,
    takeover: project?.takeover ?? null,
  };
}

function warnOfOrders(ws: Workspace, { file, live }: ReleaseFacts, rendered: RenderedStack): void {
  for (const [name, declared] of Object.entries(file.services)) {
    const spec = rendered.services.get(name)?.spec ?? live.find(({ Spec }) => shortName(Spec) === name)?.Spec;
    const warning = spec === undefined ? null : orderWarning(spec, declared);
    if (warning !== null) ws.tell('stack_warning', warning);
  }
}

/** An image that returns to that of an earlier release suggests an outdated checkout. */
function warnOfOutdatedCopies(ws: Workspace, facts: ReleaseFacts, written: readonly string[]): void {
  const { live, isRollback } = facts;
  if (isRollback) return;

  for (const { Spec } of live) {
    const release = written.includes(shortName(Spec)) ? earlierImageRelease(facts, Spec) : null;
    if (release !== null)
      ws.tell(
        'stack_warning',
        `Service ${shortName(Spec)} returns to the image of release ${release}. Check that this checkout and its images are current.`,
      );
  }
}

/** An update would stop a running migration or scheduled job halfway. */
async function yieldToJobs(
  swarm: Swarm,
  stack: string,
  { before, changing, ...pass }: Pass & Pick<ObservedRelease, 'before'> & { readonly changing: readonly string[] },
): Promise<void> {
  const jobs = before.services
    .filter(({ Spec }) => runsOnce(Spec) && changing.includes(shortName(Spec)))
    .map(({ Spec }) => shortName(Spec));
  if (runningJobs(before, jobs).length === 0) return;

  const running = runningJobs(await observeStack(swarm, stack, (await readNodeNames(swarm)).down), jobs);
  if (running.length > 0) throw pauseForJobs(stack, running, { release: pass.resumed, deadline: pass.deadline });
}
