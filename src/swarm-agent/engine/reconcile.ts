/**
 * What to do next so that the agents' cluster and Docker's swarm agree. Pure: both views in, ordered actions out;
 * nothing is done here.
 *
 * The two sides are told apart by what they last agreed on. Where belt's record differs from that, belt changed it and
 * Docker follows; where only Docker's differs, docker was used by hand: it is adopted, with a warning where it harms.
 * Docker's spec is no proof that a role changed (swarmkit puts a demotion off silently while it would cost the quorum),
 * so a transition counts as running until the member list shows it, and the next waits for it. A manager's agent is
 * promoted before its engine and its engine demoted before its agent.
 *
 * - Joins. Docker abandons a join after 20 s, so the leader admits engines at the rate at which Docker commits. No
 *   engine joins while the leader cannot list Docker's nodes, because a failed join erases that engine's swarm state.
 * - Identity. The agent signs a challenge with its engine's swarm key, and the leader verifies the certificate. If the
 *   key is unreadable, as under autolock, the leader matches by address, provided that it is unique.
 * - Promotion. The agent is promoted first, then Docker, one node at a time.
 * - Demotion. Docker silently defers a demotion that would lose its quorum. belt therefore checks the quorum first,
 *   waits until Docker lists a worker, and only then demotes the agent. An engine that is killed during its demotion
 *   can remain an unreachable member of Docker's Raft. `swarm status` prints the commands that remove it.
 * - Crashes. An engine that dies before it stores its certificate joins again. Its nameless entry in Docker's list is
 *   removed after a minute. A new leader waits 10 s for the founding engine before it picks another, and never forms a
 *   swarm beside a locked engine, to avoid creating a second swarm.
 * - Former identities. When an engine joins as a new node, its former entry is left behind. No node is promoted while
 *   such an entry is a Raft member, because that member would raise the quorum without having a vote.
 * - Rejoins. While Docker has quorum, an engine leaves and rejoins if its certificate has expired or its ID was removed.
 *   `planning/engines/diagnose.ts` decides that.
 */
import type { Agreed } from '../store/engine-settings.ts';
import { displacedManagers, type ListedNode } from './displacement.ts';
import type { EngineNode } from './engine.ts';
import { placeLabels, withoutPlace } from './place-labels.ts';
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import { isLeftoverMember, mayDemote } from '../../planning/engines/members.ts';
import type { EngineFacts } from '../../schemas/engine-facts.ts';

type Availability = EngineNode['availability'];
type Role = EngineNode['role'];

/** A node as belt's cluster plane records it. */
export interface BeltNode {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  readonly availability: Availability;
  readonly labels: Readonly<Record<string, string>>;
  readonly driver: string | null;
  readonly datacenter: string | null;
  readonly region: string | null;
  readonly size: string | null;
  readonly engine: 'docker' | 'none';
  readonly dockerId: string | null;
  /** Whether its agent answers. */
  readonly ready: boolean;
  /** From its agent's last report. */
  readonly facts?: EngineFacts | null;
}

export type EngineAction =
  /** Change Docker's node. Labels are complete, belt's own among them. */
  | {
      readonly do: 'engine';
      readonly node: string;
      readonly dockerId: string;
      readonly change: {
        readonly role?: Role;
        readonly availability?: Availability;
        readonly labels?: Readonly<Record<string, string>>;
      };
    }
  /** Change belt's record to what an operator made of Docker's node. */
  | {
      readonly do: 'adopt';
      readonly node: string;
      readonly role?: Role;
      readonly availability?: Availability;
      readonly labels?: Readonly<Record<string, string>>;
    }
  /** Both sides agree on this now. */
  | { readonly do: 'agree'; readonly node: string; readonly agreed: Agreed }
  /** Docker's node is gone: the record of it goes too, and the node joins again by itself. */
  | { readonly do: 'forget'; readonly node: string; readonly dockerId: string }
  /** A node that joined anew, or died over its join, leaves a Docker node behind: that one goes. */
  | { readonly do: 'drop'; readonly dockerId: string }
  /** The belt node was removed: its Docker node goes, and then what was agreed. */
  | { readonly do: 'remove'; readonly node: string; readonly dockerId: string };

export interface Decision {
  readonly actions: readonly EngineAction[];
  readonly warnings: readonly AgentProblem[];
}

export interface View {
  readonly nodes: readonly BeltNode[];
  readonly docker: readonly EngineNode[];
  /** By belt node id, also of nodes that were removed since. */
  readonly agreed: ReadonlyMap<string, Agreed>;
  /** Docker's ids of nodes for which no agent comes any more: {@link nameless} for long, or told to leave as these. */
  readonly abandoned: ReadonlySet<string>;
  /**
   * Belt nodes that are being demoted: Docker's side changes first, and until belt's record follows nothing is read
   * into the difference.
   */
  readonly steppingDown: ReadonlySet<string>;
  /** Docker's ids of the managers of a swarm made by hand, as they were when it was found. */
  readonly byHand: ReadonlySet<string>;
}

/**
 * A node whose engine got its certificate and never came with it: for a moment each that joins, for ever one that died
 * before the certificate was on its disk (it joins again as another node).
 */
export function nameless(node: EngineNode): boolean {
  return node.hostname === '' && node.state === 'unknown' && node.reachability === null;
}

function sameLabels(a: Readonly<Record<string, string>>, b: Readonly<Record<string, string>>): boolean {
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key]);
}

/**
 * Docker's node carries out a role change that its spec already names. A promotion needs the node itself: one that is
 * down is not waited for.
 */
function inTransition(node: EngineNode): boolean {
  return node.role === 'manager' ? node.reachability === null && node.state === 'ready' : node.reachability !== null;
}

/**
 * Whether a node does the work of the role that its spec names. A new manager is in the member list before the leader
 * has reached it (swarmkit, manager/state/raft/transport/peer.go), and counts against the quorum meanwhile.
 */
function playsItsRole(node: EngineNode): boolean {
  return !inTransition(node) && !(node.reachability === 'unreachable' && node.state === 'ready');
}

/** Counts the managers whose engines have joined the swarm, but not yet Docker's Raft. */
export function pendingPromotions(nodes: readonly BeltNode[], docker: readonly EngineNode[]): number {
  const managers = new Set(nodes.filter(({ role }) => role === 'manager').map(({ dockerId }) => dockerId));
  return docker.filter(({ id, reachability }) => managers.has(id) && reachability === null).length;
}

interface Draft {
  readonly actions: EngineAction[];
  /** At most one of these is carried out at a time: promotions first, the leader's demotion last. */
  readonly roles: { readonly order: number; readonly action: EngineAction }[];
  readonly warnings: AgentProblem[];
  /** A former identity is still a member of Docker's Raft group. */
  hasFormerMember: boolean;
}

const PROMOTION = 0;

function decideRole(
  node: BeltNode,
  engine: EngineNode,
  before: Agreed | undefined,
  view: View,
  draft: Draft,
): Role | undefined {
  if (node.role === engine.role || view.steppingDown.has(node.id)) return undefined;
  // A worker of belt that is a manager in a swarm made by hand was made one on purpose; a manager of belt that just
  // joined is not one yet.
  const users = before === undefined ? engine.role === 'manager' : before.role === node.role;
  if (users) {
    if (engine.role === 'manager' && !(before === undefined && view.byHand.has(engine.id))) {
      // A manager's agent holds the keys of the cluster: Docker's word takes a role away and gives none.
      draft.warnings.push(
        agentProblem(
          'promoted',
          `${node.name} was promoted with docker, but its agent is still a worker. To promote the agent, run: belt swarm promote ${node.name}`,
          node.name,
        ),
      );
      return undefined;
    }
    if (engine.role === 'worker')
      draft.warnings.push(
        agentProblem('demoted', `${node.name} was demoted with docker, so belt is demoting its agent too`, node.name),
      );
    return engine.role;
  }
  const change = (order: number): void => {
    draft.roles.push({
      order,
      action: { do: 'engine', node: node.id, dockerId: engine.id, change: { role: node.role } },
    });
  };
  if (node.role === 'manager') {
    if (node.ready && engine.state === 'ready') change(PROMOTION);
  } else if (mayDemote(engine, view.docker)) {
    change(engine.reachability === 'leader' ? 2 : 1);
  } else {
    draft.warnings.push(
      agentProblem(
        'still-manager',
        `${node.name} remains a Swarm manager for now, because too few of the other managers are reachable`,
        node.name,
      ),
    );
  }
  return undefined;
}

/** Which side's value holds, for what has no safety rule of its own. `undefined`: they agree. */
function whose<T>(
  belt: T,
  docker: T,
  before: T | undefined,
  same: (a: T, b: T) => boolean,
): 'belt' | 'docker' | undefined {
  if (same(belt, docker)) return undefined;
  return before !== undefined && same(before, belt) ? 'docker' : 'belt';
}

function decideNode(node: BeltNode, engine: EngineNode, view: View, draft: Draft): void {
  const before = view.agreed.get(node.id);
  const known = before?.dockerId === engine.id ? before : undefined;
  const place = placeLabels(node);
  const theirs = withoutPlace(engine.labels);
  // At first sight neither side's labels are the older ones: both are kept, belt's value where both have one.
  const merged = known === undefined ? { ...theirs, ...node.labels } : theirs;
  const labels =
    known === undefined && !sameLabels(merged, node.labels)
      ? 'docker'
      : whose(node.labels, theirs, known?.labels, sameLabels);
  const availability = whose(node.availability, engine.availability, known?.availability, (a, b) => a === b);
  // One change, which Docker makes as a whole: no task lands on a node before its labels say where it is.
  const wanted = { ...(labels === 'docker' ? merged : node.labels), ...place };
  const change = {
    ...(sameLabels(engine.labels, wanted) ? {} : { labels: wanted }),
    ...(availability === 'belt' ? { availability: node.availability } : {}),
  };
  if (Object.keys(change).length > 0) draft.actions.push({ do: 'engine', node: node.id, dockerId: engine.id, change });
  if (node.role === 'worker' && isLeftoverMember(engine, view.docker))
    draft.warnings.push(
      agentProblem(
        'former-manager',
        `Docker still counts worker ${node.name} as an unreachable manager. Stop Docker there with systemctl stop docker.socket docker, and only then run: belt docker node promote ${engine.id} && belt docker node demote ${engine.id} && belt bootstrap ${node.name}`,
        node.name,
      ),
    );
  const role = decideRole(node, engine, known, view, draft);
  if (labels === 'docker' || availability === 'docker' || role !== undefined) {
    draft.actions.push({
      do: 'adopt',
      node: node.id,
      ...(role === undefined ? {} : { role }),
      ...(availability === 'docker' ? { availability: engine.availability } : {}),
      ...(labels === 'docker' ? { labels: merged } : {}),
    });
  }
  const now: Agreed = {
    dockerId: engine.id,
    role: node.role === engine.role && playsItsRole(engine) ? node.role : (known?.role ?? engine.role),
    // As both are after these actions: what is changed back before the next look is not Docker's own wish.
    availability: availability === 'docker' ? engine.availability : node.availability,
    labels: labels === 'docker' ? merged : node.labels,
  };
  if (known === undefined ? agreesAtAll(node, engine) : !sameAgreed(known, now))
    draft.actions.push({ do: 'agree', node: node.id, agreed: now });
}

/**
 * The first agreement is written when nothing is left to do: until then belt's record holds (a node joins drained, belt
 * activates it).
 */
function agreesAtAll(node: BeltNode, engine: EngineNode): boolean {
  return (
    node.role === engine.role &&
    playsItsRole(engine) &&
    node.availability === engine.availability &&
    sameLabels(engine.labels, { ...node.labels, ...placeLabels(node) })
  );
}

function sameAgreed(a: Agreed, b: Agreed): boolean {
  return (
    a.dockerId === b.dockerId &&
    a.role === b.role &&
    a.availability === b.availability &&
    sameLabels(a.labels, b.labels)
  );
}

/**
 * Docker nodes of belt nodes that were removed: a manager is demoted first, and removed when the list shows it as a
 * worker.
 */
function decideRemoved(nodeId: string, agreed: Agreed, view: View, draft: Draft): void {
  const engine = view.docker.find((candidate) => candidate.id === agreed.dockerId);
  if (engine === undefined || engine.reachability === null)
    draft.actions.push({ do: 'remove', node: nodeId, dockerId: agreed.dockerId });
  else demoteGone(nodeId, engine, view, draft);
}

function demoteGone(node: string, engine: EngineNode, view: View, draft: Draft): void {
  if (engine.role !== 'manager') return;
  const action: EngineAction = { do: 'engine', node, dockerId: engine.id, change: { role: 'worker' } };
  if (mayDemote(engine, view.docker)) draft.roles.push({ order: engine.reachability === 'leader' ? 2 : 1, action });
  else
    draft.warnings.push(
      agentProblem(
        'still-manager',
        `${engine.hostname} was removed but remains a Swarm manager for now, because too few of the other managers are reachable`,
        engine.hostname,
      ),
    );
}

/** A former identity is demoted at once, and removed when Docker lists it as down. */
function dropGone(node: string, engine: EngineNode, view: View, draft: Draft): void {
  if (engine.reachability !== null) {
    draft.hasFormerMember = true;
    demoteGone(node, engine, view, draft);
  } else if (engine.state !== 'ready') draft.actions.push({ do: 'drop', dockerId: engine.id });
}

function unmanagedAdvice({ state }: EngineNode): string {
  if (state === 'ready') return '. To add it, see belt swarm adopt --help';
  return `, and its state is ${state}${state === 'down' ? '. To remove it, run: belt doctor --fix' : ''}`;
}

/**
 * The next actions, in order, and what an operator should know. Asked again after they are done; empty: both sides
 * agree.
 */
export function decide(view: View): Decision {
  const draft: Draft = { actions: [], roles: [], warnings: [], hasFormerMember: false };
  const byId = new Map(view.docker.map((node) => [node.id, node]));
  const claimed = new Set<string>();
  const listed: ListedNode[] = [];
  for (const node of view.nodes) {
    if (node.dockerId === null) continue;
    claimed.add(node.dockerId);
    const former = byId.get(view.agreed.get(node.id)?.dockerId ?? '');
    if (former !== undefined && former.id !== node.dockerId) {
      claimed.add(former.id);
      dropGone(node.id, former, view, draft);
    }
    const engine = byId.get(node.dockerId);
    if (engine !== undefined) {
      decideNode(node, engine, view, draft);
      if (node.ready) listed.push({ name: node.name, role: node.role, engine, facts: node.facts ?? null });
    } else {
      draft.actions.push({ do: 'forget', node: node.id, dockerId: node.dockerId });
      if (view.agreed.has(node.id))
        draft.warnings.push(
          agentProblem(
            'rejoining',
            `${node.name} was removed from the swarm with docker and will rejoin. To remove it permanently, run: belt swarm leave ${node.name}`,
            node.name,
          ),
        );
    }
  }
  const present = new Set(view.nodes.map((node) => node.id));
  for (const [nodeId, agreed] of view.agreed) {
    if (present.has(nodeId) || claimed.has(agreed.dockerId)) continue;
    claimed.add(agreed.dockerId);
    decideRemoved(nodeId, agreed, view, draft);
  }
  for (const engine of view.docker) {
    if (claimed.has(engine.id)) continue;
    if (view.abandoned.has(engine.id)) dropGone('', engine, view, draft);
    else if (!nameless(engine))
      draft.warnings.push(
        agentProblem(
          'unmanaged',
          `${engine.hostname} (${engine.id}) is in the swarm but is not managed by belt${unmanagedAdvice(engine)}`,
          engine.id,
        ),
      );
  }
  const moving = view.docker.find((node) => inTransition(node) && !isLeftoverMember(node, view.docker));
  if (moving === undefined) {
    const due = draft.roles.filter(({ order }) => order !== PROMOTION || !draft.hasFormerMember);
    const [first] = due.sort((a, b) => a.order - b.order);
    if (first !== undefined) draft.actions.push(first.action);
  }
  return { actions: draft.actions, warnings: [...draft.warnings, ...displacedManagers(listed)] };
}
