/** Applies a cluster file: plans, confirms, stores the declaration and converges. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { declaredConfig, MACHINE_SETTINGS } from '../../config/cluster-file.ts';
import { readCurrent, writeCurrent } from '../../state/home.ts';
import { SharedLock } from '../../state/shared-lock.ts';
import { CommandLink } from '../../swarm/client/command-link.ts';
import { quoteCommand } from '../../quote.ts';
import { SETUP_KEYS } from '../../planning/groups/setup-specification.ts';
import { requireApproval } from '../../workspace/consent.ts';
import { hasHooks } from '../../workspace/hooks.ts';
import { newCluster } from '../../workspace/new-cluster.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { agentCache, hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { EarlyBootstraps } from '../groups/early-bootstraps.ts';
import { warnOfBilledMachines } from './billed-machines.ts';
import { converge } from '../groups/converge.ts';
import { everDeclared, type StoredGroups } from '../declaration/group-state.ts';
import type { Edit } from '../declaration/declared.ts';
import type { Observation } from '../groups/observe.ts';
import { configContent, type GroupsPlan, hasChanges, planObserved } from './plan-groups.ts';
import { resumed } from '../groups/manage-groups.ts';
import type { GroupContext } from '../groups/context.ts';
import { openContext } from './open-context.ts';
import { shareConfig } from '../controller/share-config.ts';
import { warnWithoutAutoscaler } from '../groups/group-sizes.ts';
import { awaitDockerManagers } from '../../workspace/await-managers.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { noteFacts, publishFacts, requestKeys } from '../../workspace/facts/publish.ts';
import { type KindRun, kindRuns, planKinds } from './plan-kinds.ts';
import { refuseDuringRestore } from '../../workspace/unfinished-restore.ts';
import { type EarlyRead, readAhead, recordReads } from '../../workspace/read-ahead.ts';
import { refuseNewSwarm } from '../backup-store/restore-marker.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import { termsOfSteps } from '../../planning/steps/irreversible.ts';
import type { IrreversibleAct } from '../../planning/steps/grants.ts';
import { actsOfRounds, refuseProtectedMachines } from '../groups/round-consent.ts';
import { hostsToAuthorize, observeWithHosts } from './plan-hosts.ts';
import { authorizeHost } from '../hosts/declared-hosts.ts';
import type { Machine } from '../../machines/machine.ts';
import { machineUid } from '../../machines/identity.ts';
import { PENDING_RECORDS } from '../../swarm/records/pending-nodes.ts';
import { finishAdmissions } from '../lifecycle/finish-admissions.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { rememberRules } from '../../workspace/sync-firewalls.ts';
import { affectsLogins, affectsRules } from '../declaration/config-follow-up.ts';
import { verifyLogins } from '../declaration/verify-logins.ts';
import { followSettings } from '../../workspace/inventory/follow-settings.ts';
import { SILENT } from '../../workspace/listener.ts';
import { destroyedBy } from './plan-notices.ts';
import { pendingError } from '../groups/pending.ts';
import { isMigration, joinersIn, migrateToMesh, planMeshMigration } from '../upgrade/secure-network.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';
import type { RoundOptions } from '../groups/run-round.ts';
import { warnOfOtherCluster } from '../orders/same-name-cluster.ts';
import { requireExpected } from './plan-digest.ts';
import { refuseSettings } from './refuse-settings.ts';
import { requireKeys } from './require-keys.ts';
import { spansProviders } from '../../workspace/provider-outage.ts';
import { isSameValue } from '../../planning/facts/fact.ts';

/** What `apply` reads between taking the lease and its first round. */
const LEASED_READS: readonly EarlyRead[] = [
  ...recordReads('groups', 'load-balancers', 'facts', ...PENDING_RECORDS),
  (reader) => reader.cluster('cluster.nodes', {}),
];

/** What `apply` reads between its last round and releasing the lease. */
const CLOSING_READS: readonly EarlyRead[] = [
  ...recordReads('load-balancers', 'proxy', 'disks', 'machines', 'facts', 'machine-settings', ...PENDING_RECORDS),
  (reader) => reader.cluster('cluster.status', {}),
];

export interface ApplyOptions {
  readonly file?: string | undefined;
  /** The timeout for the whole operation, ms. */
  readonly timeoutMs: number;
  /** The drain timeout, ms. */
  readonly drainMs: number;
  /** Accept the loss of unreplicated data. */
  readonly force: boolean;
  /** The digest of the reviewed plan. */
  readonly expect?: string | undefined;
  /** An edit to make to the cluster file first. */
  readonly edit?: Edit | undefined;
  /** Checks the plan, and adds the caller's own steps to what is shown and confirmed. */
  readonly extend?: (plan: GroupsPlan) => GroupsPlan;
  /** Runs after the confirmation, before anything else changes. */
  readonly prepare?: () => Promise<void>;
  /** Groups to resume if they are paused. */
  readonly resumes?: readonly string[];
}

interface PlannedApply extends Confirmation {
  readonly ctx: GroupContext;
  readonly plan: GroupsPlan;
  readonly runs: readonly KindRun[];
}

/** The resumption is stored with the first round, so that the groups stay paused if the plan is declined. */
function resumeGroups({ ws, groupState }: GroupContext, { resumes = [] }: ApplyOptions): void {
  groupState.resumeRestored();
  groupState.update(resumed(groupState.current, resumes, groupState.now(ws.ports)));
}

/** With several providers, the plan leaves one that lists nothing alone, and continues with the others. */
async function refuseWrongAccount(ws: Workspace, { fleet }: Observation): Promise<void> {
  if (fleet === undefined || fleet.missing.length === 0 || spansProviders(ws)) return;

  const unlisted = new Set(fleet.missing.map(({ driver }) => driver));
  await (await import('../../workspace/other-account.ts')).refuseOtherAccount(ws, fleet, unlisted);
}

/** Observes, plans and shows the plan. Unless it is a dry run, throws if the plan must not be applied. */
async function planApply(
  ws: Workspace,
  request: ApplyOptions,
  show: (plan: GroupsPlan, terms: string) => void,
): Promise<PlannedApply> {
  const declared = await openContext(ws, request.file, request.edit);
  resumeGroups(declared, request);
  const { ctx, observation } = await observeWithHosts(declared);
  if (observation.observed.voters.length === 0) await refuseNewSwarm(ctx.ws);
  else await withSwarm(ctx.ws, ctx.ws.cluster(), (swarm) => refuseDuringRestore(ctx.ws, swarm));

  await refuseWrongAccount(ctx.ws, observation);
  const kinds = await planKinds(ctx, observation.observed);
  const own = await planObserved(ctx, observation, request.force, kinds);
  const plan = request.extend?.(own) ?? own;
  const terms = termsOf(plan, ctx);
  show(plan, terms);
  if (ctx.outdated !== undefined && replacesDeclaration(ctx, plan)) throw ctx.outdated;
  if (request.expect !== undefined) {
    const resources = kinds.flatMap(({ changes, onlyResumes }) => (onlyResumes ? [] : changes));
    requireExpected(request.expect, plan.digest, { hasChanges: hasChanges({ ...plan, resources }) });
  }
  if (ws.choice.dryRun) return { ctx, plan, runs: [], question: null, acts: [] };

  const runs = kindRuns(kinds, hasChanges(plan));
  await requireKeys(ctx.ws, plan.steps, runs);

  const trust = quoteCommand([
    'belt',
    'cluster',
    'config',
    '--trust',
    ...(request.file ? ['--file', request.file] : []),
  ]);
  await requireApproval(ctx.ws, ctx.claims ?? [], trust);
  for (const { check, input } of runs) await check?.(input);
  if (!hasChanges(plan)) return { ctx, plan, runs, question: null, acts: [] };

  await refuseSettings(ctx.ws, plan);
  requireCurrentSshKey(ctx.ws);
  if (plan.configuration.some(({ key }) => affectsLogins(key))) {
    const except = new Set([...destroyedBy(plan.steps), ...hostsToAuthorize(plan.steps)]);
    await verifyLogins(ctx.ws, await ctx.ws.settings(), { except });
  }

  const acts = actsOfPlan(own, observation);
  await refuseProtectedMachines(ctx.ws, acts);
  const removed = plan.resources.find(({ change }) => change === 'remove');
  if (removed !== undefined) await refuseProtected(ctx.ws, `a ${removed.kind} is`);

  const message = `Apply these changes to cluster ${plan.cluster}?`;
  return { ctx, plan, runs, acts, terms, question: { code: 'apply', message, default: false } };
}

/** An earlier file may declare the same as the applied one, such as the original of a file that a recovery wrote. */
const replacesDeclaration = ({ declared, groupState }: GroupContext, plan: GroupsPlan): boolean =>
  hasChanges(plan) || !isSameValue(declared.groups, groupState.current.groups);

const termsOf = ({ cluster, steps, configuration, resources }: GroupsPlan, { recreated = [] }: GroupContext): string =>
  JSON.stringify([
    cluster,
    termsOfSteps(steps),
    configuration,
    resources,
    recreated.map(({ hostKey }) => hostKey.openssh),
  ]);

/** The last step of a plan destroys the duplicates. It has their names, but spares the machines that keep those. */
function actsOfPlan({ steps }: GroupsPlan, observation: Observation): IrreversibleAct[] {
  const { surplus } = observation;
  return actsOfRounds(surplus.length === 0 ? steps : steps.slice(0, -1), observation, surplus);
}

/**
 * Shows the plan, asks for confirmation if it changes anything, and runs rounds until the cluster matches. Rejects with
 * `protected` if not confirmed, with `timeout` or `refused` if changes remain, or as a failed step does.
 */
export async function applyGroups(
  ws: Workspace,
  request: ApplyOptions,
  show: (plan: GroupsPlan) => void,
): Promise<GroupsPlan> {
  let shownTerms: string | undefined;
  const showIfNew = (plan: GroupsPlan, terms: string): void => {
    if (terms !== shownTerms) show(plan);
    shownTerms = terms;
  };
  let latest: PlannedApply | undefined;
  const { ctx, plan, runs } = await confirmPlan(ws, async () => {
    if (latest?.ctx.edited) requireUnchanged(latest.ctx.edited);
    latest = await planApply(ws, request, showIfNew);
    return latest;
  });
  if (ws.choice.dryRun) return plan;

  const { groupState, declared } = ctx;
  const isFirst = !clusterExists(ctx.ws.home, ctx.ws.clusterName);
  await request.prepare?.();
  if (plan.steps.some(isMigration)) await migrateForJoins(ctx, plan);

  // Also if the plan is empty, because the file must match the declaration that the cluster stores.
  if (ctx.edited !== null) writeEdited(ctx.edited);
  if (plan.configuration.some(({ key }) => affectsRules(key))) await rememberRules(ws);
  if (hasChanges(plan)) await writeConfig(ctx);
  for (const { beforeMachines, input } of runs) await beforeMachines?.(input);
  await requestKeys(
    ctx.ws,
    plan.configuration.map(({ key }) => key),
  );
  if (plan.configuration.length > 0) await followSettings(ctx.ws.with({ declared: undefined }, { listener: SILENT }));
  const storeDeclaration = (): void => {
    resumeGroups(ctx, request);
    const { current: stored } = groupState;
    groupState.update({
      ...declared,
      isWhole: true,
      earlier: earlierOf(stored, declared.groups),
      former: everDeclared(stored),
    });
  };
  const expected = request.expect === undefined ? undefined : plan.steps;
  await reconcile(withOwnLogins(ctx, plan), { ...request, expected }, runs, storeDeclaration);

  for (const { finish, input } of runs) await finish?.(input);
  if (isFirst) await warnOfOtherCluster(ctx.ws);
  await warnWithoutAutoscaler(ctx);
  await awaitDockerManagers(ctx.ws, null);
  // A command that edits the file promises only its own change.
  if (request.edit === undefined) await requireNothingRemaining(runs);
  return plan;
}

/** Precedes every other change, so that no joiner sends a packet outside the mesh. */
async function migrateForJoins({ ws }: GroupContext, { steps }: GroupsPlan): Promise<void> {
  const migration = await planMeshMigration(ws, joinersIn(steps));
  if (migration !== null) await migrateToMesh(ws, migration);
}

async function requireNothingRemaining(runs: readonly KindRun[]): Promise<void> {
  const waits: Wait[] = [];
  for (const { remaining, input } of runs) waits.push(...((await remaining?.(input)) ?? []));
  if (waits.length === 0) return;

  const { message, hint } = pendingError(waits, false);
  throw new BeltError('partly', message, { hint });
}

/** Lets belt use the operator's own login on the hosts that the plan named for that. */
function withOwnLogins(ctx: GroupContext, { steps }: GroupsPlan): GroupContext {
  const hosts = hostsToAuthorize(steps);
  const authorize = async (machine: Machine): Promise<boolean> => {
    if (!usesOwnServers(machine.driver) || !hosts.has(machine.name)) return false;
    await authorizeHost(ctx.ws, machine, ctx.recreated ?? []);
    return true;
  };
  const recreated = new Set(ctx.recreated?.map(({ machine }) => machineUid(machine)));
  return hosts.size + recreated.size === 0 ? ctx : { ...ctx, ws: ctx.ws.with({ authorize, recreated }) };
}

/** The callback updates the declaration in the group state. */
async function reconcile(
  context: GroupContext,
  request: ApplyOptions & Pick<RoundOptions, 'expected'>,
  runs: readonly KindRun[],
  storeDeclaration: () => void,
): Promise<void> {
  const deadline = performance.now() + request.timeoutMs;
  const { choice, home } = context.ws;
  using own = new CommandLink();
  const link = choice.link ?? own;
  const ws = context.ws.with({ sharedLock: new SharedLock(), prepared: new Map(), link });
  const ctx = { ...context, ws };
  // Hooks run before each bootstrap and may run belt, which requires the lock that the pipeline holds.
  await using pipeline = hasHooks(home) ? undefined : new EarlyBootstraps(ctx);
  const { drainMs, force, expected } = request;
  const options = { action: 'apply', drainMs, force, pipeline, expected } as const;
  // Until the swarm exists, only a lock on this computer is available.
  if (!(await hasSwarm(ctx.ws))) {
    storeDeclaration();
    // Each round searches the machines for managers, and caches those that it finds or creates.
    const isFormed = (): boolean => agentCache(ws.cluster().files).managers.length > 0;
    await withLease(ctx.ws, (leased) =>
      converge({ ...ctx, ws: leased }, options, deadline, isFormed).catch((error: unknown) => {
        warnOfBilledMachines(ctx);
        throw error;
      }),
    );
  }
  const applyLeased = async (leased: Workspace): Promise<void> => {
    await withSwarm(leased, leased.cluster(), async (swarm) => {
      await ctx.groupState.refresh(swarm);
      for (const { beforeGroups, input } of runs) await beforeGroups?.({ ...input, ws: leased }, swarm);
      // An earlier file that changes nothing must not make the current one look outdated.
      if (ctx.outdated === undefined) noteFacts(leased, ctx.facts ?? {});
      await publishFacts(leased, swarm);
      await shareConfig(leased, swarm);
    });
    storeDeclaration();
    await converge({ ...ctx, ws: leased }, options, deadline);

    await readAhead(leased, CLOSING_READS);
    await finishAdmissions(leased);
    await withSwarm(leased, leased.cluster(), async (swarm) => {
      for (const { afterGroups, input } of runs) await afterGroups?.({ ...input, ws: leased }, swarm);
    });
  };
  await withLease(ctx.ws, applyLeased, { onAcquired: (leased) => readAhead(leased, LEASED_READS) });
}

type EditedFile = NonNullable<GroupContext['edited']>;

/** Throws `locked` if the file has changed since its edit was planned. */
function requireUnchanged({ path, before }: EditedFile): void {
  if (readUserText(path) !== before)
    throw new BeltError('locked', `${path} changed after the plan was made. Nothing was applied.`, {
      hint: cmd`belt plan`,
    });
}

function writeEdited(edited: EditedFile): void {
  requireUnchanged(edited);
  writeUserText(edited.path, edited.content);
}

/** The previous machine specification of each group, for a rollback. */
function earlierOf(stored: StoredGroups, groups: StoredGroups['groups']): StoredGroups['groups'] {
  const machineSettingsOf = (entry: GroupEntry | undefined): string =>
    JSON.stringify([...MACHINE_SETTINGS, ...SETUP_KEYS].map((key) => entry?.[key] ?? null));
  const changed = Object.entries(stored.groups).filter(
    ([name, entry]) => groups[name] !== undefined && machineSettingsOf(entry) !== machineSettingsOf(groups[name]),
  );
  return { ...stored.earlier, ...Object.fromEntries(changed) };
}

/** Creates the cluster if necessary, and writes the file's keys into its configuration. */
async function writeConfig(ctx: GroupContext): Promise<void> {
  const { ws } = ctx;
  const name = ws.clusterName;
  const { config } = clusterFiles(ws.home, name);
  const before = configContent(ctx);
  const { content } = declaredConfig(before, ctx.config);
  const write = (): void => {
    if (content !== before) replaceFileSync(config, content);
  };
  if (clusterExists(ws.home, name)) return ws.change(() => Promise.resolve(write()));
  const settle = (): void => {
    write();
    writeCurrent(ws.home, { ...readCurrent(ws.home), cluster: name });
  };
  await newCluster(ws.home, name, ws.command, ws.ports, { settle });
  protectProject(ws);
}
