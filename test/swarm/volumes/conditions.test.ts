/** The conditions that decide what is recorded, awaited and overwritten. Neighbouring rows differ in one fact. */
import { expect, test } from 'vitest';

import { mayHaveDataProblems } from '../../../src/operations/volumes/data-problems.ts';
import { newCopy } from '../../../src/planning/volumes/copies.ts';
import { addToHistory } from '../../../src/swarm/backups/catalog.ts';
import { readDataRecord } from '../../../src/swarm/volumes/data-record.ts';
import { waitingHolds } from '../../../src/swarm/volumes/holds.ts';
import { restoreDataRecord } from '../../../src/swarm/volumes/restored-data.ts';
import { service, task } from '../../planning/volumes/builders.ts';

test.each([
  ['active', 'running', true, false],
  ['drain', 'running', true, true],
  ['active', 'ended', false, true],
  ['active', 'starting', true, true],
  ['active', 'starting', false, false],
])(
  'a hold on a node that is %s, whose task is %s (ran before: %s), waits: %s',
  (availability, state, running, waits) => {
    const nodes = [{ name: 'a', tasks: 1, running, rejoins: false }];
    const labels = { 'belt.hold': JSON.stringify({ version: 1, entry: '', nodes, constraints: [], maxReplicas: 0 }) };
    const workload = { services: [service('db', { labels })], tasks: [task('db', 'a', { state })] };
    expect(waitingHolds({}, { rows: [{ name: 'a', dockerId: 'a', availability }], workload })).toHaveLength(
      Number(waits),
    );
  },
);

test.each([
  ['is gone', [], 'current', { nodeId: 'old', created: true }],
  ['has survived', ['old'], 'current', { nodeId: 'old', created: true }],
  ['was recreated', ['new'], 'current', { nodeId: 'new', created: false }],
  ['was recreated', ['new'], 'superseded', { nodeId: 'old', created: true }],
])('a restored record of a node that %s (%j), with a %s copy', async (_, ids, state, expected) => {
  const notes = new Map();
  const calls = {
    'cluster.nodes': () => ({ nodes: ids.map((id) => ({ name: 'a', id })) }),
    'notes.read': ({ name }) => notes.get(name) ?? { text: null, revision: 0 },
    'notes.write': ({ name, text, revision }) => notes.set(name, { text, revision: revision + 1 }).get(name),
  };
  const swarm = { cluster: async (call, params) => calls[call](params), machine: () => undefined };
  const copy = { ...newCopy({ name: 'a', nodeId: 'old', machine: null }, 0), state, created: true };

  await restoreDataRecord(swarm, [{ name: 'db', perNode: false, copies: [copy], retained: [] }], []);
  expect((await readDataRecord(swarm)).get('db').copies).toMatchObject([expected]);
});

test.each([
  [{}, true],
  [{ Mounts: [] }, false],
  [{ Replicas: 2 }, false],
  [{ Labels: { 'belt.data': 'disposable' } }, false],
  [{ Constraints: ['node.labels.belt.volume.db==true'] }, false],
])('a service with %j could run without its data: %s', async (own, expected) => {
  const { Mounts = [{ Type: 'volume', Source: 'db', Target: '/db' }], Replicas = 1, Labels = {}, Constraints } = own;
  const TaskTemplate = { ContainerSpec: { Image: 'db', Mounts }, Placement: { Constraints } };
  const engine = async () => [
    { ID: 'db', Spec: { Name: 'db', Labels, Mode: { Replicated: { Replicas } }, TaskTemplate } },
  ];
  expect(await mayHaveDataProblems({ engine }, new AbortController().signal)).toBe(expected);
});

test.each([
  ['replaces a damaged history', '{', undefined, ['switches.json', 'history.json']],
  ['keeps the history of a newer release', '{"version":99}', 'state_newer', []],
])('a backup %s', async (_, text, code, expected) => {
  const written = [];
  const store = { read: () => ReadableStream.from([Buffer.from(text)]), put: async (name) => written.push(name) };
  const result = await addToHistory({ store, keys: { secret: 'secret' } }, []).catch((error) => error);
  expect([result.code, written]).toEqual([code, expected]);
});
