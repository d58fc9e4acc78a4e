/**
 * What the agents do about their engines. The decisions are the real ones of `src/swarm-agent/engine/`. This file only
 * gathers their inputs and carries out their results, as `controller.ts` and `follower.ts` do there.
 */
import { BeltError } from '../../../src/errors.ts';
import { assign } from '../../../src/swarm-agent/engine/assign.ts';
import { toEngineInfo, toEngineNode } from '../../../src/swarm-agent/engine/docker-responses.ts';
import { decide } from '../../../src/swarm-agent/engine/reconcile.ts';
import { missingFrom } from '../../../src/swarm-agent/engine/volume-memory.ts';
import { updateWithheld, withoutWithheld } from '../../../src/swarm-agent/engine/withheld-labels.ts';
import { diagnoseEngines, mustRejoin } from '../../../src/planning/engines/diagnose.ts';
import { mayDemote } from '../../../src/planning/engines/members.ts';
import { ENGINE_ERRORS } from './engine-states.ts';
import {
  engineInfo,
  entryOf,
  forceNewCluster,
  joinSwarm,
  leaveSwarm,
  manageNodes,
  managesSwarm,
  quorumOf,
  removeNode,
  SWARM_ID,
  swarmLeader,
  updateNode,
} from './membership.ts';

/** Enough passes for a join with a promotion, after the removal of a former identity. */
const PASSES_MAX = 12;

/** The leader's records. `agreed` is by belt's node ID, and `leftBehind` has Docker's IDs. */
export const noEngineRecords = () => ({ agreed: {}, leftBehind: [], settings: {}, epoch: 0, warnings: [] });

const listNodes = (world) => world.docker.nodes.map(toEngineNode);
const runsAgent = (world, machine) => machine?.hasAgent === true && world.state.stoppedAgent !== machine.name;

export const isRebuilding = ({ belt }) => belt.engines.epoch < (belt.epoch ?? 0);

/** The volumes that the node had under an earlier Docker ID, as `volume-memory.ts` finds them. */
function missingVolumes(machine, { state, nodeId }) {
  const volumes = Object.keys(machine.volumes);
  const known = machine.volumeMemory?.node === machine.nodeId ? machine.volumeMemory : null;
  const missing = missingFrom(known, nodeId, volumes);
  if (state === 'active') machine.volumeMemory = { node: machine.nodeId, dockerId: nodeId, volumes, missing };
  return missing;
}

const UNIT_STATES = { stopped: 'inactive', failed: 'failed', hanging: 'active' };

/** The answer to `node.engine`. */
export function engineFacts(world, machine) {
  const { engine, engineFault, dockerId, listed, containers } = machine;
  const local = {
    stored: {
      nodeId: dockerId,
      swarmId: dockerId && SWARM_ID,
      hasLog: engine.isManager,
      isEncrypted: engine.isLocked,
      advertise: engine.address,
    },
    addresses: { wanted: listed.privateIpv4, own: [listed.privateIpv4] },
  };
  if (engineFault) {
    const error = engineFault === 'failed' ? ENGINE_ERRORS.start : null;
    const unit = { state: UNIT_STATES[engineFault], isEnabled: true, isHeld: false, error };
    return { ...local, api: engineFault === 'hanging' ? 'timeout' : 'refused', info: null, unit };
  }

  const ContainersRunning = containers.filter(({ state }) => state === 'running').length;
  const { facts: info } = toEngineInfo({ ...engineInfo(world, machine), ContainersRunning });
  return {
    ...local,
    api: 'up',
    info,
    routing: machine.lacksRules ? 'no-rules' : null,
    missingVolumes: missingVolumes(machine, info),
  };
}

function reportOf(world, machine) {
  const facts = engineFacts(world, machine);
  const { state: swarm = 'absent', nodeId: dockerId = null, isManager = false, fault } = facts.info ?? {};
  return { swarm, dockerId, isManager, tokens: null, expired: fault === 'expired' ? machine.changedAt : null, facts };
}

function observe(world) {
  const nodes = world.belt.nodes.map((node) => {
    const machine = world.hostOf(node);
    const isReachable = runsAgent(world, machine);
    return { ...node, isReachable, facts: isReachable ? engineFacts(world, machine) : null };
  });
  return { nodes, listed: listNodes(world), swarmId: SWARM_ID };
}

/** The leader's hints in `cluster.status`. */
export function engineHints(world) {
  if (swarmLeader(world) === undefined) return {};
  const { findings, tolerance } = diagnoseEngines(observe(world));
  return { suspects: findings.flatMap(({ node }) => node ?? []), tolerance };
}

const tablesOf = ({ belt }) => ({ settings: new Map(Object.entries(belt.engines.settings)) });

function noteWithheld(world, node, report) {
  const { settings } = world.belt.engines;
  for (const { key, value } of updateWithheld(tablesOf(world), node, report)) {
    if (value === undefined) delete settings[key];
    else settings[key] = { value };
    node.revision = world.next();
  }
}

function sendAway({ belt: { engines } }, dockerId) {
  if (dockerId !== null && !engines.leftBehind.includes(dockerId)) engines.leftBehind.push(dockerId);
}

function situationOf(world, node, report, list) {
  const reachable = list.filter(({ reachability }) => reachability === 'leader' || reachability === 'reachable');
  return {
    swarm: { workerToken: 'worker' },
    founder: null,
    pools: [],
    dockerId: node.dockerId,
    staleManager: world.belt.engines.leftBehind.includes(report.swarm === 'error' ? node.dockerId : report.dockerId),
    awaitsPromotion: node.role === 'manager' && list.find(({ id }) => id === node.dockerId)?.reachability === null,
    managers: reachable.map(({ address }) => address),
  };
}

/** Asks Docker to demote the node. Returns false if that would cost its quorum. */
function demoteEngine(world, dockerId) {
  const entry = entryOf(world, dockerId);
  if (entry?.Spec.Role !== 'manager') return true;
  if (!mayDemote(toEngineNode(entry), listNodes(world))) return false;

  updateNode(world, entry, { ...entry.Spec, Role: 'worker' });
  return true;
}

/** One report of a node, and what its agent does with the answer. */
function follow(world, node, machine, list) {
  const report = reportOf(world, machine);
  const isSuspect = report.expired !== null || report.swarm === 'pending';
  if (isSuspect && mustRejoin(observe(world), node.name, report.facts)) {
    sendAway(world, node.dockerId);
    return leaveSwarm(world, machine);
  }

  const assignment = assign(node.id, report, situationOf(world, node, report, list));
  if (assignment.act === 'join') joinSwarm(world, machine, { availability: 'drain' });
  else if (assignment.act === 'leave' && entryOf(world, report.dockerId)?.ManagerStatus)
    demoteEngine(world, report.dockerId);
  else if (assignment.act === 'leave') leaveSwarm(world, machine);
  else if (assignment.settled) noteWithheld(world, node, report);
  else if (report.swarm === 'active' && entryOf(world, report.dockerId)) {
    sendAway(world, node.dockerId);
    noteWithheld(world, node, report);
    node.dockerId = report.dockerId;
    node.revision = world.next();
  }
}

function carryOut(world, action) {
  const { agreed } = world.belt.engines;
  const { do: kind, node: id, dockerId, ...facts } = action;
  const node = world.belt.nodes.find((one) => one.id === id);
  const entry = entryOf(world, dockerId);

  if (kind === 'engine') {
    const { role, availability, labels } = { ...toEngineNode(entry), ...action.change };
    updateNode(world, entry, { Role: role, Availability: availability, Labels: { ...labels } });
  }
  if (kind === 'adopt') {
    const { labels: shown } = withoutWithheld(tablesOf(world), node);
    const withheld = Object.fromEntries(Object.entries(node.labels).filter(([key]) => !(key in shown)));
    Object.assign(node, structuredClone(facts), facts.labels && { labels: { ...withheld, ...facts.labels } });
  }
  if (kind === 'agree') agreed[id] = structuredClone(action.agreed);
  if ((kind === 'drop' || kind === 'remove') && entry) removeNode(world, entry, { force: true });
  if (kind === 'remove' || kind === 'forget') {
    delete agreed[id];
    sendAway(world, dockerId);
  }
  if (kind === 'forget') node.dockerId = null;
}

function reconcile(world) {
  const { nodes, engines } = world.belt;
  const tables = tablesOf(world);
  const leaving = nodes.filter(({ dockerId }) => engines.leftBehind.includes(dockerId));
  const { actions, warnings } = decide({
    nodes: nodes.map((node) => {
      const [driver, region = null] = node.datacenter.split(':');
      return {
        ...withoutWithheld(tables, node),
        driver,
        region,
        size: null,
        ready: runsAgent(world, world.hostOf(node)),
      };
    }),
    docker: listNodes(world),
    agreed: new Map(Object.entries(engines.agreed)),
    abandoned: new Set(engines.leftBehind),
    steppingDown: new Set(leaving.map(({ id }) => id)),
    byHand: new Set(),
  });

  engines.warnings = warnings;
  for (const action of actions) carryOut(world, action);
  if (actions.length > 0) world.next();
}

/** Docker's part of a rebuild. The real agent first watches the quorum for 25 s. */
function reform(world) {
  if (quorumOf(world).length === 0) {
    const hosts = [world.leader, ...world.managers].flatMap((node) => world.hostOf(node) ?? []);
    const machine = hosts.find((one) => managesSwarm(one) && entryOf(world, one.dockerId));
    if (machine === undefined) return;

    forceNewCluster(world, machine);
    for (const { ID, Spec } of world.docker.nodes)
      if (Spec.Role === 'manager' && ID !== machine.dockerId) sendAway(world, ID);
  }
  world.belt.engines.epoch = world.belt.epoch;
}

/** One pass of Docker's leader and of the agents. Returns whether anything has changed. */
function pass(world) {
  const before = world.state.serial;
  const hasLeader = world.leader !== undefined;
  if (hasLeader && isRebuilding(world)) reform(world);
  if (!manageNodes(world) || !hasLeader) return false;

  const list = listNodes(world);
  for (const node of world.belt.nodes) {
    const machine = world.hostOf(node);
    if (runsAgent(world, machine)) follow(world, node, machine, list);
  }
  reconcile(world);
  return world.state.serial !== before;
}

/** Everything that a pass reads. Most ticks change none of it. */
function inputsOf({ belt, docker, machines, state }) {
  let text = `${belt.epoch} ${state.stoppedAgent} ${state.swarmLeader} ${belt.engines.leftBehind.length}`;
  for (const { id, revision } of belt.nodes) text += ` ${id} ${revision}`;
  for (const { Version } of docker.nodes) text += ` ${Version.Index}`;
  for (const { isOn, hasAgent, nodeId, dockerId, engineFault, engine, volumes } of machines)
    text += ` ${isOn} ${hasAgent} ${nodeId} ${dockerId} ${engineFault} ${engine.error} ${engine.isLocked} ${Object.keys(volumes).length}`;
  return text;
}

/** The membership's share of a tick. */
export function tickEngines(world) {
  const isLed = manageNodes(world);
  const inputs = `${isLed} ${inputsOf(world)}`;
  if (inputs === world.state.engineInputs) return;

  world.state.engineInputs = inputs;
  if (pass(world)) {
    delete world.state.engineInputs;
    world.wake();
  }
}

/** For the calls that return only after the engine has followed. */
export function settleEngines(world) {
  for (let passes = 0; passes < PASSES_MAX && pass(world); passes += 1);
}

/** Docker demotes the node before belt does. */
export function stepDown(world, node, { force }) {
  const isOut = manageNodes(world) && demoteEngine(world, node.dockerId);
  if (isOut) manageNodes(world);
  else if (!force)
    throw new BeltError('refused', `Cannot demote ${node.name}: too few of the other Swarm managers are reachable`, {
      machine: node.name,
    });
}

/** `nodes.move`. */
export function moveEngine(world, node) {
  stepDown(world, node, { force: false });
  sendAway(world, node.dockerId);
  world.wake();
}
