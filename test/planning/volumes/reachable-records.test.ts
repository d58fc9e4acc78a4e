/** Visits every record that the reconciler can reach for one volume on two nodes, with every possible observation. */
import { expect, test } from 'vitest';

import { withHome } from '../../../src/planning/volumes/copies.ts';
import { reconcileData } from '../../../src/planning/volumes/reconcile.ts';
import { node, service, task, volume } from './builders.ts';

const NODES = ['a', 'b'];
const PIN = 'belt.volume.pg';
const mounts = [{ kind: 'volume', source: 'pg' }];
const constraints = [`node.labels.${PIN}==true`];
const awaiting = JSON.stringify({ version: 1, replicas: 1, from: null, awaits: [{ volume: 'pg', node: 'a' }] });

const SERVICES = {
  none: null,
  pinned: service('db', { mounts, constraints }),
  unpinned: service('db', { mounts }),
  global: service('db', { mounts, mode: 'global' }),
  migration: service('db', { mounts, constraints, mode: 'job' }),
  stopped: service('db', { mounts, constraints, replicas: 0, labels: { 'belt.stopped': awaiting } }),
};

const product = (...lists) =>
  lists.reduce((all, list) => all.flatMap((one) => list.map((next) => [...one, next])), [[]]);

/** A node that has left has no labels, and only a node that is up runs a task. */
const SITES = [
  { state: 'destroyed' },
  { state: 'left' },
  ...product(['up', 'down'], ['absent', 'empty', 'data'], [false, true], [false, true])
    .map(([state, content, isPinned, isRunning]) => ({ state, content, isPinned, isRunning }))
    .filter(({ state, content, isRunning }) => !isRunning || (state === 'up' && content !== 'absent')),
];

function isPossible([kind, ...sites]) {
  const running = sites.filter(({ isRunning }) => isRunning);
  if (kind === 'global') return true;
  if (kind === 'none' || kind === 'stopped') return running.length === 0;
  return running.length <= 1 && (kind === 'unpinned' || running.every(({ isPinned }) => isPinned));
}

function observationOf([kind, ...sites]) {
  const members = NODES.map((name, at) => ({ name, ...sites[at] })).filter(({ content }) => content !== undefined);
  const hosts = members.map(({ name, state, content, isPinned }) => ({
    name,
    nodeId: name,
    dockerId: name,
    machine: name,
    labels: isPinned ? { [PIN]: 'true' } : {},
    data: {
      source: state === 'up' ? 'live' : 'report',
      items: content === 'absent' ? [] : [volume('pg', [], { ignored: content === 'empty' ? 'empty' : null })],
      omitted: 0,
    },
  }));
  const workload = {
    nodes: members.map(({ name, state }) => node(name, { ready: state === 'up' })),
    services: SERVICES[kind] === null ? [] : [SERVICES[kind]],
    tasks: members.filter(({ isRunning }) => isRunning).map(({ name }) => task('db', name)),
  };
  const machineExists = (copy) => sites[NODES.indexOf(copy.node)].state !== 'destroyed';
  return { hosts, workload, backups: [], names: [], machineExists, now: 0, kind, sites, reached: new Set() };
}

const OBSERVATIONS = product(Object.keys(SERVICES), SITES, SITES).filter(isPossible).map(observationOf);

/** The order of the copies, and the backups that only retention reads, decide nothing here. */
const normal = (entry) =>
  entry && { ...entry, copies: entry.copies.toSorted((x, y) => x.node.localeCompare(y.node)), retained: [] };
/** The same record with the two nodes exchanged has the same future, because the observations are symmetric. */
const mirrored = (entry) =>
  entry && { ...entry, copies: entry.copies.map((copy) => ({ ...copy, node: copy.node === 'a' ? 'b' : 'a' })) };
const describeCopy = ({ node, state, created, pinned, backup }) =>
  `${node} ${state}${created ? ' created' : ''}${pinned ? ' pinned' : ''}${backup ? ' saved' : ''}`;
const keyOf = (entry) =>
  entry ? `${entry.perNode ? 'per node: ' : ''}${entry.copies.map(describeCopy).sort().join(', ')}` : 'none';
const look = (entry, observation) => reconcileData(new Map(entry ? [['pg', entry]] : []), observation).get('pg');

/** What commands do to a record: a switch to either node, and a backup of the current copies. */
function commandsOn(entry) {
  const before = entry ?? { name: 'pg', perNode: false, copies: [], retained: [] };
  const switched = product(NODES, [false, true]).map(([name, continues]) =>
    withHome(before, { name, nodeId: name, machine: name }, 0, continues),
  );
  const saved = (copy) =>
    copy.state === 'current' && copy.created ? { ...copy, backup: { at: 1, node: 'a', to: null } } : copy;
  return entry ? [...switched, { ...entry, copies: entry.copies.map(saved) }] : switched;
}

function faultsOf(before, after, observation) {
  const faults = [];
  const current = after?.copies.filter(({ state }) => state === 'current') ?? [];
  if (!observation.reached.has(keyOf(after)) && keyOf(look(after, observation)) !== keyOf(after))
    faults.push('a second look changes the record');
  observation.reached.add(keyOf(after));
  if (after?.perNode === false && current.length > 1) faults.push('two copies are current');

  const hasData = (copy) => observation.sites[NODES.indexOf(copy.node)].content === 'data';
  const isKept = (copy) => after?.copies.some((one) => one.node === copy.node);
  if (before?.copies.some((copy) => copy.state === 'current' && hasData(copy) && !isKept(copy)))
    faults.push('a current copy with data is forgotten');
  return faults;
}

test('every reachable record is stable under a second look, has one current copy, and forgets no data', () => {
  const records = new Map([[keyOf(undefined), undefined]]);
  const examples = new Map();
  for (const before of records.values()) {
    const reached = commandsOn(before);
    for (const observation of OBSERVATIONS) {
      const after = look(before, observation);
      if (!observation.reached.has(keyOf(after))) reached.push(after);
      for (const fault of faultsOf(before, after, observation)) {
        const { kind, sites } = observation;
        const second = keyOf(look(after, observation));
        const example = `${keyOf(before)} + ${kind} ${JSON.stringify(sites)} = ${keyOf(after)}, then ${second}`;
        examples.set(fault, examples.get(fault) ?? example);
      }
    }
    for (const entry of reached)
      if (!records.has(keyOf(entry)) && !records.has(keyOf(mirrored(entry)))) records.set(keyOf(entry), normal(entry));
  }

  expect(Object.fromEntries(examples)).toEqual({});
  expect(records.size).toBeGreaterThan(100);
});
