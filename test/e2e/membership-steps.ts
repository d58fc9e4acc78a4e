/** Changes to a swarm of three hosts, each as a shell script and as a change of the simulator's world. */
import { World, emptyState } from '../lifecycle/world/world.ts';
import { clock } from '../lifecycle/runtime/clock.ts';
import { create } from '../lifecycle/world/driver.ts';
import { ENGINE_STATES, restartEngine, startEngine } from '../lifecycle/world/engine-states.ts';
import * as docker from '../lifecycle/world/membership.ts';

export const HOSTS = ['one', 'two', 'three'];

const STOP = 'systemctl stop docker.socket docker';
const START = 'systemctl start docker';
const DAMAGE = `systemctl kill -s KILL docker; ${STOP}
  for wal in /var/lib/docker/swarm/raft/wal-v3-encrypted/*.wal; do
    head -c 300 /dev/zero | tr '\\0' x | dd of="$wal" bs=1 seek=2000 conv=notrunc
  done
  systemctl reset-failed docker; ${START}`;

const onHost = (host, script, change) => ({ host, script, change: (world) => change(world, world.named(host)) });
const join = (host) => onHost(host, 'docker swarm join --token $TOKEN $FIRST', docker.joinSwarm);

/** `node` is a host's name and the number of its join, such as `three_2`. */
const onNode = (command, node, change) => ({
  host: 'one',
  script: `docker node ${command} $${node}`,
  change: (world, ids) => change(world, docker.entryOf(world, ids[node])),
});
const setRole = (Role) => (world, entry) => docker.updateNode(world, entry, { ...entry.Spec, Role });
const promote = (node) => onNode('promote', node, setRole('manager'));
const demote = (node) => onNode('demote', node, setRole('worker'));
const remove = (node) => onNode('rm --force', node, (world, entry) => docker.removeNode(world, entry, { force: true }));

export const STEPS = Object.entries({
  init: onHost('one', 'docker swarm init --advertise-addr $FIRST', docker.initSwarm),
  'demote the only manager': demote('one_1'),
  'join two': join('two'),
  'join three': join('three'),
  'promote two': promote('two_1'),
  'promote three': promote('three_1'),
  'remove a member': remove('three_1'),
  'stop three': onHost('three', STOP, ENGINE_STATES.stopped),
  'demote a member that the quorum requires': demote('two_1'),
  'start three': onHost('three', START, startEngine),
  'damage the log of three': onHost('three', DAMAGE, ENGINE_STATES.unreadable),
  'leave as a member': onHost('three', 'docker swarm leave --force', docker.leaveSwarm),
  'join three again': join('three'),
  'promote three beside its former member': promote('three_2'),
  'stop one of four members': onHost('two', STOP, ENGINE_STATES.stopped),
  'start two': onHost('two', START, startEngine),
  'demote the former member': demote('three_1'),
  'remove the former member': remove('three_1'),
  'demote three': demote('three_2'),
  'stop three as a worker': onHost('three', STOP, ENGINE_STATES.stopped),
  'remove three': remove('three_2'),
  'start the removed node': onHost('three', START, restartEngine),
  'stop one of two members': onHost('two', STOP, ENGINE_STATES.stopped),
  'force a new cluster': onHost(
    'one',
    'docker swarm init --force-new-cluster --advertise-addr $FIRST',
    docker.forceNewCluster,
  ),
});

/** Names the node ID that a host has just received. */
export function learnId(ids, host, id) {
  if (!id || Object.values(ids).includes(id)) return;
  ids[`${host}_${Object.keys(ids).filter((name) => name.startsWith(`${host}_`)).length + 1}`] = id;
}

/** `swarms` has each host's `Swarm` of `/info`, or null if its engine is stopped. `nodes` is null without a leader. */
export function summarize(ids, swarms, nodes) {
  const nameOf = (id) => Object.keys(ids).find((name) => ids[name] === id) ?? 'none';
  const engine = ({ LocalNodeState, NodeID, ControlAvailable, Cluster }) =>
    LocalNodeState === 'error' ? 'error' : `${LocalNodeState} ${nameOf(NodeID)} ${ControlAvailable} ${!!Cluster?.ID}`;
  const node = ({ ID, Spec, Status, ManagerStatus }) =>
    `${nameOf(ID)} ${Spec.Role} ${Status.State} ${ManagerStatus?.Reachability ?? 'no member'}`;
  return {
    engines: swarms.map((swarm) => (swarm === null ? 'stopped' : engine(swarm))),
    nodes: nodes?.map(node).toSorted() ?? null,
    leaders: nodes?.filter(({ ManagerStatus }) => ManagerStatus?.Leader).length ?? 0,
  };
}

function isAccepted(change) {
  try {
    change();
    return true;
  } catch (error) {
    if (error.code !== 'engine') throw error;
    return false;
  }
}

/** The simulator's verdict on each step, and the state in which the swarm then settles. */
export async function simulateSteps() {
  const world = new World(emptyState(), null, null);
  for (const name of HOSTS) create(world, 'docker', {}, { name, region: 'a' });

  const ids = {};
  const results = [];
  for (const [, { host, change }] of STEPS) {
    const accepted = isAccepted(() => change(world, ids));
    learnId(ids, host, world.named(host).dockerId);
    world.wake();
    await clock.run(clock.sleep(60_000));

    const swarms = world.machines.map((one) => (one.engineFault ? null : docker.engineInfo(world, one).Swarm));
    const nodes = docker.hasLeader(world, world.named('one')) ? world.docker.nodes : null;
    results.push({ accepted, state: summarize(ids, swarms, nodes) });
  }
  return results;
}
