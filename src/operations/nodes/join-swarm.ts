/** Joins machines to the swarm in bulk. Machines without an agent are bootstrapped first. */
import { once } from 'es-toolkit/function';

import { BeltError, type Outcome, cmd, NO_SWARM, isBeltError } from '../../errors.ts';
import { together } from '../../concurrency/together.ts';
import type { StateStore } from '../../state/store.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { expandRanges } from '../../range/expand.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { agentAddress } from '../../swarm/client/agent-address.ts';
import { type Joined, joinersToBootstrap } from '../../swarm/nodes/join.ts';
import type { NodeRole } from '../../schemas/shapes.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { drainsManagers, hasEngines } from '../../swarm/nodes/scale.ts';
import { managersOf } from '../../planning/swarm/steps.ts';
import { joinSteps } from '../../planning/swarm/join-steps.ts';
import type { Survey } from '../../planning/swarm/survey.ts';
import { type EarlyRead, readAhead } from '../../workspace/read-ahead.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { joinHookTargets, withHooks } from '../../workspace/hooks.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { applyRules, type ClusterPlan, planPaths } from '../../workspace/network/network-plan.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { corrected } from '../../workspace/hints/command-line.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { drainManagersAction, warnAboutSmallManagers } from '../tasks/drain-managers.ts';
import { warnAfterJoin } from '../engines/engine-warnings.ts';
import type { Preview } from '../preview.ts';
import { guardJoiners } from '../hosts/foreign-joiners.ts';
import { compressNames } from '../../range/compress.ts';
import { readSettledFleet } from '../../swarm/nodes/read-fleet.ts';
import { confirmEngines } from '../engines/repair-engines.ts';
import { refuseLockout, warnOfJoinerConflicts } from '../servers/ongoing-conflicts.ts';
import { endWithPreview } from '../preview.ts';
import { warnOfFullGroups } from './full-groups.ts';
import { isAgentDown, isAgentUnknown } from '../../planning/nodes/liveness.ts';
import { Admission, type AdmitRequest, type NodeIntent, readIntent } from '../lifecycle/admit.ts';
import { afterNodesChanged } from '../lifecycle/nodes-changed.ts';
import { logInAhead } from '../../workspace/access/log-in-ahead.ts';
import { shareEarly } from '../../workspace/shared-state.ts';

export interface JoinSwarmRequest {
  /** The manager to join through. If it is unreachable, the other managers are tried. */
  readonly by: string;
  readonly names: readonly string[];
  readonly role: NodeRole;
  /** Whether to keep tasks off the managers. By default, they are drained above 100 workers. */
  readonly drain?: boolean | undefined;
  /** A failed or removed node whose mesh address the single joining machine takes over. */
  readonly as?: string | undefined;
  /** The reason to record in the journal. Defaults to the role. */
  readonly why?: string | undefined;
  /** Set by a round of `apply`, whose other steps set up and label the machines, and update the balancers. */
  readonly round?: {
    /** Managers that may still be joining. They keep their firewall rules, and their ports are checked too. */
    readonly joiningManagers?: readonly string[] | undefined;
    readonly setUp?: AdmitRequest['setUp'];
  };
}

/** Throws `usage` if the manager argument is a range. Suggests one of its managers, or swapping the arguments. */
export function requireManagerArgument(ws: WorkspaceView, by: string, ranges: readonly string[]): void {
  if (!/[[,]/.test(by)) return;
  const known = agentCacheIn(ws.cluster().files.folder).managers.map(({ name }) => name);
  const names = expandRanges([by]);
  const [last = '', ...others] = ranges.toReversed();
  const manager = names.find((name) => known.includes(name)) ?? (/[[,]/.test(last) ? names[0] : undefined);
  throw manager === undefined
    ? new BeltError('usage', `The first argument must be a manager, but '${by}' is a range`, {
        hint: { commands: [cmd`belt swarm join ${last} ${by} ${others}`], verbatim: true },
      })
    : new BeltError('usage', `Expected one manager, but '${by}' names ${names.length} machines`, {
        slip: { typed: by, meant: manager },
      });
}

/** What the plan reads after the survey. Both then travel with the inventory's reads. */
const LEASED_READS: readonly EarlyRead[] = [(reader) => reader.cluster('cluster.status', {}), readIntent];

interface Planned extends Preview {
  readonly network: ClusterPlan;
  readonly survey: Survey;
  readonly machines: readonly Machine[];
  /** The `host:port` of each manager to join through. */
  readonly managers: readonly string[];
  readonly intent: NodeIntent;
}

/**
 * Joins the machines and returns their outcomes in order. Throws `unknown_machine`, `refused`, `no_swarm`, and `config`
 * for machines that have no path to each other.
 */
export function joinSwarm(ws: Workspace, request: JoinSwarmRequest): Promise<Outcome<Joined>[]> {
  const addsManagers = request.role === 'manager';
  const joinLeased = async (leased: Workspace): Promise<Outcome<Joined>[]> => {
    using _changing = addsManagers ? leased.choice.link?.changingManagers({ onlyAdds: true }) : undefined;
    return await join(leased, request);
  };
  const onAcquired = addsManagers ? undefined : (held: Workspace) => readAhead(held, LEASED_READS);
  const action = async (): Promise<Outcome<Joined>[]> => {
    using _logins = logInAhead(ws, request.names);
    return await withLease(ws, joinLeased, { onAcquired });
  };
  return withHooks(ws, joinHookTargets(ws, request.names), action, (outcomes) => outcomeError(outcomes, 'joined'));
}

function join(ws: Workspace, request: JoinSwarmRequest): Promise<Outcome<Joined>[]> {
  const action = async (access: SwarmAccess, { store }: LockedCluster): Promise<Outcome<Joined>[]> => {
    const { swarm } = access;
    const { role, round } = request;
    const joiningManagers = round?.joiningManagers;
    const planned = await planFor(ws, access, store, request);
    const { steps, survey, network, machines } = planned;
    if (ws.choice.dryRun) endWithPreview(ws, { steps, network });

    const sharesEarly = round === undefined && role === 'worker' && hasEngines(access, machines);
    const share = once(async () => (sharesEarly ? shareEarly(ws, store) : undefined));
    let joined: Outcome<Joined>[] = [];
    await ws.during('join', 'joining nodes', machines.length, async (report) => {
      const { managers, intent } = planned;
      const admitted = { machines, role, managers, joiningManagers, intent, setUp: round?.setUp };
      await using admission = new Admission(ws, access, admitted, report);
      const actions: Actions = {
        open: async () => void (await applyRules(ws, store, network)),
        forget: ({ on: [of = ''] }) => takeOverAddress(swarm, machines[0]?.name ?? '', of),
        drain: drainManagersAction(ws, swarm),
        bootstrap: () => admission.prepare(),
        join: async (_step, reportFailure) => {
          [joined] = await together(admission.join(), admission.isPrepared ? share() : null);
          reportFailure(outcomeError(joined, 'joined')?.message ?? '');
        },
      };
      await runPlan(ws, { steps, actions, managers: managersOf(survey), journal: { swarm, except: ['open'] } });
    });

    const warn = async (): Promise<void> => {
      if (joiningManagers === undefined) await warnAfterJoin(ws, swarm, request.names);
      await warnOfJoinerConflicts(ws, swarm, machines);
    };
    const finish = async (): Promise<void> => {
      if (hasEngines(access, machines)) joined = await confirmJoined(ws, access, joined, role);
      if (round === undefined && !ws.signal.aborted && joined.some(({ ok }) => ok))
        await afterNodesChanged(ws, swarm, store);
    };
    await together(finish(), together(hasEngines(access, machines) ? warn() : null, share()));
    return joined;
  };
  return withSwarmAccess(ws, action, ws.choice.dryRun ? [] : request.names);
}

function confirmJoined(
  ws: Workspace,
  access: SwarmAccess,
  joined: readonly Outcome<Joined>[],
  role: NodeRole,
): Promise<Outcome<Joined>[]> {
  if (role !== 'manager') return confirmEngines(ws, access, joined, { hasManagers: false });
  return ws.during('check', "waiting for Docker's managers", null, (report) =>
    confirmEngines(ws, access, joined, { report, hasManagers: true }),
  );
}

/** Removes the node before it moves its address, so that a machine returning with the old key cannot reach any node. */
async function takeOverAddress(swarm: Swarm, name: string, of: string): Promise<void> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  if (nodes.some((node) => node.name === of)) await swarm.cluster('nodes.remove', { node: of, force: true });
  await swarm.cluster('nodes.inherit', { name, of });
}

async function planFor(
  ws: WorkspaceView,
  access: SwarmAccess,
  store: StateStore,
  request: JoinSwarmRequest,
): Promise<Planned> {
  const { role, as: heirOf, why, round } = request;
  const { swarm } = access;
  const names = request.names.filter((name) => name !== request.by);
  const [by, ...machines] = await requireMachines(ws, ws.cluster(store), [request.by, ...names]).catch(
    (error: unknown) => Promise.reject(suggestFirstManager(error, swarm, request, names)),
  );
  if (by === undefined || request.names.includes(request.by))
    throw new BeltError('usage', `${request.by} cannot join itself`, { hint: cmd`belt swarm join <manager> <range>` });
  const survey = await swarm.census();
  requireManager(ws, survey, by.name, names);
  const guards = hasEngines(access, machines)
    ? [guardJoiners(ws, swarm, machines), refuseLockout(swarm, machines)]
    : [];
  const [stored] = await Promise.all([readIntent(swarm), ...guards]);
  const intent = round === undefined ? stored : { ...stored, groups: null };
  // A machine that takes over an address replaces a node.
  if (intent.groups !== null && heirOf === undefined && hasEngines(access, machines))
    await warnOfFullGroups(ws, swarm, intent.groups, names);
  if (heirOf !== undefined) await requireAddressTakeover(access, names, heirOf);

  const bare = joinersToBootstrap(access, machines).map(({ name }) => name);
  // A bootstrap would restart the agents, or outlast the connections.
  if (bare.length === 0 && !ws.choice.dryRun) swarm.connectAhead(names.slice(0, access.limit));

  const { workers } = await swarm.cluster('cluster.status', {});
  const newWorkers = role === 'manager' || !hasEngines(access, machines) ? 0 : machines.length;
  const before = survey.voters.length + workers.total;
  await warnAboutSmallManagers(ws, swarm, before + machines.length, before);
  const isLarge = drainsManagers(request.drain, workers.total, workers.total + newWorkers);
  const drains = isLarge ? survey.voters.map(({ name }) => name) : [];
  return {
    steps: joinSteps({ names, bare, role, drains, heirOf, why }, survey),
    network: await planPaths(
      ws,
      store,
      role === 'manager' ? { managers: names } : { joining: names, managers: round?.joiningManagers ?? [] },
    ),
    survey,
    machines,
    managers: dialOrder(by, survey),
    intent,
  };
}

/** Suggests all the remaining steps if there is no swarm yet, and the manager is the only machine that is missing. */
function suggestFirstManager(
  error: unknown,
  swarm: Swarm,
  { by, role }: JoinSwarmRequest,
  names: readonly string[],
): unknown {
  const machines = names.map((name) => swarm.machine(name));
  const size = machines.includes(undefined) ? undefined : machines[0]?.size;
  if (!isBeltError(error, 'unknown_machine') || swarm.cache.managers.length > 0 || size === undefined) return error;
  const joiners = [compressNames(names), ...(role === 'manager' ? ['--manager'] : [])];
  const steps = cmd`belt create ${size} ${by} && belt swarm init ${by} && belt swarm join ${by} ${joiners}`;
  return new BeltError(error.code, error.message, {
    hint: { commands: [steps, cmd`belt ls`], verbatim: true },
  });
}

/** Throws if `by` is not a manager: `failed` if there is no swarm, and `refused` otherwise. */
function requireManager(ws: WorkspaceView, { voters }: Survey, by: string, names: readonly string[]): void {
  const typed = ws.choice.typed ?? [];
  if (voters.length === 0)
    throw new BeltError('failed', `${by} is not in a swarm yet, so other machines cannot join it`, {
      reason: NO_SWARM,
      hint: { commands: [cmd`belt swarm init ${by} && belt ${typed}`], verbatim: true },
    });
  if (voters.some(({ name }) => name === by)) return;
  const managers = voters.map(({ name }) => name).sort();
  // The arguments may be swapped, with the manager second.
  const manager = managers.find((name) => names.includes(name));
  const flags = typed.filter((word) => /^--(manager|dry-run)$/.test(word));
  const command =
    manager === undefined
      ? (corrected(typed, by, managers[0] ?? '') ?? cmd`belt swarm nodes`)
      : cmd`belt swarm join ${manager} ${by} ${flags}`;
  throw new BeltError('refused', `${by} is not a manager`, {
    machine: by,
    hint: { commands: [command], verbatim: true },
  });
}

/** Throws if the named machine cannot take over the address of node `of`. */
async function requireAddressTakeover(
  { swarm, signal }: SwarmAccess,
  names: readonly string[],
  of: string,
): Promise<void> {
  const [name, ...others] = names;
  if (name === undefined || others.length > 0)
    throw new BeltError('usage', `--as requires exactly one machine, which takes over the address of ${of}`, {
      hint: cmd`belt swarm join <manager> ${name ?? { placeholder: 'name' }} --as ${of}`,
    });
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const isKnown = !nodes.some((one) => one.name === of && isAgentUnknown(one));
  const node = (isKnown ? nodes : (await readSettledFleet(swarm, signal)).rows).find((one) => one.name === of);
  if (node === undefined || (isAgentDown(node) && node.role === 'worker')) return;

  const cause = { ready: 'is still ready', unknown: 'may still be running', down: 'is still a manager' }[node.status];
  throw new BeltError('refused', `Cannot take over the address of ${of}, because it ${cause}`, {
    machine: of,
    hint: cmd`belt swarm leave ${of}`,
  });
}

/** Returns the managers' addresses. The named manager is first, unless it is unreachable. */
function dialOrder(by: Machine, { voters, reachable }: Survey): string[] {
  const others = voters
    .filter(({ name }) => name !== by.name && reachable.includes(name))
    .map(({ address }) => address);
  return reachable.includes(by.name) ? [agentAddress(by), ...others] : [...others, agentAddress(by)];
}
