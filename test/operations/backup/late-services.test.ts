/** A deployment mounts volumes while a backup saves them. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { dropDataOfLateServices } from '../../../src/operations/backup/create/late-services.ts';
import { readServices } from '../../../src/swarm/tasks/read-workload.ts';

/** An engine with one service that mounts these volumes. */
const mounting = (volumes) => async () => [
  {
    ID: 'db',
    Version: { Index: 1 },
    Spec: {
      Name: 'shop_db',
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: {
        ContainerSpec: {
          Image: 'postgres',
          Mounts: volumes.map((name) => ({ Type: 'volume', Source: name, Target: `/${name}` })),
        },
      },
    },
  },
];

/** Reviews a backup of `data` and `wal`, at whose start the service mounted `before`. */
async function review(before, engine) {
  const services = await readServices({ engine: mounting(before) });
  const draft = { data: [{ name: 'data' }, { name: 'wal' }], missing: [], warnings: [] };
  const run = { ws: { signal: new AbortController().signal }, nodes: { swarm: { engine } }, draft };
  await dropDataOfLateServices(run, { nodes: [], services, tasks: [] });
  return { saved: draft.data.map(({ name }) => name), missing: draft.missing.map(({ part, name }) => name ?? part) };
}

test.each([
  ['keeps both volumes', ['data', 'wal'], ['data', 'wal'], { saved: ['data', 'wal'], missing: [] }],
  ['starts on one volume', [], ['data'], { saved: ['data', 'wal'], missing: [] }],
  ['starts on both volumes', [], ['data', 'wal'], { saved: [], missing: ['data', 'wal'] }],
  ['gains a second volume', ['data'], ['data', 'wal'], { saved: ['data'], missing: ['wal'] }],
])('a service %s', async (_, before, after, expected) => {
  expect(await review(before, mounting(after))).toEqual(expected);
});

test('the backup keeps its data and is partial if the services cannot be listed', async () => {
  const failing = () => Promise.reject(new BeltError('engine', 'The swarm does not have a leader'));
  expect(await review([], failing)).toEqual({ saved: ['data', 'wal'], missing: ['node'] });
});
