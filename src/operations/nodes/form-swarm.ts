/** Forms a swarm with the managers of a topology, chosen by their machines' datacenters. */
import { once } from 'es-toolkit/function';

import { usesOwnServers } from '../../machines/driver-traits.ts';
import { needsOverlayMtu } from '../../planning/network/plan.ts';
import { together } from '../../concurrency/together.ts';
import { BeltError, type Outcome } from '../../errors.ts';
import type { StateStore } from '../../state/store.ts';
import type { Action, Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import type { AuthorityInstaller } from '../../swarm/client/install-authority.ts';
import { formWork } from '../../swarm/nodes/form.ts';
import type { FormPlan } from '../../planning/swarm/form-plan.ts';
import type { Joined } from '../../swarm/nodes/join.ts';
import { unprepared } from '../../swarm/client/operations.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { drainsManagers, hasEngines } from '../../swarm/nodes/scale.ts';
import { formSteps } from '../../planning/swarm/join-steps.ts';
import { hasQuorum, quorumError, type Survey } from '../../planning/swarm/survey.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { describePlacement } from '../../planning/topology/explain.ts';
import type { Topology } from '../../planning/topology/parse.ts';
import { joinHookTargets, withHooks } from '../../workspace/hooks.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { applyRules, type ClusterPlan, planPaths } from '../../workspace/network/network-plan.ts';
import { propose } from '../../workspace/propose.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { planOrSuggest } from './form-suggestions.ts';
import { confirmReset, discardLostSwarm, planReset } from './reset-swarm.ts';
import { drainManagersAction, warnAboutSmallManagers } from '../tasks/drain-managers.ts';
import { warnAfterJoin } from '../engines/engine-warnings.ts';
import { endWithPreview, type Preview } from '../preview.ts';
import { guardFirstManagers } from '../hosts/notice-swarm.ts';
import { confirmEngines } from '../engines/repair-engines.ts';
import { refuseNewSwarm } from '../backup-store/restore-marker.ts';
import { ruleOutSwarm } from '../../workspace/inventory/rule-out-swarm.ts';
import { admitWith, NO_INTENT } from '../lifecycle/admit.ts';
import type { Report } from '../../machines/progress.ts';
import { logInAhead } from '../../workspace/access/log-in-ahead.ts';
import { shareEarly } from '../../workspace/shared-state.ts';
import { syncHostRules } from '../hosts/host-rules.ts';
import { secureFirstManager } from '../hosts/secure-hosts.ts';

export interface FormRequest {
  readonly topology: Topology;
  /** The candidate machines. Those that the topology does not need are left unchanged. */
  readonly names: readonly string[];
  /** Whether to keep tasks off the managers. The default depends on the cluster's size. */
  readonly drain?: boolean | undefined;
  /** Discard the remains of a swarm whose managers were all removed. */
  readonly anew?: boolean | undefined;
}

/** The `init` and `join` that `belt apply` has planned, which run in place of this operation's steps. */
export interface FormRound {
  readonly steps: readonly Step[];
  /** Runs while the other managers join the first one. `joined` settles when they have finished. */
  readonly besideJoins?: ((joined: Promise<unknown>) => Promise<unknown>) | undefined;
  /** A login on the first manager that is already opening. */
  readonly installer?: AuthorityInstaller | undefined;
}

interface Planned extends Preview {
  readonly network: ClusterPlan;
  readonly plan: FormPlan;
  /** The machines that must leave a lost swarm, or null if there is no lost swarm. */
  readonly leaving: readonly string[] | null;
}

/**
 * Forms the swarm, or resumes forming it, and returns an outcome for each manager. Throws `unknown_machine`,
 * `does_not_fit`, `refused`, `no_quorum` (lost swarm) or `config` (no network path).
 */
export async function formSwarm(ws: Workspace, request: FormRequest): Promise<Outcome<Joined>[]> {
  // Only some of many candidates become managers.
  using _logins = logInAhead(ws, request.names.length <= LOGINS_AHEAD_MAX ? request.names : []);
  await ruleOutSwarm(ws, 'form');
  if (request.anew === true)
    await confirmReset(ws, request.names, async () => {
      await refuseNewSwarm(ws);
      return planOrSuggest(ws, request.topology, await requireMachines(ws, ws.cluster(), request.names), EMPTY_SURVEY)
        .managers;
    });

  return await withFormPlan(ws, request, {
    async run({ ws: leased, access, planned: { steps, plan }, open, report, wrapUp }) {
      const { swarm } = access;
      const {
        bootstrap,
        init: start,
        join,
        end,
      } = formWork(access, plan, {
        report,
        admit: admitWith(leased, () => NO_INTENT),
      });
      const init = (): Promise<void> => secureFirstManager(leased, access, plan.first).then(start);
      const leave: Action = ({ on }) => discardLostSwarm(leased, swarm, on);
      const actions = { leave, open, bootstrap, init, join, drain: drainManagersAction(leased, swarm) };
      // The steps up to `init` precede the journal, so they get an entry of the whole command.
      if (steps.some((step) => step.do === 'init'))
        await propose(leased, steps, { summary: 'form the swarm', hasQuorum: false });
      await runPlan(leased, { steps, actions, managers: null, journal: { swarm, except: BEFORE_JOURNAL } });

      const outcomes = await end();
      if (!hasEngines(access, plan.managers)) return outcomes;
      const confirming = confirmEngines(leased, access, outcomes, { report, hasManagers: true });
      const [confirmed] = await together(confirming, wrapUp());
      await syncHostRules(leased, swarm);
      return confirmed;
    },
    joined: () => request.names,
  });
}

/** {@link formSwarm} with the steps of a round of `belt apply`, which waits for Docker's managers at its own end. */
export async function formInRound(ws: Workspace, request: FormRequest, round: FormRound): Promise<Outcome<Joined>[]> {
  const { steps, besideJoins, installer } = round;
  await ruleOutSwarm(ws, 'form');

  return withFormPlan(ws, request, {
    async run({ ws: leased, access, planned: { plan }, open, report }) {
      const { swarm } = access;
      if (steps[0]?.on[0] !== plan.first.name)
        throw new BeltError('locked', `${plan.first.name} became a manager after the plan was made`, {
          hint: { rerun: true },
        });

      const work = formWork(access, plan, { report, admit: admitWith(leased, () => NO_INTENT) }, installer);
      const start = (): Promise<void> => secureFirstManager(leased, access, plan.first).then(work.init);
      // A round has no steps for firewall rules and bootstrapping, so its `init` includes both.
      const init = async (): Promise<void> => {
        if (plan.begun || unprepared(access, plan.managers).length > 0) {
          for (const action of [open, work.bootstrap]) await action();
          if (!plan.begun) await start();
          return;
        }
        // Bootstrapped managers are reachable already, and only their joins need the rules.
        await together(open(), work.bootstrap().then(start));
      };
      const join: Action = async (step, reportFailure) => {
        const joining = work.join(step, reportFailure);
        await together(joining, besideJoins?.(joining));
      };
      const actions = { init, join, drain: drainManagersAction(leased, swarm) };
      await runPlan(leased, { steps, actions, managers: null, journal: { swarm, except: BEFORE_JOURNAL } });
      return work.end();
    },
    // The workers that have joined beside the managers get no check of their own.
    joined: (machines) => (besideJoins === undefined ? request.names : machines),
  });
}

const LOGINS_AHEAD_MAX = 10;

const BEFORE_JOURNAL = ['leave', 'open', 'bootstrap', 'init'] as const;

interface Forming {
  readonly ws: Workspace;
  readonly access: SwarmAccess;
  readonly planned: Planned;
  /** Applies the firewall rules. */
  readonly open: () => Promise<void>;
  readonly report: Report;
  /** Shares the new swarm's records and reports known engine bugs now, instead of afterwards. */
  readonly wrapUp: () => Promise<unknown>;
}

interface FormRunner {
  readonly run: (forming: Forming) => Promise<Outcome<Joined>[]>;
  /** Which of the cluster's machines are checked for problems afterwards. */
  readonly joined: (machines: readonly string[]) => readonly string[];
}

/** Runs the hooks, takes the lease, plans, and calls the runner unless it is a dry run. */
function withFormPlan(origin: Workspace, request: FormRequest, runner: FormRunner): Promise<Outcome<Joined>[]> {
  const form = async (ws: Workspace, access: SwarmAccess, { store }: LockedCluster): Promise<Outcome<Joined>[]> => {
    const { swarm } = access;
    const planned = await planFor(ws, access, store, request);
    const { steps, network, plan, leaving } = planned;
    if (ws.choice.dryRun) endWithPreview(ws, { steps, network });

    // If no machine is left in the old swarm, no step discards it, but its managers are still cached.
    if (leaving?.length === 0) await discardLostSwarm(ws, swarm, leaving);
    if (!plan.begun && hasEngines(access, plan.managers))
      for (const text of networkAdvice(network, plan.managers)) ws.tell('network_kind', text);

    const open = async (): Promise<void> => void (await applyRules(ws, store, network));
    const warn = once(() => warnAfterJoin(ws, swarm, runner.joined(Object.keys(store.state.machines))));
    const wrapUp = (): Promise<unknown> => together(warn(), shareEarly(ws, store));
    const formed = await ws.during('form', 'forming the swarm', plan.managers.length, (report) =>
      runner.run({ ws, access, planned, open, report, wrapUp }),
    );

    await warnAboutSmallManagers(ws, swarm, Object.keys(store.state.machines).length);
    if (hasEngines(access, plan.managers)) await warn();
    return formed;
  };

  const locked = (ws: Workspace): Promise<Outcome<Joined>[]> =>
    withSwarmAccess(ws, (access, open) => form(ws, access, open), ws.choice.dryRun ? [] : request.names);
  const operation = (): Promise<Outcome<Joined>[]> => withLease(origin, locked, { allowWithoutQuorum: true });
  return withHooks(origin, joinHookTargets(origin, request.names), operation, (outcomes) =>
    outcomeError(outcomes, 'added as managers'),
  );
}

/** The survey of machines that have never been in a swarm. */
const EMPTY_SURVEY: Survey = { voters: [], reachable: [], left: [], leader: null, epoch: 0, wrong: [], agreed: false };

async function planFor(
  ws: WorkspaceView,
  access: SwarmAccess,
  store: StateStore,
  request: FormRequest,
): Promise<Planned> {
  await refuseNewSwarm(ws);
  const leaving = await planReset(ws, access.swarm, request.anew ?? false);
  const machines = await requireMachines(ws, ws.cluster(store), request.names);
  const survey = leaving === null ? await access.swarm.survey() : EMPTY_SURVEY;
  // A manager that was off when its swarm was dissolved still considers itself a member. Continuing would result in two
  // swarms.
  if (survey.voters.length > 0 && !hasQuorum(survey)) throw quorumError(survey, access.swarm);
  const plan = planOrSuggest(ws, request.topology, machines, survey);
  await guardFirstManagers(
    ws,
    plan.managers.map(({ name }) => name),
  );
  reportPlacement(ws, plan);
  const { managers, begun } = plan;
  // Count the cluster's other machines as future workers. If it grows later, join drains the managers.
  const workers =
    begun || !hasEngines(access, managers) ? 0 : Object.keys(store.state.machines).length - managers.length;
  const drains = drainsManagers(request.drain, 0, workers);
  return {
    steps: formSteps(plan, survey, { leaving: leaving ?? [], drains }),
    network: await planPaths(ws, store, { managers: managers.map(({ name }) => name) }),
    plan,
    leaving,
  };
}

function reportPlacement(ws: WorkspaceView, plan: FormPlan): void {
  for (const warning of plan.warnings) ws.tell('weak_placement', warning);
  if (plan.left.length > 0)
    ws.tell('not_needed', `Not needed as managers: ${compressNames(plan.left.map(({ name }) => name))}`);
  const placement = [...Map.groupBy(plan.managers, ({ datacenter }) => datacenter)].map(([datacenter, group]) => ({
    datacenter,
    managers: group.length,
  }));
  const places = placement.map(({ datacenter, managers }) => `${managers} in ${datacenter}`).join(', ');
  ws.tell('placement', `${describePlacement(placement)}: ${places}`);
}

/** Returns advice for the kind of network that the engines will use. */
function networkAdvice({ plan: { kind, mtu }, why }: ClusterPlan, managers: readonly Machine[]): string[] {
  const option = `Create your overlay networks with --opt com.docker.network.driver.mtu=${mtu.overlay}, or large packets will be fragmented`;
  if (kind === 'mesh') return [`Engines will connect over a WireGuard mesh: ${why}`, option];
  if (needsOverlayMtu({ kind, mtu })) return [option];
  return managers.some(({ driver }) => usesOwnServers(driver))
    ? [`Engines will connect without encryption (${why}). belt admits only the nodes to Docker's swarm ports.`]
    : [];
}
