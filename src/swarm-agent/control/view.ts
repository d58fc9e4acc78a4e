/** What the cluster looks like, made from the replicated state, Raft's own figures and the leader's sessions. Pure. */
import type { MemberDisk } from '../member/ports.ts';
import { privateEndpointOf } from '../protocol/endpoint.ts';
import { backupStatus } from '../store/backup-schedule.ts';
import { agreedOn, LEFT_BEHIND } from '../store/engine-settings.ts';
import type { RaftStatus } from '../raft/types.ts';
import type { NodeRecord } from '../store/records.ts';
import { meshOf, subnetInUse } from '../store/mesh.ts';
import { revokedAfter } from '../store/revocations.ts';
import type { ReplicatedState } from '../store/state.ts';
import type { CommonMembership } from '../protocol/membership-digest.ts';
import type { MeshPhase } from '../../schemas/mesh-phase.ts';
import type { ManagerAddress, ManagerRow, Membership, NodeRow, SwarmStatus } from '../../schemas/shapes.ts';
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';

/** What one manager sees. Only the leader hears the others: elsewhere `alive` knows of itself alone. */
export interface Sight {
  readonly self: string;
  readonly state: ReplicatedState;
  readonly raft: RaftStatus;
  readonly epoch: number;
  readonly disk: MemberDisk;
  /** A node's sign of life by its session; `unknown` where none could be seen. */
  readonly alive: (id: string) => 'ready' | 'down' | 'unknown';
  /** How long a node has given no sign of life by its session, ms; null where none could be seen. */
  readonly silentMs: (id: string) => number | null;
}

/**
 * A follower that was not heard for so long is unreachable, ms at least; two election timeouts where those are longer.
 */
const CONTACT_MS_MIN = 2000;

/** All nodes, managers first, then by name as people count. */
export function nodeRows(sight: Sight): NodeRow[] {
  const rows = [...sight.state.tables.nodes.values()].map((node) => nodeRow(sight, node));
  const compare = asPeopleCount();
  return rows.sort((a, b) => (a.role === b.role ? compare(a.name, b.name) : a.role === 'manager' ? -1 : 1));
}

/** One for a whole list: `localeCompare` makes its own for each pair, 300 ms for 5,000 names in place of 9. */
const asPeopleCount = (): Intl.Collator['compare'] => new Intl.Collator('en', { numeric: true }).compare;

/** What is told of one node. */
export function nodeRow(sight: Sight, node: NodeRecord): NodeRow {
  const member = sight.raft.membership.members.find(({ id }) => id === node.id);
  const contact = managerContact(sight, node.id);
  return {
    name: node.name,
    id: node.id,
    dockerId: node.dockerId,
    role: node.role,
    status: statusOf(sight, node, contact),
    availability: node.availability,
    managerStatus: node.role === 'manager' ? (contact ?? (sight.raft.role === 'leader' ? 'unreachable' : null)) : null,
    datacenter: node.datacenter ?? '',
    labels: { ...node.labels },
    engine: node.engine,
    agentVersion: node.agentVersion,
    address: node.address,
    joinedAt: new Date(node.joinedAt).toISOString(),
    becoming:
      (node.role === 'manager' ? member?.voter !== true : member !== undefined) || engineLags(sight.state, node)
        ? node.role
        : null,
    silentMs: silenceOf(sight, node.id, contact),
    nodeAddress: sight.state.tables.meshAddressOf.get(node.id) ?? null,
  };
}

/** Whether the node lives: a manager by Raft, or by its session where Raft does not hear it. */
function statusOf(sight: Sight, { id, role }: NodeRecord, contact: ManagerRow['status'] | null): NodeRow['status'] {
  if (contact === 'leader' || contact === 'reachable') return 'ready';
  const session = sight.alive(id);
  if (role === 'worker' || contact === null || session === 'ready') return session;
  // A leader just elected has not heard from all yet.
  return (silenceOf(sight, id, contact) ?? 0) < CONTACT_MS_MIN ? session : 'down';
}

/** By its session or by Raft, whichever was heard of later. */
function silenceOf({ raft, silentMs }: Sight, id: string, contact: ManagerRow['status'] | null): number | null {
  if (contact === 'leader') return 0;
  const [session, peer] = [silentMs(id), raft.peers.find((one) => one.id === id)?.lastContactMs ?? null];
  return session === null || peer === null ? (session ?? peer) : Math.min(session, peer);
}

/** Whether Docker, asked for the node's role, has not come to it yet. */
function engineLags({ tables }: ReplicatedState, { id, role, engine, dockerId }: NodeRecord): boolean {
  if (engine === 'none' || dockerId === null || tables.swarm === null) return false;
  // An engine that must rejoin does so as a worker, so its demotion does not wait for it.
  if (role === 'worker' && tables.settings.has(LEFT_BEHIND + dockerId)) return false;
  const agreed = agreedOn(tables, id);
  // Every engine joins as a worker, and is agreed on when it has come to its role.
  return agreed?.dockerId === dockerId ? agreed.role !== role : role === 'manager';
}

/** Null where this manager cannot tell: it does not lead, or the node is no member of Raft. */
function managerContact({ self, raft, state }: Sight, id: string): 'leader' | 'reachable' | 'unreachable' | null {
  if (!raft.membership.members.some((member) => member.id === id)) return null;
  if (raft.leader === id) return 'leader';
  if (raft.role !== 'leader') return id === self ? 'reachable' : null;
  return state.tables.nodes.has(id) && inReach(raft, id) ? 'reachable' : 'unreachable';
}

/** Whether the leader has heard the other member lately. */
export function inReach({ peers, electionMs }: RaftStatus, id: string): boolean {
  const contact = peers.find((peer) => peer.id === id)?.lastContactMs ?? null;
  return contact !== null && contact < Math.max(CONTACT_MS_MIN, 2 * electionMs);
}

/** Managers as the leader knows them, voters and learners. */
export function managerRows(sight: Sight): ManagerRow[] {
  const { raft, state } = sight;
  const rows = raft.membership.members.map((member): ManagerRow => {
    const node = state.tables.nodes.get(member.id);
    const peer = raft.peers.find(({ id }) => id === member.id);
    const self = member.id === raft.id;
    return {
      id: member.id,
      name: node?.name ?? member.id,
      address: member.address,
      datacenter: node?.datacenter ?? '',
      status: managerContact(sight, member.id) ?? 'unreachable',
      voter: member.voter,
      matchIndex: self ? raft.durable : (peer?.match ?? null),
      lag: self ? 0 : (peer?.lag ?? null),
      rttMs: self ? 0 : (peer?.rttMs ?? null),
      lastContactMs: self ? 0 : (peer?.lastContactMs ?? null),
    };
  });
  const compare = asPeopleCount();
  return rows.sort((a, b) => compare(a.name, b.name));
}

/** Votes that make a majority of so many managers. */
export function majorityOf(managers: number): number {
  return Math.floor(managers / 2) + 1;
}

export function swarmStatus(sight: Sight): Omit<SwarmStatus, 'rebuilding' | 'warnings'> {
  const { raft, state } = sight;
  const managers = managerRows(sight);
  const voters = managers.filter(({ voter }) => voter);
  const reachable = voters.filter(({ status }) => status !== 'unreachable');
  const quorum = majorityOf(voters.length);
  const workers = [...state.tables.nodes.values()].filter(({ role }) => role === 'worker');
  const survives = datacentersSurvived(voters, reachable, quorum);
  const subnet = subnetInUse(state.tables);
  return {
    clusterId: state.tables.cluster?.id ?? '',
    backup: backupStatus(state.tables),
    network: {
      kind: subnet === null ? 'private' : 'mesh',
      subnet,
      phase: meshOf(state.tables)?.phase ?? 'left',
    },
    leader: managers.find(({ status }) => status === 'leader')?.name ?? null,
    term: raft.term,
    managers,
    workers: { ready: workers.filter(({ id }) => sight.alive(id) === 'ready').length, total: workers.length },
    quorum,
    reachable: reachable.length,
    tolerates: { nodes: Math.max(0, reachable.length - quorum), datacenters: survives },
    reported: [
      ...droppedManagers(sight),
      ...warningsOf(voters, quorum, survives),
      ...(TURNING[meshOf(state.tables)?.phase ?? 'left'] ?? []),
    ],
    raft: logFigures(sight),
  };
}

/** A rebuild removes unreachable managers from Raft. They stay nodes, but the list of managers omits them. */
function droppedManagers({ raft, state, alive }: Sight): AgentProblem[] {
  const members = new Set(raft.membership.members.map(({ id }) => id));
  return [...state.tables.nodes.values()]
    .filter(({ id, role }) => role === 'manager' && !members.has(id) && alive(id) === 'down')
    .map(({ name }) =>
      agentProblem('unreachable', `manager ${name} is unreachable, and has left the quorum. Run: belt doctor`, name),
    );
}

/** How far this manager's own log is. */
export const logFigures = ({ raft, epoch, disk }: Pick<Sight, 'raft' | 'epoch' | 'disk'>): SwarmStatus['raft'] => ({
  epoch,
  commitIndex: raft.commit,
  appliedIndex: raft.applied,
  lastIndex: raft.lastIndex,
  snapshotIndex: raft.snapshotIndex,
  ...disk,
});

/** Said while engines go over to another network: the process that began it may have died. */
const TURNING: Readonly<Partial<Record<MeshPhase, readonly AgentProblem[]>>> = {
  entering: [
    agentProblem(
      'entering-mesh',
      'migration to the mesh is incomplete; if it was interrupted, resume it: belt network migrate mesh',
    ),
  ],
  leaving: [
    agentProblem(
      'leaving-mesh',
      'migration off the mesh is incomplete; if it was interrupted, resume it: belt network migrate private',
    ),
  ],
};

/** The datacenters whose loss, one of them at a time, leaves a quorum of the managers reachable now. */
function datacentersSurvived(
  voters: readonly ManagerRow[],
  reachable: readonly ManagerRow[],
  quorum: number,
): string[] {
  const counts = new Map(voters.map(({ datacenter }) => [datacenter, 0]));
  for (const { datacenter } of reachable) counts.set(datacenter, (counts.get(datacenter) ?? 0) + 1);
  return [...counts]
    .filter(([, lost]) => reachable.length - lost >= quorum)
    .map(([name]) => name)
    .sort();
}

function warningsOf(voters: readonly ManagerRow[], quorum: number, survives: readonly string[]): AgentProblem[] {
  const warnings = voters
    .filter(({ status }) => status === 'unreachable')
    .map(({ name }) => agentProblem('unreachable', `manager ${name} is unreachable`, name));
  const reachable = voters.length - warnings.length;
  const all = [...new Set(voters.map(({ datacenter }) => datacenter))];
  if (reachable === quorum && voters.length > 1)
    warnings.push(
      agentProblem(
        'quorum-at-risk',
        `losing one more manager would lose quorum: ${reachable} of ${voters.length} reachable, ${quorum} required`,
      ),
    );
  if (voters.length % 2 === 0)
    warnings.push(
      agentProblem(
        'even-managers',
        `${voters.length} managers tolerate no more failures than ${voters.length - 1}; use an odd number`,
      ),
    );
  for (const datacenter of all.filter((name) => all.length > 1 && !survives.includes(name)))
    warnings.push(agentProblem('datacenter', `losing datacenter ${datacenter} would lose quorum`, datacenter));
  return warnings;
}

/** Managers a member may turn to: the voters. */
export function managerAddresses(state: ReplicatedState, raft: RaftStatus): ManagerAddress[] {
  return raft.membership.members
    .filter(({ voter }) => voter)
    .map(({ id, address }) => {
      const node = state.tables.nodes.get(id);
      return {
        id,
        name: node?.name ?? id,
        address,
        near: node === undefined ? null : privateEndpointOf({ ...node, address }),
      };
    });
}

/** What every node shall know of the cluster, whatever its role; its revocations are told by {@link revokedNews}. */
export function commonMembership(state: ReplicatedState, raft: RaftStatus, epoch: number): CommonMembership {
  const { authority, nodes } = state.tables;
  const mesh = meshOf(state.tables);
  return {
    version: state.index,
    managers: managerAddresses(state, raft),
    roots: (authority?.roots ?? []).join(''),
    revoked: { after: state.tables.revokedAt, upTo: state.tables.revokedAt, entries: [] },
    nodes: nodes.size,
    epoch,
    ...(mesh === null ? {} : { mesh: mesh.revision }),
  };
}

/** What was revoked after that revision, for the wire; at most about `most` entries. `now`: ms since 1970. */
export function revokedNews(
  { tables }: ReplicatedState,
  after: number,
  now: number,
  most?: number,
): Membership['revoked'] {
  const page = revokedAfter(tables, after, now, most);
  return { ...page, entries: page.entries.map(({ who, until }) => [who, until]) };
}
