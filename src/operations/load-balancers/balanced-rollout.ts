/** Replaces the tasks of a host-port service node by node, each while its node is out of the load balancer. */
import { pausePoll } from '../../concurrency/poll.ts';
import { rewriteNode } from '../../swarm/nodes/docker-write.ts';
import { BeltError, failureIn } from '../../errors.ts';
import { hasEnded, INTERRUPTIONS_MAX, wasInterrupted } from '../../planning/docker/health.ts';
import { notServing } from '../../planning/load-balancers/maintenance.ts';
import { memberPorts, settingsOf } from '../../planning/load-balancers/model.ts';
import { groupNames } from '../../planning/load-balancers/plan.ts';
import { type LiveService, type LiveSpec, shortName, taskTemplateOf } from '../../planning/stacks/live.ts';
import {
  hostPortsOf,
  type NodeProgress,
  rolloutProgress,
  whyNotHeld,
  withOwnUpdateConfig,
} from '../../planning/stacks/rollout.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import { satisfiesConstraint } from '../../planning/tasks/place.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { diagnose } from '../../swarm/stacks/diagnose.ts';
import { observeStack, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { BalancerSet, describeBalancer, type FoundBalancer } from './balancer-set.ts';
import { readStored } from './declared.ts';
import { tryUndo } from '../volumes/volume-access.ts';
import type { RolloutLimits, RolloutPlan, Rollouts } from '../declaration/release-kind.ts';
import { whyNoDelegate, delegateRollout } from '../controller/delegate.ts';
import { readLostNodes } from '../../swarm/nodes/read-liveness.ts';

const POLL_MS = 250;
/** How long Docker may take to create the new tasks, and to act on an update of a node. */
const REACTION_MS = 3_000;
/** The limit for each wait for a balancer's health check. */
const MEMBER_MS = 300_000;
const FAILURES_MAX = 2;

/** The declared balancers that connect to a host port of the service. */
function balancersOf({ stored }: BalancerSet, spec: LiveSpec): string[] {
  return Object.entries(stored.declared).flatMap(([name, { entry }]) =>
    memberPorts(settingsOf(entry)).some((port) => hostPortsOf(spec).includes(port)) ? name : [],
  );
}

/** How each of the `updates` that is behind a balancer gets its new tasks, by short name. */
async function planRollouts(
  ws: Workspace,
  swarm: Swarm,
  updates: readonly (readonly [live: LiveService, wanted: LiveSpec])[],
  { tasks }: StackObservation,
): Promise<Map<string, RolloutPlan>> {
  const plans = new Map<string, RolloutPlan>();
  if (updates.every(([{ Spec }]) => hostPortsOf(Spec).length === 0)) return plans;
  const set = new BalancerSet({ ws, swarm }, await readStored(swarm));
  const balanced = updates.filter(([{ Spec }]) => balancersOf(set, Spec).length > 0);
  if (balanced.length === 0) return plans;
  const isToken = ws.choice.grant !== undefined;
  const undelegated = isToken ? await whyNoDelegate(swarm) : null;
  if (undelegated !== null)
    ws.tell(
      'load_balancer_problem',
      `Nodes stay in the load balancer while their tasks are replaced, because ${undelegated}`,
    );
  const [found, { names }, nodes] = await Promise.all([
    isToken ? [] : set.list().catch(failureIn),
    readNodeNames(swarm),
    readDockerNodes(swarm),
  ]);
  for (const [{ ID, Spec }, wanted] of balanced) {
    const own = balancersOf(set, Spec);
    const members = Object.entries(set.stored.declared).flatMap(([name, one]) =>
      own.includes(name) ? groupNames(one) : [],
    );
    const hosts = nodes.filter(
      ({ id }) =>
        members.includes(names.get(id) ?? '') &&
        tasks.some((task) => task.ServiceID === ID && task.NodeID === id && !hasEnded(task)),
    );
    if (hosts.length === 0) continue;
    const obstacle = Array.isArray(found)
      ? (undelegated ?? whyNotHeld(Spec, wanted))
      : `belt cannot reach it (${found.message})`;
    const isAlone = Array.isArray(found) && found.some((one) => own.includes(one.name) && serving(one).length === 1);
    const isEvicted = hosts.some((node) =>
      wanted.TaskTemplate.Placement?.Constraints?.some((one) => !satisfiesConstraint(node, one)),
    );
    const why =
      obstacle ?? (isAlone ? 'it has only one healthy member' : isEvicted ? 'the service leaves some members' : null);
    plans.set(shortName(Spec), {
      isHeld: obstacle === null,
      note:
        why === null
          ? `each node leaves load balancer ${own.join(', ')} in turn`
          : `interrupts requests through load balancer ${own.join(', ')}, because ${why}`,
    });
  }
  return plans;
}

const serving = ({ members }: FoundBalancer): string[] =>
  [...members.keys()].filter((id) => notServing(members, [id]).length === 0);

/**
 * Finishes the update of a service that is held back (planning/stacks/rollout.ts). Throws `failed` with the cause, and
 * then leaves the remaining nodes on their old tasks. Call {@link restoreMembers} once such a failure is handled.
 */
export function rollOut(ws: Workspace, swarm: Swarm, id: string, limits: RolloutLimits): Promise<void> {
  if (ws.choice.grant !== undefined) return delegateRollout(ws, swarm, id, limits);
  return ws.during(
    'change',
    limits.afterNode === undefined ? 'replacing tasks behind the load balancer' : 'replacing tasks node by node',
    null,
    async (report) => {
      const set = new BalancerSet({ ws, swarm }, await readStored(swarm));
      const rollout = new Rollout(ws, swarm, set, id, limits, (note) => report({ note }));
      await rollout.run();
      await updateService(swarm, id, withOwnUpdateConfig);
    },
  );
}

/** Puts back every node that belongs in a balancer. It also works after Ctrl-C, and only warns on failure. */
export async function restoreMembers(ws: Workspace): Promise<void> {
  // The controller has done this for a deploy token.
  if (ws.choice.grant !== undefined) return;
  const isRestored = await tryUndo(ws, async (swarm, signal) => {
    const late = ws.with({}, { signal });
    const set = new BalancerSet({ ws: late, swarm }, await readStored(swarm));
    for (const balancer of await set.list()) await set.addMissing(balancer, await set.nodes());
  });
  if (!isRestored)
    ws.tell('load_balancer_problem', 'Failed to check that every node is back in its load balancer. Run: belt apply');
}

export const BALANCED_ROLLOUTS: Rollouts = { plan: planRollouts, run: rollOut, repair: restoreMembers };

class Rollout {
  readonly #ws: Workspace;
  readonly #swarm: Swarm;
  readonly #set: BalancerSet;
  readonly #id: string;
  readonly #limits: RolloutLimits;
  readonly #progress: (note: string) => void;

  constructor(
    ws: Workspace,
    swarm: Swarm,
    set: BalancerSet,
    id: string,
    limits: RolloutLimits,
    progress: (note: string) => void,
  ) {
    [this.#ws, this.#swarm, this.#set, this.#id, this.#limits, this.#progress] = [ws, swarm, set, id, limits, progress];
  }

  async run(): Promise<void> {
    const { nodes: rows } = await this.#swarm.cluster('cluster.nodes', {});
    const names = new Map(rows.map(({ dockerId, name }) => [dockerId, name]));
    const lost = await readLostNodes(this.#swarm, rows);
    const settledBy = performance.now() + REACTION_MS;
    let { spec, nodes } = await this.#observe();
    while (performance.now() < settledBy && [...nodes.values()].some((one) => one !== 'held')) {
      await pausePoll(POLL_MS, this.#ws.signal);
      ({ spec, nodes } = await this.#observe());
    }
    const all = (await this.#withBalancers(() => this.#set.list())) ?? [];
    const balancers = all.filter(({ name }) => balancersOf(this.#set, spec).includes(name));
    const isServing = (node: string): boolean =>
      balancers.some((one) => serving(one).includes(this.#set.idsOf([names.get(node) ?? ''])[0] ?? ''));
    // Nodes that take no traffic go first. That includes one that an interrupted run has left out.
    const order = [...nodes.keys()]
      .filter((node) => !lost.has(node))
      .toSorted((a, b) => Number(isServing(a)) - Number(isServing(b)));
    for (const node of order) {
      const name = names.get(node) ?? node;
      const isDue = ((await this.#observe()).nodes.get(node) ?? 'done') !== 'done';
      if (!isDue && isServing(node)) continue;
      if (isDue) for (const balancer of balancers) await this.#withBalancers(() => this.#withdraw(balancer, name));
      if (isDue) await this.#replace(node, name);
      await this.#limits.afterNode?.(name);
      for (const balancer of balancers) await this.#withBalancers(() => this.#restore(balancer, name));
    }
  }

  async #observe(): Promise<StackObservation & { readonly spec: LiveSpec; readonly nodes: Map<string, NodeProgress> }> {
    const seen = await observeStack(this.#swarm, { id: this.#id }, new Set());
    const spec = seen.services[0]?.Spec;
    if (spec === undefined) throw new BeltError('failed', 'The service was removed during its update');
    return { ...seen, spec, nodes: rolloutProgress(spec, seen.tasks) };
  }

  async #withBalancers<T>(act: () => Promise<T>): Promise<T | null> {
    try {
      return await this.#limits.deadline.excluding(act);
    } catch (error) {
      if (!this.#limits.isUndo) throw error;
      this.#ws.tell('load_balancer_problem', failureIn(error).message);
      return null;
    }
  }

  get #waits() {
    const { deadline, by } = this.#limits;
    return { timeoutMs: deadline.allowance(MEMBER_MS, deadline[by]), force: false, progress: this.#progress };
  }

  async #withdraw(stale: FoundBalancer, name: string): Promise<void> {
    const [balancer, ids] = [await this.#set.refresh(stale), this.#set.idsOf([name])];
    const hasOther = [...balancer.members].some(([id, health]) => !ids.includes(id) && health !== 'unhealthy');
    if (hasOther) await this.#set.removeMembers(balancer, ids, this.#waits);
    else if (serving(balancer).length > 0)
      this.#ws.tell(
        'load_balancer_problem',
        `${name} is the last healthy member of ${describeBalancer(balancer)}, so it stays in while its task is replaced`,
      );
  }

  /** `before` is the balancer at the start. A member that was unhealthy then may stay so, unless this is a rollback. */
  async #restore(before: FoundBalancer, name: string): Promise<void> {
    const ids = this.#set.idsOf([name]);
    // A member that was serving returns, also if its agent is down.
    const wasServing = serving(before).includes(ids[0] ?? '');
    const nodes = (await this.#set.nodes()).map((node) =>
      node.name === name && wasServing ? { ...node, isReady: true } : node,
    );
    await this.#set.addMissing(await this.#set.refresh(before), nodes, [name]);
    if (serving(before).length > 0 && (this.#limits.isUndo || before.members.get(ids[0] ?? '') !== 'unhealthy'))
      await this.#set.awaitHealthy(await this.#set.refresh(before), ids, this.#waits, () => this.#checkFailures(name));
  }

  /** The tasks that had ended before the current node's turn. */
  #ended: ReadonlySet<string> | null = null;

  /** Throws `failed` if the new tasks keep ending. */
  async #checkFailures(name: string, observed?: StackObservation & { readonly spec: LiveSpec }): Promise<void> {
    const { spec, tasks } = observed ?? (await this.#observe());
    this.#ended ??= new Set(tasks.filter(hasEnded).map(({ ID }) => ID));
    const ended = tasks.filter(
      ({ ID, Spec, Status }) =>
        /^(failed|rejected|complete)$/.test(Status.State) &&
        !this.#ended?.has(ID) &&
        taskTemplateOf(Spec) === taskTemplateOf(spec.TaskTemplate),
    );
    const condition = spec.TaskTemplate.RestartPolicy?.Condition ?? 'any';
    const interrupted = Map.groupBy(condition === 'none' ? [] : ended.filter(wasInterrupted), ({ NodeID }) => NodeID);
    const excused = [...interrupted.values()].flatMap((own) => own.slice(0, INTERRUPTIONS_MAX));
    const failures = ended.filter((one) => !excused.includes(one));

    const [task] = failures;
    const isRestarted = condition === 'any';
    if (task === undefined || (failures.length < FAILURES_MAX && isRestarted)) return;
    const node = (await readNodeNames(this.#swarm)).names.get(task.NodeID) ?? name;
    const problem = { service: shortName(spec), reason: 'failed to update', task };
    const lines = await diagnose(this.#swarm, problem, { node, constraints: [], signal: this.#ws.signal });
    throw new BeltError('failed', lines.join('\n    '));
  }

  async #replace(node: string, name: string): Promise<void> {
    const { deadline, by } = this.#limits;
    this.#progress(`replacing the task on ${name}`);
    for (let touchedAt = -Infinity, seenAt = performance.now(); performance.now() < deadline[by];) {
      const observed = await this.#observe();
      await this.#checkFailures(name, observed);
      const progress = observed.nodes.get(node);
      if (progress !== undefined) seenAt = performance.now();
      // A node without a task has gone down, or has been drained.
      if (progress === 'done' || performance.now() > seenAt + REACTION_MS) return;
      if ((progress === 'held' || progress === 'outdated') && performance.now() > touchedAt + REACTION_MS) {
        await rewriteNode(this.#swarm, node, this.#ws.signal);
        touchedAt = performance.now();
      }
      await pausePoll(POLL_MS, this.#ws.signal);
    }
    throw new BeltError('failed', `Timed out waiting for the new task on ${name}`, { machine: name });
  }
}
