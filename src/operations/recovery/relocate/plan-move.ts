/** Reads what the relocation of a surviving swarm depends on. It works without quorum, and changes nothing. */
import { within } from '../../../concurrency/clock.ts';
import { pollUntil } from '../../../concurrency/poll.ts';
import { failureIn, isBeltError } from '../../../errors.ts';
import { hasUnrestoredData, lostMachines } from '../../../planning/machines/deferred.ts';
import { type NodeLiveness, showsLife } from '../../../planning/nodes/liveness.ts';
import { hasLeader, noSurvivorError } from '../../../planning/recovery/rebuild-plan.ts';
import { parseRelocations, type RelocationRule, ruleFor } from '../../../planning/recovery/relocate-regions.ts';
import type { MovingWorkers } from '../../../planning/recovery/steps.ts';
import { withoutPins } from '../../../planning/volumes/pin-label.ts';
import type { PendingReplacement } from '../../../state/deferred-entry.ts';
import { REACH_MAX } from '../../../swarm-agent/protocol/network-calls.ts';
import { agentAddress } from '../../../swarm/client/agent-address.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { livenessIn, readFleet } from '../../../swarm/nodes/read-fleet.ts';
import { readLostManagers, recordedState } from '../../../swarm/records/lost-managers.ts';
import { readFormerGroups, readFormerMachines } from '../former-machines.ts';
import { lastKnownRecords } from '../../../swarm/volumes/data-record.ts';
import { learnDeferred, readDeferred } from '../../../workspace/deferred-work.ts';
import { ANSWER_MS, refreshAndProbe } from '../../../workspace/silence-watch.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { datacenterOfNode, describeRelocation, planRelocation, type RegionMove } from '../relocate-machines.ts';
import { previewRebuild, type RebuildRequest } from '../rebuild/rebuild-swarm.ts';
import { describeAddresses } from '../follow-relocation.ts';
import { copiesOn, describeLostData, describeSetAside } from '../lost-data.ts';
import type { Succession } from '../../../planning/lifecycle/succession.ts';
import { planSuccession } from '../../lifecycle/succession.ts';
import { mayBeRunning } from '../../../planning/lifecycle/fence.ts';

/** The managers take this long to notice that a node has failed. */
const NOTICE = { forMs: 30_000, everyMs: 2_000 } as const;

/** How long a manager may take to try the machines, ms. */
const REACH_MS = 20_000;

/** How long the first plan waits for Docker, ms. A request to its lost leader hangs for 20 s, even after an election. */
const DOCKER_MS = 3_000;

export interface RelocatingRequest extends RebuildRequest {
  readonly relocate?: readonly string[] | undefined;
  /** Refuse to rebuild, as `belt swarm replace` does. */
  readonly requiresQuorum?: boolean;
  /** Sources to add to `allow_from`, separated by commas. */
  readonly allowFrom?: string | undefined;
  /** Continue even if the backups cannot be opened. */
  readonly withoutBackups?: boolean | undefined;
}

export interface ObservedRelocation {
  readonly cluster: string;
  readonly move: SwarmMove;
  readonly rebuild: Awaited<ReturnType<typeof previewRebuild>>;
  /** The fence of the machines that are declared lost. */
  readonly succession: Succession;
}

export interface SwarmMove {
  readonly relocation: RegionMove;
  /** What each moving node had, by name. */
  readonly replacements: ReadonlyMap<string, PendingReplacement>;
  readonly workers: MovingWorkers;
  /** Whether machines are about to be declared lost whose data has a backup. */
  readonly requiresBackups: boolean;
  /** The nodes with data that a backup has. */
  readonly restored: readonly string[];
  readonly notes: readonly string[];
  /** The managers have not noticed every failure yet. The plan under the lease waits for that. */
  readonly isPresumed: boolean;
}

/**
 * Docker has no leader if it alone has lost quorum, or if a rebuild was interrupted. The first plan then relies on the
 * agents. The plan under the lease follows the rebuild and declares machines lost, so it requires Docker's answer.
 */
async function readSignsOfLife(ws: Workspace, swarm: Swarm): Promise<(NodeLiveness & { readonly name: string })[]> {
  const isFinal = ws.choice.leased === true || ws.choice.dryRun === true;
  const signal = isFinal ? ws.signal : within(DOCKER_MS, ws.signal);
  const bounded: Parameters<typeof readFleet>[0] = {
    cluster: (call, params) => swarm.cluster(call, params),
    census: () => swarm.census(),
    engine: (request) => swarm.engine(request, signal),
  };

  try {
    return livenessIn(await readFleet(bounded));
  } catch (error) {
    ws.signal.throwIfAborted();
    const mayLackLeader = signal.aborted || isBeltError(error, 'engine') || isBeltError(error, 'timeout');
    if (!mayLackLeader || ws.choice.leased === true) throw error;
    return (await swarm.cluster('cluster.nodes', {})).nodes.map(({ name, status }) => ({ name, status }));
  }
}

/** Whether the manager fails to connect to each of the machines. */
async function reachesNone(swarm: Swarm, manager: string, names: readonly string[]): Promise<boolean> {
  const agents = names.flatMap((name) => swarm.machine(name) ?? []).map(agentAddress);
  const addresses = [...new Set(swarm.addressesFor(agents.slice(0, REACH_MAX))(manager))];
  if (addresses.length === 0) return false;

  const answer = await swarm.node(manager, 'node.reach', { addresses }, { timeoutMs: REACH_MS }).catch(failureIn);
  return !isBeltError(answer) && answer.unreached.length === addresses.length;
}

interface Running {
  readonly running: string[];
  /** The managers still list some of the other machines as alive. Those must not be declared lost yet. */
  readonly isPresumed: boolean;
}

/**
 * The operator's own connection to a region can fail while the swarm still reaches it, so this waits until the managers
 * have noticed the failure too. With `mayPresume`, it suffices that their leader cannot connect to the machines.
 */
export async function findRunning(
  ws: Workspace,
  swarm: Swarm,
  names: readonly string[],
  { mayPresume = false } = {},
): Promise<Running> {
  const answers = await swarm.healths(names, ANSWER_MS);
  const silent = new Set(answers.flatMap(({ machine, health }) => (health === null ? machine : [])));
  const answering = names.filter((name) => !silent.has(name));
  const survey = silent.size > 0 ? await swarm.survey() : null;
  if (survey === null || !hasLeader(survey)) return { running: answering, isPresumed: false };

  let isPresumed = false;
  const seenByManagers = async (): Promise<string[]> => {
    const nodes = await readSignsOfLife(ws, swarm);
    const alive = nodes.filter((node) => silent.has(node.name) && showsLife(node)).map(({ name }) => name);
    isPresumed = mayPresume && alive.length > 0 && (await reachesNone(swarm, survey.leader ?? '', alive));
    return isPresumed ? [] : alive;
  };
  const seen = await pollUntil(seenByManagers, ({ length }) => length === 0, NOTICE, ws.signal);
  return { running: names.filter((name) => !silent.has(name) || seen.includes(name)), isPresumed };
}

/** The nodes of an interrupted relocation, which the swarm has forgotten or already replaced. */
function unfinishedNodes(ws: Workspace, rules: readonly RelocationRule[]) {
  return lostMachines(readDeferred(ws)).flatMap(({ machine, replacement }) =>
    replacement?.isDone === false && ruleFor(rules, machine.datacenter) ? { ...machine, ...replacement } : [],
  );
}

/** Throws as {@link planSwarmMove} and {@link previewRebuild} do. */
export async function observeRelocation(ws: Workspace, request: RelocatingRequest): Promise<ObservedRelocation> {
  const { fleet } = await refreshAndProbe(ws);
  const move = await planSwarmMove(ws, request);
  const rebuild = await previewRebuild(ws, { ...request, move });

  // The rebuild's preview counts the moving machines as gone, but they may be running with the others.
  const { fence, voters } = rebuild.succession;
  const silent = [...fence.off, ...mayBeRunning(fence)];
  const former = [...move.relocation.lost, ...silent.filter(({ name }) => !move.replacements.has(name))];
  const { machines } = ws.cluster().state;
  const marked = voters.flatMap((name) => (former.some((one) => one.name === name) ? [] : (machines[name] ?? [])));

  // The lists leave out the machines that an interrupted run has declared lost.
  const declared = lostMachines(readDeferred(ws)).flatMap((one) =>
    one.state === 'lost' && hasUnrestoredData(one) ? one.machine : [],
  );
  const lists = declared.length === 0 ? fleet : undefined;
  const sides = { former: [...former, ...declared], voters, marked, restored: move.restored, lists };
  return { cluster: ws.clusterName, move, rebuild, succession: await planSuccession(ws, sides) };
}

/** Throws as {@link planRelocation} does, `refused` if the backups cannot be opened, and `failed` if no manager is reachable. */
export async function planSwarmMove(ws: Workspace, request: RelocatingRequest): Promise<SwarmMove> {
  const { relocate: texts = [] } = request;
  const rules = parseRelocations(texts);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { leader, reachable } = await swarm.census();
    const manager = leader ?? reachable[0];
    if (manager === undefined) throw noSurvivorError();

    const records = leader === null ? lastKnownRecords(swarm) : swarm;
    if (leader !== null) await learnDeferred(ws, swarm);
    const { nodes: members, mesh } = await recordedState(swarm, manager);
    const { lost } = await readLostManagers(swarm);
    const unfinished = unfinishedNodes(ws, rules);
    const all = [...lost, ...members, ...unfinished];
    const places = new Map(members.map((node) => [node.name, datacenterOfNode(node)]));
    const nodes = [...new Map(all.map((node) => [node.name, node])).values()].map((node) => {
      // A replacement may be lost in turn.
      const datacenter = places.get(node.name);
      return datacenter !== undefined && ruleFor(rules, datacenter) ? { ...node, datacenter } : node;
    });

    const { machines } = ws.cluster().state;
    const unrecorded = nodes.filter(
      ({ name }) => machines[name] === undefined && !unfinished.some((one) => one.name === name),
    );
    // No check follows a dry run, and the plan under the lease declares the machines lost.
    const mayPresume = ws.choice.leased !== true && ws.choice.dryRun !== true;
    let isPresumed = false;
    const relocation = await planRelocation(ws, {
      rules: texts,
      nodes,
      machines: await readFormerMachines(
        swarm,
        unrecorded.map(({ name }) => name),
      ),
      sizes: { manager: typeof request.create === 'string' ? request.create : undefined },
      isMesh: mesh !== null,
      hasJoined: ({ name, datacenter }) => places.get(name) === datacenter,
      findRunning: async (names) => {
        const found = await findRunning(ws, swarm, names, { mayPresume });
        isPresumed = found.isPresumed;
        return found.running;
      },
    });
    const moving = new Set(relocation.moves.map(({ name }) => name));
    const declared = new Set(relocation.lost.flatMap((one) => (relocation.superseded.includes(one) ? [] : one.name)));
    const pending = new Map(unfinished.map(({ name, volumes }) => [name, volumes]));
    const copies = (await copiesOn(records, moving)).filter(
      ({ volume, node }) => declared.has(node) || (pending.get(node)?.includes(volume) ?? true),
    );

    const replacements = new Map<string, PendingReplacement>();
    for (const { name, role, labels, availability } of nodes.filter((node) => moving.has(node.name))) {
      const own = copies.filter(({ node }) => node === name).map(({ volume }) => volume);
      const volumes = [...new Set([...(pending.get(name) ?? []), ...own])];
      replacements.set(name, {
        rules: [...texts],
        role,
        labels: withoutPins(labels),
        availability,
        volumes,
        isDone: false,
      });
    }

    const moved = relocation.moves.filter(({ role }) => role === 'worker');
    const former = moved.filter(({ name, datacenter }) => places.get(name) === datacenter).map(({ name }) => name);
    const joining = moved.map(({ name }) => name).filter((name) => former.includes(name) || !places.has(name));

    const requiresBackups =
      request.withoutBackups !== true && copies.some(({ node, isInCatalog }) => declared.has(node) && isInCatalog);
    const notes = describeRelocation(relocation);
    if (ws.choice.leased !== true && moving.size > 0)
      notes.push(
        ...(await describeLostData(ws, copies, { requiresBackups, rules: texts })),
        ...(await describeSetAside(records, declared)),
        ...(await describeAddresses(ws, leader === null ? null : swarm, relocation)),
      );
    // A size that the operator has named has no alternatives.
    const groups = typeof request.create === 'string' ? {} : await readFormerGroups(swarm);
    return {
      relocation: { ...relocation, groups },
      replacements,
      workers: { former, joining },
      requiresBackups,
      restored: copies.flatMap(({ node, savedAt }) => (savedAt === null ? [] : node)),
      notes,
      isPresumed,
    };
  });
}
