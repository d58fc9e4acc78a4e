/**
 * Docker's own membership: its list of nodes, its Raft group and its elections. Like Swarm, it knows nothing about
 * belt's records. `test/e2e/simulated-membership.large.ts` compares it with real engines.
 *
 * A node is a member of the Raft group if it has a `ManagerStatus`. `Spec.Role` is only the role that was requested.
 * `machine.dockerId` is the engine's node ID, and `machine.engine` has the rest of its data directory.
 */
import { clock } from '../runtime/clock.ts';
import { fail } from './docker-error.ts';
import { enforceConstraints } from './scheduler.ts';

export const ENGINE_VERSION = '29.9.0';
export const SWARM_ID = 'swarm';
/** How long Docker takes to mark a node as down, and to replace a lost leader. */
export const SWARM_MS = { down: 15_000, election: 10_000 };

/** `error` is `Swarm.Error`. `isPending` holds from a start until the first contact with a leader. */
const OUTSIDE = { isManager: false, address: null, error: null, isLocked: false, isPending: false };

export const newEngine = (id) => ({ id, ...OUTSIDE });

export const entryOf = (world, dockerId) => world.docker.nodes.find(({ ID }) => ID === dockerId);
export const raftMembers = (world) => world.docker.nodes.filter(({ ManagerStatus }) => ManagerStatus);

/** `machine.engineFault` is `stopped`, `failed` or `hanging`. */
export const runsSwarm = ({ isOn, engineFault, dockerId, engine }) =>
  isOn && !engineFault && dockerId !== null && engine.error === null && !engine.isLocked;

/** The machine whose engine takes part in the swarm as this node. */
const machineOf = (world, { ID }) => world.machines.find((one) => one.dockerId === ID && runsSwarm(one));

const raftAddress = ({ engine }) => `${engine.address}:2377`;

/** The other members reach a manager only at the address that it has advertised. */
function isVoting(world, member, members) {
  const machine = machineOf(world, member);
  if (!machine?.engine.isManager) return false;
  return members.length === 1 || machine.engine.address === machine.listed.privateIpv4;
}

/** A member counts as reachable if any manager answers at its address, even one with another ID. */
const isReachable = (world, { ManagerStatus }) =>
  world.machines.some((one) => runsSwarm(one) && one.engine.isManager && raftAddress(one) === ManagerStatus.Addr);

/** The members that vote, or none without a quorum. */
export function quorumOf(world) {
  const members = raftMembers(world);
  const voters = members.filter((member) => isVoting(world, member, members));
  return voters.length * 2 > members.length ? voters : [];
}

export function startElection(world, ms = SWARM_MS.election) {
  world.state.electionEndsAt = clock.now + ms;
  world.wakeIn(ms);
}

/** The leader's node. Undefined without a quorum, and during an election, which starts when the leader is missed. */
export function swarmLeader(world) {
  const { state } = world;
  const voters = quorumOf(world);
  let leader = voters.find(({ ID }) => ID === state.swarmLeader);
  if (leader === undefined) {
    leader = voters[0];
    state.swarmLeader = leader?.ID;
    if (voters.length > 1) startElection(world);
  }
  return clock.now < (state.electionEndsAt ?? 0) ? undefined : leader;
}

export const electionLeftMs = (world) => (swarmLeader(world) ? 0 : (world.state.electionEndsAt ?? 0) - clock.now);

/** Starts the time after which Docker marks this engine's node as down. */
export function noteSilence(world, machine) {
  const entry = entryOf(world, machine.dockerId);
  if (entry) entry.hidden.seenAt = clock.now;
  machine.engine.isPending = true;
  world.wake();
  world.wakeIn(SWARM_MS.down);
}

function localState(machine) {
  const { error, isLocked, isPending } = machine.engine;
  if (isLocked) return 'locked';
  if (error !== null) return 'error';
  if (machine.dockerId === null) return 'inactive';
  return isPending ? 'pending' : 'active';
}

/** `GET /info`. A manager without a leader reports an empty swarm ID and default settings. */
export function engineInfo(world, machine) {
  const { engine } = machine;
  const LocalNodeState = localState(machine);
  const isLoaded = LocalNodeState === 'active' || LocalNodeState === 'pending';
  const Swarm = {
    LocalNodeState,
    NodeID: isLoaded ? machine.dockerId : '',
    NodeAddr: isLoaded ? (engine.address ?? machine.listed.privateIpv4) : '',
    ControlAvailable: isLoaded && engine.isManager,
    Error: engine.error ?? '',
  };
  if (Swarm.ControlAvailable) {
    const isLed = hasLeader(world, machine);
    Swarm.Cluster = { ID: isLed ? SWARM_ID : '', Spec: { EncryptionConfig: { AutoLockManagers: false } } };
    if (!isLed) Swarm.Error = NO_LEADER;
  }
  return { ID: engine.id, ServerVersion: ENGINE_VERSION, DockerRootDir: '/var/lib/docker', Swarm };
}

const NO_LEADER = 'The swarm does not have a leader';

export const managesSwarm = (machine) => runsSwarm(machine) && machine.engine.isManager;

/** Whether this engine is part of a quorum that has a leader. */
export const hasLeader = (world, machine) =>
  swarmLeader(world) !== undefined && quorumOf(world).some(({ ID }) => ID === machine.dockerId);

/** Fails as an engine does that cannot read the swarm's objects. */
export function requireManager(world, machine) {
  if (!managesSwarm(machine)) fail(503, 'This node is not a swarm manager');
  if (!hasLeader(world, machine)) fail(503, NO_LEADER);
}

/** `docker swarm join` as a worker. Every join creates another node. */
export function joinSwarm(world, machine, { availability = 'active' } = {}) {
  machine.dockerId = world.id();
  Object.assign(machine.engine, OUTSIDE, { address: machine.listed.privateIpv4 });

  const entry = {
    ID: machine.dockerId,
    Spec: { Labels: {}, Role: 'worker', Availability: availability },
    Description: {
      Hostname: machine.name,
      Platform: { Architecture: 'x86_64', OS: 'linux' },
      Resources: { NanoCPUs: 2e9, MemoryBytes: 2 ** 30 },
      Engine: { EngineVersion: ENGINE_VERSION },
    },
    Status: { State: 'ready', Addr: machine.listed.privateIpv4 },
    hidden: { seenAt: clock.now },
  };
  world.docker.nodes.push(world.touch(entry));
  return entry;
}

function joinRaft(world, entry, machine) {
  machine.engine.isManager = true;
  world.touch(entry).ManagerStatus = { Leader: false, Reachability: 'reachable', Addr: raftAddress(machine) };
}

/** `docker swarm init --force-new-cluster`. The other managers keep their role, but are no longer members. */
export function forceNewCluster(world, machine) {
  for (const member of raftMembers(world)) delete world.touch(member).ManagerStatus;

  const entry = entryOf(world, machine.dockerId);
  entry.Spec = { ...entry.Spec, Role: 'manager' };
  machine.engine.address = machine.listed.privateIpv4;
  joinRaft(world, entry, machine);
  delete world.state.electionEndsAt;
}

/** `docker swarm init`. The world has one swarm, so its objects stay. */
export function initSwarm(world, machine, options) {
  joinSwarm(world, machine, options);
  forceNewCluster(world, machine);
}

export function stopTasks(machine) {
  for (const container of machine.containers) if (!container.isStandalone) container.state = 'exited';
}

/** `docker swarm leave --force`. The managers are not informed, so the node and its Raft member stay. */
export function leaveSwarm(world, machine) {
  noteSilence(world, machine);
  stopTasks(machine);
  machine.dockerId = null;
  Object.assign(machine.engine, OUTSIDE);
}

function canRemoveMember(world, member) {
  const others = raftMembers(world).filter((one) => one !== member);
  return others.filter((one) => isReachable(world, one)).length * 2 > others.length;
}

export function updateNode(world, entry, spec) {
  if (entry.Spec.Role === 'manager' && spec.Role === 'worker') {
    if (!world.docker.nodes.some((other) => other !== entry && other.Spec.Role === 'manager'))
      fail(400, 'attempting to demote the last manager of the swarm');
    if (entry.ManagerStatus && !canRemoveMember(world, entry))
      fail(400, "can't remove member from the raft: this would result in a loss of quorum");
  }
  world.touch(entry).Spec = { Labels: {}, ...spec };
  enforceConstraints(world, entry);
}

export function removeNode(world, entry, { force }) {
  if (entry.Spec.Role === 'manager' && entry.ManagerStatus)
    fail(400, `node ${entry.ID} is a cluster manager. It must be demoted to worker before removal`);
  if (!force && entry.Status.State === 'ready') fail(400, `node ${entry.ID} is not down and can't be removed`);

  world.docker.nodes = world.docker.nodes.filter((other) => other !== entry);
  world.wake();
}

/** Swarm's role manager. A leader that is demoted transfers its leadership without an election. */
function changeRole(world, entry, machine) {
  const isMember = entry.ManagerStatus !== undefined;
  if (entry.Spec.Role === 'manager') {
    // An engine that a new cluster has left out still runs its former Raft group.
    if (!isMember && machine && !machine.engine.isManager) joinRaft(world, entry, machine);
    return;
  }

  if (isMember && canRemoveMember(world, entry)) {
    delete world.touch(entry).ManagerStatus;
    if (world.state.swarmLeader === entry.ID) world.state.swarmLeader = quorumOf(world)[0]?.ID;
  }
  if (machine && entry.ManagerStatus === undefined) machine.engine.isManager = false;
}

function updateStatus(world, entry, machine) {
  const isConnected = machine !== undefined && (!machine.engine.isManager || entry.ManagerStatus !== undefined);
  if (isConnected) machine.engine.isPending = false;

  const isSilent = clock.now - entry.hidden.seenAt >= SWARM_MS.down || machine !== undefined;
  const State = isConnected ? 'ready' : isSilent ? 'down' : entry.Status.State;
  if (State !== entry.Status.State) world.touch(entry).Status = { ...entry.Status, State };

  const member = entry.ManagerStatus;
  if (member === undefined) return;
  const Leader = entry.ID === world.state.swarmLeader;
  const Reachability = isReachable(world, entry) ? 'reachable' : 'unreachable';
  if (Leader !== member.Leader || Reachability !== member.Reachability)
    world.touch(entry).ManagerStatus = { ...member, Leader, Reachability };
}

/** One pass of Docker's leader over its nodes. Returns false if there is no leader. */
export function manageNodes(world) {
  if (swarmLeader(world) === undefined) return false;

  for (const entry of world.docker.nodes) {
    const machine = machineOf(world, entry);
    changeRole(world, entry, machine);
    updateStatus(world, entry, machine);
  }
  return true;
}
