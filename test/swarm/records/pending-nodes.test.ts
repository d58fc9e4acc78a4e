import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';

import { readLostManagers } from '../../../src/swarm/records/lost-managers.ts';
import { clearPendingNodes, readPendingNodes, updatePendingNodes } from '../../../src/swarm/records/pending-nodes.ts';
import { notesInMemory } from './notes-in-memory.ts';

const placementAt = (at) => ({
  id: createHash('md5').update(String(at)).digest('hex'),
  ...{ driver: 'ec2', size: 't3.large', spot: false, region: 'eu-west-1', datacenter: 'ec2:eu-west-1/a' },
  ...{ privateIpv4: `10.0.${at >> 8}.${at & 255}`, manages: false, labels: { tier: 'web' } },
});

test('stores 500 of 5,000 nodes that are recreated at once', async () => {
  const entries = Array.from({ length: 500 }, (_, at) => [
    `web${at}`,
    { ...placementAt(at), cause: 'image', availability: 'active' },
  ]);
  const swarm = notesInMemory();
  await updatePendingNodes(swarm, (nodes) => {
    for (const [name, node] of entries) nodes.set(name, node);
  });
  expect(await readPendingNodes(swarm)).toEqual(new Map(entries));
});

test('reads the two records of 0.8.0, and moves their entries with the next update', async () => {
  const swarm = notesInMemory();
  const place = { driver: 'ec2', region: 'r', datacenter: 'ec2:r', size: 's', privateIpv4: null };
  const lost = ['mg1', 'mg2'].map((name) => ({ name, role: 'manager', ...place, labels: { a: 'b' } }));
  await swarm.cluster('notes.write', { name: 'lost-managers', text: JSON.stringify(lost), revision: 0 });
  await swarm.cluster('notes.write', { name: 'seats', text: JSON.stringify({ web1: placementAt(1) }), revision: 0 });
  expect((await readLostManagers(swarm)).lost).toMatchObject(lost);

  await clearPendingNodes(swarm, ['mg1']);
  expect(Object.fromEntries(await readPendingNodes(swarm))).toEqual({
    mg2: { cause: 'lost', role: 'manager', ...place, labels: { a: 'b' }, availability: 'active' },
    web1: { ...placementAt(1), cause: 'image', availability: 'active' },
  });
  expect((await swarm.cluster('notes.read', { name: 'lost-managers' })).text).toBe('[]');
  expect((await swarm.cluster('notes.read', { name: 'seats' })).text).toBe('{}');
});
