/** Puts an engine into each state that belt must diagnose: `{ do: 'engine-state', node, state }`. */
import { clock } from '../runtime/clock.ts';
import { entryOf, joinSwarm, leaveSwarm, newEngine, noteSilence, removeNode, stopTasks } from './membership.ts';

export const ENGINE_ERRORS = {
  expired: 'error while loading TLS certificate in /var/lib/docker/swarm/certificates: x509: certificate has expired',
  early:
    'error while loading TLS certificate in /var/lib/docker/swarm/certificates: certificate (1 - x) not valid before Mon, 04 Jan 2027 10:00:00 UTC, and it is currently Thu, 01 Jan 1970 00:00:09 UTC: x509: certificate has expired or is not yet valid: ',
  unreadable: "manager stopped: can't initialize raft node: irreparable WAL error: walpb: crc mismatch",
  start: 'unable to configure the Docker daemon with file /etc/docker/daemon.json: invalid character',
};

function disconnect(world, machine) {
  noteSilence(world, machine);
  stopTasks(machine);
  for (const name of [machine.name, ...machine.containers.map(({ service }) => service)])
    world.disturbedAt.set(name, clock.now);
}

function halt(world, machine, engineFault) {
  disconnect(world, machine);
  machine.engineFault = engineFault;
}

function breakSwarmState(world, machine, error) {
  disconnect(world, machine);
  machine.engine.error = error;
}

/** `systemctl start docker`. Returns false if the unit fails. A start also restores the firewall rules. */
export function startEngine(world, machine) {
  if (machine.engineFault === 'stopped') {
    delete machine.engineFault;
    delete machine.lacksRules;
    if (machine.engine.error === ENGINE_ERRORS.early) machine.engine.error = null;
  }
  world.wake();
  return machine.engineFault !== 'failed';
}

export function restartEngine(world, machine) {
  if (machine.engineFault !== 'failed') halt(world, machine, 'stopped');
  return startEngine(world, machine);
}

/** Restarts Docker on another data directory, and returns the one that it had. */
function exchangeDisk(world, machine, disk) {
  const { engine, dockerId, volumes, containers } = machine;
  disconnect(world, machine);
  Object.assign(machine, disk);
  machine.changedAt = clock.now;
  return { engine, dockerId, volumes, containers };
}

export const ENGINE_STATES = {
  stopped: (world, machine) => halt(world, machine, 'stopped'),
  'cannot start': (world, machine) => halt(world, machine, 'failed'),
  /** The operator has corrected what kept the engine from starting. */
  'can start': (_world, machine) => {
    machine.engineFault = 'stopped';
  },
  hanging: (world, machine) => {
    noteSilence(world, machine);
    machine.engineFault = 'hanging';
  },
  expired: (world, machine) => breakSwarmState(world, machine, ENGINE_ERRORS.expired),
  /** The machine has booted with its clock in the past, and has corrected the clock since. */
  'booted too early': (world, machine) => breakSwarmState(world, machine, ENGINE_ERRORS.early),
  unreadable: (world, machine) => breakSwarmState(world, machine, ENGINE_ERRORS.unreadable),
  locked: (world, machine) => {
    disconnect(world, machine);
    machine.engine.isLocked = true;
  },
  /** `docker node rm --force` of a worker, whose engine then restarts. */
  removed: (world, machine) => {
    disconnect(world, machine);
    removeNode(world, entryOf(world, machine.dockerId), { force: true });
  },
  left: (world, machine) => {
    disconnect(world, machine);
    leaveSwarm(world, machine);
  },
  /** The data disk has failed to mount. */
  'empty disk': (world, machine) => {
    const empty = { engine: newEngine(world.id(36)), dockerId: null, volumes: {}, containers: [] };
    machine.unmounted = exchangeDisk(world, machine, empty);
  },
  'disk back': (world, machine) => {
    exchangeDisk(world, machine, machine.unmounted);
    delete machine.unmounted;
  },
  /** A manager that belt never knew has joined, and died. The machine only lends its description. */
  'dead member': (world, machine) => {
    const gone = { name: 'gone', engine: {}, listed: { ...machine.listed, privateIpv4: '192.0.2.1' } };
    const entry = joinSwarm(world, gone);
    entry.Spec.Role = 'manager';
    entry.Status.State = 'down';
    entry.ManagerStatus = { Leader: false, Reachability: 'unreachable', Addr: '192.0.2.1:2377' };
  },
  /** Docker still advertises the address that the machine had before. */
  'old address': (world, machine) => {
    const entry = world.touch(entryOf(world, machine.dockerId));
    machine.engine.address = '192.0.2.2';
    if (entry.ManagerStatus) entry.ManagerStatus.Addr = '192.0.2.2:2377';
  },
  /** The tasks of this node stay `accepted` until they are replaced. */
  'stuck task': (world, machine) => {
    for (const task of world.docker.tasks) {
      if (task.NodeID !== machine.dockerId || task.DesiredState !== 'running') continue;
      task.Status = { Timestamp: world.touch(task).UpdatedAt, State: 'accepted', Message: 'accepted' };
    }
    stopTasks(machine);
  },
  'rules flushed': (_world, machine) => {
    machine.lacksRules = true;
  },
};

export const ENGINE_EVENTS = {
  'engine-state': ({ world }, { machine, state }) => {
    ENGINE_STATES[state](world, machine);
    world.wake();
  },
};
