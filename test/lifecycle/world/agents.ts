/** The agents' calls. Raft has its own simulator, so the managers share one state here. */
import { MINIMUM_AGENT_VERSION } from '../../../src/planning/swarm/agent-version.ts';
import { deflateRawSync, gunzipSync, gzipSync } from 'node:zlib';

import { BeltError } from '../../../src/errors.ts';
import { AGENT_PORT } from '../../../src/net/ports.ts';
import { bindCandidate, candidatesOf } from '../../../src/planning/volumes/engine-lists.ts';
import { limitScan } from '../../../src/planning/volumes/model.ts';
import { clock } from '../runtime/clock.ts';
import { files } from '../runtime/files.ts';
import { containerList, volumeList } from './disks.ts';
import {
  engineFacts,
  engineHints,
  moveEngine,
  isRebuilding,
  noEngineRecords,
  settleEngines,
  stepDown,
} from './engine-agents.ts';
import { ENGINE_VERSION, electionLeftMs, initSwarm, leaveSwarm } from './membership.ts';
import { LAG_MS } from './world.ts';
import { nodeMetrics } from './load.ts';
import { pinLabel } from '../../../src/planning/volumes/pin-label.ts';
import { forgetMachinesAfter } from '../machine-rules.ts';
import { controllerActivity } from './controller.ts';
import { conflictsOn } from './compose.ts';
import { dockerApi } from './docker-api.ts';
import { PROXY_HANDLERS } from './proxy.ts';
import { PROBE_HANDLERS } from './probes.ts';

const EXPIRES = '2031-01-01T00:00:00.000Z';
const LOG = {
  epoch: 0,
  commitIndex: 1,
  appliedIndex: 1,
  lastIndex: 1,
  logBytes: 1,
  snapshotIndex: 0,
  snapshotAgeMs: null,
};
const CHANGED = { changed: true };

export const nodeOn = (world, machine) => world.belt.nodes.find(({ id }) => id === machine.nodeId);
const silentMs = (world, node) => (world.hostOf(node) ? 0 : clock.now - node.seenAt);
const statusOf = (world, node) => (silentMs(world, node) < LAG_MS.down ? 'ready' : 'down');
const managerStatus = (world, node) =>
  node === world.leader ? 'leader' : world.hostOf(node) ? 'reachable' : 'unreachable';
const member = ({ id, name, address, datacenter }) => ({ id, name, address, datacenter, voter: true, near: null });

const isAgentOff = (machines, address) =>
  address.endsWith(`:${AGENT_PORT}`) &&
  !machines.some(({ listed, isOn }) => isOn && address.startsWith(`${listed.privateIpv4}:`));

/** Leaves out the nodes that only Docker knows, between a detach and an adoption. */
const attached = (world, nodes) => nodes.filter((node) => node && !world.named(node.name)?.isDetached);

const rows = (world) =>
  attached(world, world.belt.nodes)
    .map((node) => ({
      ...node,
      labels: { ...node.labels },
      status: world.state.stoppedAgent === node.name ? 'down' : statusOf(world, node),
      silentMs: silentMs(world, node),
      managerStatus: node.role === 'manager' ? managerStatus(world, node) : null,
    }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));

function scan(machine, paths) {
  const listed = candidatesOf(volumeList(machine), containerList(machine));
  for (const { kind, name } of listed) if (kind === 'bind') machine.paths[name].wasMounted = true;
  const unmounted = Object.keys(machine.paths).filter(
    (path) =>
      (machine.paths[path].wasMounted || path.includes('.replaced-') || paths.includes(path)) &&
      !listed.some(({ name }) => name === path),
  );
  const items = [...listed, ...unmounted.map((path) => bindCandidate(path))].map(({ path: _path, ...item }) => {
    if (item.disk !== undefined) return item;
    const { data, bornAt } = machine.volumes[item.name] ?? machine.paths[item.name];
    return {
      ...item,
      bornAt,
      bytes: data ? 2 + 4 * data.rows.length : 0,
      ignored: item.ignored ?? (data ? null : 'empty'),
    };
  });
  return { items: items.toSorted((a, b) => (a.name < b.name ? -1 : 1)), omitted: 0 };
}

/** An agent reports again only if more than the sizes has changed. */
export function sendReports(world) {
  const contentOf = ({ items, omitted }) => JSON.stringify([items.map((item) => ({ ...item, bytes: 0 })), omitted]);
  for (const machine of world.machines.filter((one) => one.isOn && nodeOn(world, one))) {
    const last = world.belt.reports[machine.name];
    const now = limitScan(scan(machine, []), world.state.reportedItems ?? Number.POSITIVE_INFINITY);
    if (last === undefined || last.at < machine.changedAt || contentOf(last) !== contentOf(now))
      world.belt.reports[machine.name] = { name: machine.name, at: clock.now, ...now };
  }
}

function addNode(world, machine, role, availability) {
  const { name, datacenter, privateIpv4: ip } = machine.listed;
  if (world.belt.nodes.some((node) => node.name === name)) throw new BeltError('refused', `The name ${name} is in use`);
  machine.nodeId = world.id(32);
  world.belt.nodes.push({
    name,
    id: machine.nodeId,
    dockerId: null,
    role,
    availability,
    datacenter,
    labels: {},
    engine: 'docker',
    agentVersion: MINIMUM_AGENT_VERSION,
    address: `${ip}:2380`,
    nodeAddress: ip,
    joinedAt: new Date().toISOString(),
    becoming: null,
  });
}

function join(world, machine, role, { availability = 'active', isFounder = false } = {}) {
  const existing = nodeOn(world, machine);
  machine.isDetached = false;
  if (!existing) addNode(world, machine, role, availability);
  if (isFounder && machine.dockerId === null) initSwarm(world, machine, { availability });

  settleEngines(world);
  return { id: machine.nodeId, role: existing?.role ?? role, already: existing !== undefined };
}

/** A restored Swarm state has the workers that the backup knows. Its managers are gone. */
function keepRestoredNodes({ docker, belt }) {
  docker.nodes = docker.nodes.filter(({ ID }) => belt.nodes.some(({ dockerId }) => dockerId === ID));
  belt.engines = noEngineRecords();
}

const findNode = (world, ref) => world.belt.nodes.find(({ name, id }) => name === ref || id === ref);

function changeNode(world, ref, change) {
  const node = findNode(world, ref);
  if (node === undefined)
    throw new BeltError('unknown_machine', `Node ${ref} not found in the cluster`, { machine: ref });
  const before = JSON.stringify(node);
  change(node);
  const changed = JSON.stringify(node) !== before;
  if (changed) node.revision = world.next();
  return { changed };
}

const readJournal = ({ belt }, { limit }) => ({ entries: belt.journal.slice(0, limit).map((entry) => ({ ...entry })) });

const readNote = (world, { name }) => ({
  text: null,
  revision: 0,
  ...world.belt.notes[name],
  ...(name === 'controller-activity' && controllerActivity(world)),
  now: clock.now,
});

const pack = (backup) => gzipSync(JSON.stringify(backup)).toString('base64');
const unpack = (text) => JSON.parse(gunzipSync(Buffer.from(text, 'base64')));

/** Each handler gets the world, the validated parameters and the machine that answers. */
export const AGENT_CALLS = {
  'node.health': (world, _, machine) => {
    const [[node], { leader }] = [attached(world, [nodeOn(world, machine)]), world];
    const followed = leader ?? (clock.now < world.lastLeader?.until ? world.lastLeader : undefined);
    const state = node === leader ? 'leader' : 'follower';
    return {
      machine: machine.name,
      nodeId: node?.id ?? null,
      role: node?.role ?? 'machine',
      raft:
        node?.role === 'manager'
          ? {
              ...LOG,
              epoch: world.belt.epoch ?? 0,
              state,
              term: 1,
              lastTerm: 1,
              leader: leader?.id ?? null,
              members: attached(world, world.managers).map(member),
            }
          : null,
      session: node?.role === 'worker' && followed ? { manager: followed.id, sinceMs: 0 } : null,
      epoch: (node && world.belt.epoch) ?? 0,
      certificateExpires: EXPIRES,
      state: null,
      problems: [],
      level: 1,
      oldestAgent: MINIMUM_AGENT_VERSION,
      mesh: null,
      storage: null,
    };
  },
  'node.facts': (_world, _, { name, changedAt }) => ({
    machine: name,
    hostname: name,
    engine: 'docker',
    engineVersion: ENGINE_VERSION,
    agentVersion: MINIMUM_AGENT_VERSION,
    cpus: 2,
    memoryMb: 1024,
    startedAt: new Date(changedAt).toISOString(),
  }),
  'node.cluster': (world, _, machine) =>
    nodeOn(world, machine) && !machine.isDetached
      ? { asOf: null, nodes: rows(world), managers: attached(world, world.managers).map(member) }
      : { asOf: null, nodes: [], managers: [] },
  'node.engine': (world, _, machine) => ({ facts: engineFacts(world, machine) }),
  'node.network': (_world, _, { listed }) => ({
    caller: null,
    interfaces: [],
    routes: [],
    engine: null,
    wanted: { advertise: listed.privateIpv4 },
  }),
  'nodes.move': (world, { node }) => changeNode(world, node, (own) => moveEngine(world, own)),
  'node.backup': (world) => {
    const folder = [...files.keys()]
      .find((file) => file.endsWith('/ca.crt') && !file.includes('/controller/'))
      .slice(0, -'/ca.crt'.length);
    const { id, name } = JSON.parse(files.get(`${folder}/state.json`).text).body.cluster;
    const place = { size: world.machines[0].isServer ? 'any' : '1gb', publicIpv4: null, certificate: null };
    const nodes = world.belt.nodes.map((node) => {
      const [driver, region] = node.datacenter.split(':');
      return { ...node, ...place, driver, region, privateIpv4: node.nodeAddress };
    });
    const facts = {
      epoch: world.belt.epoch ?? 0,
      index: 1,
      generation: 1,
      takenAt: new Date().toISOString(),
      certificates: [],
      mesh: null,
    };
    return {
      backup: pack({
        ...facts,
        clusterId: id,
        clusterName: name,
        root: world.state.access?.roots[0] ?? files.get(`${folder}/ca.crt`).text,
        nodes,
      }),
    };
  },
  'node.restorable': ({ belt }, { backup }, { name }) => {
    if (belt.restoredFrom === unpack(backup).takenAt) return {};
    throw new BeltError('refused', `${name} was not restored from this backup`);
  },
  'node.reform': (world, { epoch }, machine) => {
    for (const node of world.managers) if (!world.hostOf(node)) node.missedRebuild = true;
    Object.assign(world.belt, { epoch, leader: machine.nodeId });
    settleEngines(world);
    return { changed: true, raft: AGENT_CALLS['node.health'](world, {}, machine).raft };
  },
  'node.rejoin': (world, _, machine) => ({ id: machine.nodeId, role: nodeOn(world, machine).role }),
  'node.restore': (world, { epoch, backup, docker }, machine) => {
    world.belt.epoch = epoch;
    if (nodeOn(world, machine)) return join(world, machine, 'manager', { isFounder: true });

    const { nodes: saved, takenAt } = unpack(backup);
    const nodes = world.belt.nodes.flatMap((node) => {
      const { role, labels, availability } = saved.find(({ id }) => id === node.id) ?? {};
      return role === 'worker' ? { ...node, labels, availability, revision: world.next() } : [];
    });
    for (const other of world.machines)
      other.isStranger = nodeOn(world, other)?.role === 'worker' && !nodes.some(({ id }) => id === other.nodeId);
    world.observer.backups.forgetMigrationsAfter(Date.parse(takenAt));
    forgetMachinesAfter(world, takenAt);
    Object.assign(world.belt, { nodes, notes: {}, journal: [], reports: {}, schedule: null, restoredFrom: takenAt });
    keepRestoredNodes(world);
    return join(world, machine, 'manager', { availability: docker ? 'drain' : 'active', isFounder: true });
  },
  ...PROXY_HANDLERS,
  'node.metrics': nodeMetrics,
  'node.worker-metrics': (world, { name }) => {
    const machine = world.hostOf(findNode(world, name));
    if (machine === undefined) throw new BeltError('timeout', `${name} did not send its metrics`);
    return { packed: deflateRawSync(nodeMetrics(world, {}, machine).text).toString('base64') };
  },
  'node.cluster-metrics': () => ({ text: '' }),
  'node.conflicts': (world, params, machine) =>
    conflictsOn(machine, async (path) => dockerApi(world, machine, { method: 'GET', path }), params),
  'node.reach': ({ machines }, { addresses }) => ({
    unreached: addresses
      .filter((address) => isAgentOff(machines, address))
      .map((address) => ({ address, why: 'timed out' })),
  }),
  ...PROBE_HANDLERS,
  'node.renew': () => ({ changed: false }),
  'nodes.place': () => ({ changed: false }),
  'node.endpoints': () => ({ changed: false }),
  'node.init': (world, _, machine) => join(world, machine, 'manager', { isFounder: !nodeOn(world, machine) }),
  'node.join': (world, { token }, machine) => join(world, machine, token),
  'node.leave': (world, _, machine) => {
    leaveSwarm(world, machine);
    Object.assign(machine, { nodeId: null, restoredSwarm: undefined, isStranger: false });
    return CHANGED;
  },
  'node.data': (_world, { paths }, machine) => ({ engine: true, knowsDisks: true, ...scan(machine, paths) }),
  'node.data-reports': ({ belt }, { names, after }) => ({
    reports: after ? [] : (names ?? Object.keys(belt.reports)).flatMap((name) => belt.reports[name] ?? []),
    next: { instance: '0'.repeat(32), sequence: 1 },
  }),
  'cluster.nodes': (world) => ({ nodes: rows(world) }),
  'cluster.status': (world) => {
    const workers = rows(world).filter(({ role }) => role === 'worker');
    const managers = world.managers.map((node) => ({
      ...member(node),
      status: world.state.stoppedAgent === node.name ? 'unreachable' : managerStatus(world, node),
      matchIndex: 1,
      lag: 0,
      rttMs: 1,
      lastContactMs: 1,
    }));
    const [quorum, reachable] = [
      (managers.length >> 1) + 1,
      managers.filter(({ status }) => status !== 'unreachable').length,
    ];
    return {
      clusterId: '',
      leader: world.leader.name,
      term: 1,
      managers,
      quorum,
      reachable,
      workers: { ready: workers.filter(({ status }) => status === 'ready').length, total: workers.length },
      tolerates: { nodes: reachable - quorum, datacenters: [] },
      warnings: world.belt.engines.warnings.map(({ message }) => message),
      reported: world.belt.engines.warnings,
      rebuilding: isRebuilding(world),
      network: { kind: 'private', subnet: null },
      backup: world.belt.schedule ?? null,
      raft: LOG,
      engines: {
        ...engineHints(world),
        versions: [],
        down: world.docker.nodes.filter(({ Status }) => Status.State !== 'ready').map(({ ID }) => ID),
      },
    };
  },
  'backups.schedule': ({ belt }, { schedule }) => Object.assign(belt, { schedule }) && CHANGED,
  'token.show': (_world, { role }) => ({ token: role }),
  'certs.list': ({ state }) => ({ certificates: state.certificates ?? [], signed: null }),
  // Nodes have no certificates here, so a rotation only changes the operator's files.
  'ca.rotate': ({ belt }) => ({
    phase: 'none',
    waiting: [],
    silent: [],
    renewed: belt.nodes.length,
    total: belt.nodes.length,
  }),
  'ca.status': (world) => AGENT_CALLS['ca.rotate'](world),
  'certs.revoke': () => ({ ...CHANGED, revoked: [] }),
  'certs.record': () => CHANGED,
  'nodes.label': (world, { node, set, unset }) =>
    changeNode(world, node, ({ labels }) => {
      for (const key of unset) delete labels[key];
      Object.assign(labels, set);
    }),
  'volumes.pin': (world, { node, volumes }) => {
    const set = Object.fromEntries(volumes.map((volume) => [pinLabel(volume), 'true']));
    if (
      world.belt.nodes.some(
        (other) => other !== findNode(world, node) && Object.keys(set).some((key) => key in other.labels),
      )
    )
      throw new BeltError('forbidden', 'A deploy token cannot move a pin');
    return AGENT_CALLS['nodes.label'](world, { node, set, unset: [] });
  },
  'nodes.availability': (world, { node, availability }) =>
    changeNode(world, node, (own) => (own.availability = availability)),
  'nodes.promote': (world, { node }) => changeNode(world, node, (own) => (own.role = 'manager')),
  'nodes.demote': (world, { node, force }) =>
    changeNode(world, node, (own) => {
      if (own.role === 'manager') stepDown(world, own, { force });
      own.role = 'worker';
    }),
  'nodes.lead': (world, { node }) => changeNode(world, node, ({ id }) => (world.belt.leader = id)),
  'nodes.remove': (world, { node: ref, leaving, force }) => {
    const node = findNode(world, ref);
    if (node && statusOf(world, node) === 'ready' && !leaving && !force)
      throw new BeltError('refused', `${ref} is still ready`);
    if (node?.role === 'manager') stepDown(world, node, { force });
    world.belt.nodes = world.belt.nodes.filter((other) => other !== node);
    return { changed: node !== undefined };
  },
  'node.data-record': readNote,
  'notes.read': readNote,
  'notes.write': (world, { name, text, revision }) => {
    if (readNote(world, { name }).revision !== revision) throw new BeltError('refused', `Record ${name} has changed`);
    world.belt.notes[name] = { text, revision: world.next() };
    return { revision: world.belt.notes[name].revision };
  },
  'cluster.journal': readJournal,
  'node.journal': readJournal,
  'journal.begin': ({ belt }, { again, at = Date.now(), ...entry }) => {
    if (belt.journal.some(({ id }) => id === entry.id)) return { changed: false };
    const now = new Date(at).toISOString();
    for (const open of belt.journal)
      if (again && open.state === 'intended' && open.action === entry.action && open.subject === entry.subject)
        Object.assign(open, { state: 'failed', endedAt: now });
    belt.journal.unshift({ ...entry, state: 'intended', by: 'operator', says: '', intendedAt: now, endedAt: null });
    belt.journal.sort((a, b) => Date.parse(b.intendedAt) - Date.parse(a.intendedAt));
    return CHANGED;
  },
  'journal.end': ({ belt }, { at = Date.now(), ...end }) => {
    const entry = belt.journal.find(({ id, state }) => id === end.id && state === 'intended');
    if (entry) Object.assign(entry, end, { endedAt: new Date(at).toISOString() });
    return { changed: entry !== undefined };
  },
};

/** These calls wait for Docker, so an election only delays them. */
for (const name of ['node.join', 'nodes.demote', 'nodes.remove']) {
  const handle = AGENT_CALLS[name];
  AGENT_CALLS[name] = (world, ...args) => {
    const ms = electionLeftMs(world);
    return ms > 0 ? clock.sleep(ms).then(() => handle(world, ...args)) : handle(world, ...args);
  };
}
