/** Executes the steps of one round, exactly as they were planned. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { type BeltError, isBeltError, type Outcome } from '../../errors.ts';
import { engineKey } from '../../planning/groups/engines.ts';
import type { Results } from '../../planning/groups/history.ts';
import { outdatedReason } from '../../planning/groups/regions.ts';
import type { Round } from '../../planning/groups/round-planner.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { regionAdvice, suggestedRegion } from './region-advice.ts';
import { outcomeError, messageWithHint } from '../../machines/outcome-error.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import { forget } from '../../state/machine-records.ts';
import { AuthorityInstaller } from '../../swarm/client/install-authority.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { compressNames } from '../../range/compress.ts';
import { fittingTopology } from '../../planning/topology/placement.ts';
import { awaitMachinesUp } from '../../workspace/booting-machines.ts';
import { withHooks } from '../../workspace/hooks.ts';
import type { StateStore } from '../../state/store.ts';
import { machinesNamed } from '../../workspace/machines.ts';
import { syncServicePorts, syncServicePortsWithLock } from '../../workspace/network/network-plan.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { changeNodes, type PreparedChange, type NodeChangeContext } from '../nodes/change-nodes.ts';
import { activate } from '../tasks/drain.ts';
import { type FormRound, formInRound } from '../nodes/form-swarm.ts';
import { joinSwarm } from '../nodes/join-swarm.ts';
import { upgradeNodes } from '../upgrade/upgrade-nodes.ts';
import type { EarlyBootstraps } from './early-bootstraps.ts';
import type { Observation } from './observe.ts';
import { movingAmong } from './protect-data.ts';
import type { GroupContext } from './context.ts';
import { replacementFailure } from './round-balancers.ts';
import { orderForGroup } from './order-machines.ts';
import { isRegionFailure } from '../../provision/outages.ts';
import { isTolerated, skipPlace } from '../../workspace/provider-outage.ts';
import { clearHosts, clearExistingHosts, describeRelease } from '../hosts/uninstall-hosts.ts';
import { releaseKeys } from '../hosts/release-keys.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';
import { failureText } from '../../machines/outcome-error.ts';
import { retireMachines } from '../lifecycle/retire.ts';
import { noteSuccessors, renameSuccessors } from './note-successors.ts';
import type { AdmitRequest } from '../lifecycle/admit.ts';
import type { AdmitWithSetup } from './set-up-machines.ts';

/** Nodes that are labeled in parallel. */
const NODE_CONCURRENCY = 50;
/** How long a provider that lists machines but fails to destroy them counts as unavailable, ms. */
const SKIP_MS = 300_000;
/** Steps that remove nodes or change their roles. */
const NODE_STEPS = ['drain', 'leave', 'forget', 'promote', 'demote', 'lead'] as const;

export interface RoundOptions {
  /** The name of the operation in the journal. */
  readonly action: 'apply' | 'keep';
  /** The drain timeout, ms. */
  readonly drainMs: number;
  /** Accept the loss of unreplicated data, and a temporary loss of quorum. */
  readonly force: boolean;
  /** The steps of a reviewed plan. A round with any other is refused. */
  readonly expected?: readonly Step[] | undefined;
  /** Only replace this dead manager. */
  readonly replaces?: string;
  /** Only add the missing machines of these groups. */
  readonly grows?: readonly string[];
  /** Called with each observation. Returns the nodes that autoscaling removes. */
  readonly autoscale?: (observation: Observation) => Promise<readonly string[]>;
  /** Wait for new machines to boot, because no later run will check them soon. */
  readonly awaitsBoot?: boolean;
  /** Bootstraps new machines in the background. Without it, the step that joins a machine bootstraps it. */
  readonly pipeline?: EarlyBootstraps | undefined;
  /** Runs while the other managers of a new swarm join the first one. */
  readonly besideJoins?: FormRound['besideJoins'];
  /** The managers of a new swarm, if some of them are still joining. */
  readonly joiningManagers?: readonly string[];
  /** Called before a round's steps are stored and run. It throws to cancel the round. */
  readonly beforeRound?: ((ws: Workspace, steps: readonly Step[]) => Promise<void>) | undefined;
  /** Called for each paused group, once the pause is stored in the cluster. */
  readonly onPause?: (group: string, why: string) => Promise<void>;
}

/** The results of a round, collected while it runs. */
export interface RoundResults extends Results {
  readonly rejectedSpecs: Record<string, string>;
  readonly refused: Record<string, string>;
  readonly hadCapacity: string[];
  readonly notCreated: string[];
  readonly joinFailures: Record<string, string>;
}

export function announceSteps(ws: Workspace, steps: readonly Step[]): void {
  for (const { do: act, on, why } of steps.map((step) => describeRelease(ws, step)))
    ws.tell('group_step', `${act} ${compressNames(on)}: ${why}`);
}

/**
 * Rejects if a step fails in a way that a retry cannot fix. Machines that could not be created or joined are recorded
 * in the results instead, even if a later step fails.
 */
export async function runRound(
  ctx: GroupContext,
  observed: ObservedState,
  round: Round,
  options: RoundOptions,
  results: RoundResults,
): Promise<void> {
  const { ws } = ctx;
  const { steps } = round;
  const has = (operation: Step['do']): boolean => steps.some((step) => step.do === operation);
  const { link } = ws.choice;
  link?.reads.end();
  const changesManagers = has('init') || has('upgrade') || NODE_STEPS.some(has);
  const onlyAdds = has('init') || steps.every((step) => step.do === 'promote');
  using _changing = changesManagers ? link?.changingManagers({ onlyAdds }) : undefined;

  if (has('init')) return await form(ws, observed, { steps, besideJoins: options.besideJoins });
  if (has('upgrade')) return await upgradeEngines(ctx, steps, options, results);
  if (NODE_STEPS.some(has)) {
    const failure = await replacementFailure(ctx, observed, steps, options);
    if (failure === null) return await change(ctx, observed, steps, options);
    results.rejectedSpecs[failure.group] = failure.why;
    return;
  }
  const { voters: managers, reachable, leader } = observed;
  const hasJoined = (name: string): boolean => results.joinFailures[name] === undefined;
  const isManager = (name: string): boolean =>
    ctx.desired.groups.some(({ role, names }) => role === 'manager' && names.includes(name));
  const actions: Actions = {
    create: async (step, reportFailure) => {
      // The managers are ordered first. Without them, further machines would only be billed.
      if (managers.length === 0 && results.notCreated.some(isManager)) return void results.notCreated.push(...step.on);
      await create(ctx, observed, round, step, results);
      if (results.notCreated.length > 0)
        reportFailure(Object.values({ ...results.rejectedSpecs, ...results.refused }).join('; '));
    },
    join: (step) => join(ws, leader ?? reachable[0] ?? '', step, options, results),
    setup: async ({ on }, reportFailure) => {
      const admit: AdmitWithSetup = async (names, setUp) => {
        const step = {
          do: 'join',
          on: [...names],
          why: 'join as soon as the setup has finished',
          before: null,
        } as const;
        announceSteps(ws, [step]);
        await join(ws, leader ?? reachable[0] ?? '', step, { ...options, setUp }, results);
      };
      const early = options.pipeline?.setups;
      await (await import('./set-up-machines.ts')).setUpMachines(ctx, observed, on, { results, admit, early });
      reportFailure(
        Object.values({ ...results.rejectedSpecs, ...results.joinFailures })
          .slice(0, 1)
          .join(),
      );
    },
    label: ({ on }) => withSwarm(ws, ws.cluster(), (swarm) => label(ctx, swarm, on.filter(hasJoined))),
    activate: async ({ on }) => void (await activate(ws, on)),
    destroy: ({ on }) =>
      withHooks(ws, { rm: on }, async () => {
        await clearExistingHosts(ws, on);
        await releaseKeys(ws, on, { keepListed: true });
        await ws.change(({ store }) => destroy(ws, store, on));
      }),
  };
  const plan = { steps, actions, managers: { managers, reachable, leader } };
  const run = (swarm: Swarm) => runPlan(ws, { ...plan, journal: { swarm, except: ['join', 'activate'] } });
  await (managers.length === 0 ? runPlan(ws, plan) : withSwarm(ws, ws.cluster(), run));
  const created = steps.filter((step) => step.do === 'create').flatMap(({ on }) => on);
  if (options.awaitsBoot === true) await awaitMachinesUp(ws, created);
}

async function form(ws: Workspace, { members }: ObservedState, round: FormRound): Promise<void> {
  const names = [...new Set(round.steps.flatMap(({ on }) => on))];
  // Use the actual datacenters, because a cloud may choose zones itself.
  const machines = names.map((name) => ({ name, datacenter: members.get(name)?.place ?? '' }));
  const topology = fittingTopology(names.length, machines);
  const run = async (installer?: AuthorityInstaller): Promise<void> =>
    throwFirst(await formInRound(ws, { topology, names }, { ...round, installer }), 'added as managers');

  // An earlier login could race with the bootstrap's own to replace the machine's temporary host key.
  const first = ws.cluster().state.machines[names[0] ?? ''];
  if (first === undefined || ws.choice.prepared?.has(first.id) !== true) return run();

  // The login takes as many round trips as the checks that precede the CA's installation.
  await withSwarmAccess(ws, async (access) => {
    await using installer = new AuthorityInstaller(access, first);
    await run(installer);
  });
}

async function create(
  { ws, desired, offers }: GroupContext,
  observed: ObservedState,
  { places }: Round,
  { on }: Step,
  results: RoundResults,
): Promise<void> {
  const group = desired.groups.find(({ names }) => names.includes(on[0] ?? ''));
  if (group === undefined) throw new Error('assertion failed: a created machine belongs to a group');
  const { members, voters } = observed;
  if (voters.length > 0) await withSwarm(ws, ws.cluster(), (swarm) => renameSuccessors(swarm, group, observed, on));
  await forgetRecords(ws, on);
  const refused = await orderForGroup(ws, offers.get(group.name) ?? [], on, places, group.role);
  const isUpdate = group.names.some((name) => {
    const member = members.get(name);
    return member !== undefined && outdatedReason(group, member) !== null;
  });
  for (const { name, error } of refused) {
    // A permanent cloud error pauses the update, and the old machines stay.
    if (isUpdate && error.code === 'driver' && !error.retryable) results.rejectedSpecs[group.name] = error.message;
    else results.refused[`${group.name} ${places[name]}`] = refusalReason(group.name, error);
    results.notCreated.push(name);
  }
  for (const name of on)
    if (!refused.some((one) => one.name === name)) results.hadCapacity.push(`${group.name} ${places[name]}`);
}

function refusalReason(group: string, error: BeltError): string {
  const region = suggestedRegion(error);
  return messageWithHint(error.message, region === undefined ? error.hint : { text: regionAdvice(group, region) });
}

/** Upgrades engines as `belt swarm upgrade --engine` does. A node that is unhealthy afterwards pauses its group. */
async function upgradeEngines(
  { ws, desired, engineVersion }: GroupContext,
  steps: readonly Step[],
  { drainMs, force }: RoundOptions,
  results: RoundResults,
): Promise<void> {
  const names = steps.filter((step) => step.do === 'upgrade').flatMap(({ on }) => on);
  const group = desired.groups.find((one) => one.names.includes(names[0] ?? ''));
  if (group === undefined) throw new Error('assertion failed: a round upgrades one group');
  const { parallel, healthyForMs } = group.update;
  const noUpgrades = { agent: false, os: false, reboot: false, size: null, image: null };
  const changeOptions = { force, drain: true, parallel: String(parallel), healthyForMs };
  const upgrade = { ...noUpgrades, ...changeOptions, names, engine: engineVersion };
  const key = `${group.name} ${engineKey(engineVersion)}`;
  try {
    const { steps: done } = await upgradeNodes(ws, upgrade, { timeoutMs: drainMs }, steps);
    if (done.length > 0) results.hadCapacity.push(key);
    else results.refused[key] = `that version is already installed on ${compressNames(names)}`;
  } catch (error) {
    if (!isBeltError(error) || ['interrupted', 'locked', 'no_quorum'].includes(error.code)) throw error;
    if (['engine', 'timeout'].includes(error.code)) results.rejectedSpecs[group.name] = error.message;
    // The upgrade is retried later, and healing continues meanwhile.
    else results.refused[key] = error.message;
  }
}

/** Deletes stale records of these names, which would count as existing machines for a while. */
async function forgetRecords(ws: Workspace, names: readonly string[]): Promise<void> {
  const { files, state } = ws.cluster();
  // Otherwise the new machines would count as bootstrapped.
  agentCache(files).forget(names);
  if (!names.some((name) => state.machines[name] !== undefined)) return;
  await ws.change(({ store }) =>
    store.change((draft) => {
      for (const name of names) forget(draft, name);
    }),
  );
}

async function join(
  ws: Workspace,
  by: string,
  { on, why }: Step,
  { joiningManagers, setUp }: RoundOptions & Pick<AdmitRequest, 'setUp'>,
  results: RoundResults,
): Promise<void> {
  const outcomes = await joinSwarm(ws, { by, names: on, role: 'worker', why, round: { joiningManagers, setUp } });
  ws.signal.throwIfAborted();
  for (const outcome of outcomes) if (!outcome.ok) results.joinFailures[outcome.name] = failureText(outcome.error);
}

function throwFirst(outcomes: readonly Outcome<unknown>[], operation: string): void {
  const failure = outcomeError(outcomes, operation);
  if (failure !== null) throw failure;
}

async function label(
  { desired, ws }: GroupContext,
  swarm: Pick<Swarm, 'cluster'>,
  names: readonly string[],
  store?: StateStore,
): Promise<void> {
  const set = async (node: string): Promise<void> => {
    const group = desired.groups.find((one) => one.names.includes(node));
    if (group !== undefined)
      await swarm.cluster('nodes.label', { node, set: { ...group.labels }, unset: [...group.unlabels] });
  };
  const options = { limit: NODE_CONCURRENCY, signal: ws.signal, nameOf: (name: string) => name };
  throwFirst(await runAll(names, set, options), 'labeled');
  await (store === undefined ? syncServicePortsWithLock(ws) : syncServicePorts(ws, store));
}

/** A machine that no longer exists is only removed from the state. */
async function destroy(ws: Workspace, store: StateStore, names: readonly string[]): Promise<void> {
  // Another machine of the same name may have data. It is left to the check for duplicates.
  const named = await machinesNamed(ws, ws.cluster(store), names);
  const machines = named.filter((one) => ws.grants.sourceOf(destroyMachine(one)) !== null);
  const outcomes = await retireMachines(ws, store, machines, 'fail');
  const others = outcomes.filter((outcome) => {
    if (outcome.ok || !isRegionFailure(outcome.error) || !isTolerated(ws, outcome.error)) return true;
    // Otherwise every round would begin with this step, and none would reach the other regions.
    for (const machine of machines) if (machine.name === outcome.name) skipPlace(ws, machine, outcome.error, SKIP_MS);
    return false;
  });
  throwFirst(others, 'destroyed');
}

/** Runs steps that take nodes out or change roles. Rejects with `locked` if the managers changed since the plan. */
async function change(
  ctx: GroupContext,
  observed: ObservedState,
  steps: readonly Step[],
  { action, drainMs, force }: RoundOptions,
): Promise<void> {
  const { ws } = ctx;
  const subject = [...new Set(steps.flatMap(({ on }) => on))];
  const prepare = async (context: NodeChangeContext): Promise<PreparedChange> => {
    const { access, open } = context;
    const { swarm } = access;
    const { store } = open;
    const actions: Actions = {
      label: ({ on }) => label(ctx, swarm, on, store),
      destroy: async ({ on }) => {
        const hosts = on.filter((name) => usesOwnServers(store.state.machines[name]?.driver));
        if (hosts.length > 0) await clearHosts(ws, access, open, hosts);
        await releaseKeys(ws, hosts, { keepListed: true });
        await destroy(ws, store, on);
        swarm.cache.forget(on);
      },
    };
    return {
      action,
      subject,
      keeps: {},
      steps,
      warnings: [],
      question: null,
      actions,
      atStart: () => noteSuccessors(context, ctx.desired.groups, steps),
    };
  };
  const nodes = movingAmong(subject, observed, ctx.desired.groups);
  const groups = ctx.desired.groups.filter(({ names }) => subject.some((name) => names.includes(name)));
  const preferred = [...observed.members.values()]
    .filter((member) =>
      groups.some((group) => group.names.includes(member.name) && outdatedReason(group, member) === null),
    )
    .map(({ name }) => name);
  const moveVolumes = { nodes, preferred, isRequired: !force && !ws.choice.allowDataLoss };
  await changeNodes(ws, prepare, { timeoutMs: drainMs, force, isDataChecked: true, isRound: true, moveVolumes });
}
