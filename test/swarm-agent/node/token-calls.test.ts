/** A deploy token's calls, made on a follower of a real group of agents. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { signKey } from '../../../src/certs/authority.ts';
import { newKey } from '../../../src/certs/csr.ts';
import { encodeGrant } from '../../../src/planning/tokens/grant.ts';
import { dial } from '../../../src/swarm-agent/rpc/client.ts';
import { activityRecord, installationRecord } from '../../../src/swarm/controller/record.ts';
import { readControllerStatus } from '../../../src/swarm/controller/status.ts';
import { readCatalog, updateCatalog } from '../../../src/swarm/images/catalog.ts';
import { removeTokenImages } from '../../../src/swarm/images/token-images.ts';
import { acquireLease } from '../../../src/swarm/records/lease.ts';
import { Harness } from './harness.ts';
import { whyNoDelegate } from '../../../src/operations/controller/delegate.ts';
import { readScaling, scalingRecord } from '../../../src/swarm/autoscaling/record.ts';
import { NO_SCALING } from '../../../src/planning/autoscaling/state.ts';
import { collectorRecord, NEVER_COLLECTED } from '../../../src/operations/logs/records.ts';

const harness = new Harness();
const clients = [];
let [operator, shop, blog] = [];
const FORBIDDEN = { code: 'forbidden' };

beforeAll(async () => {
  const { managers } = await harness.cluster(2, 0);
  const connect = async (identity) => {
    const { pem: key, publicKey } = newKey();
    const { certificate: cert } = signKey(
      harness.ca,
      publicKey,
      { cluster: harness.ca.cluster, ...identity },
      { nowMs: Date.now() },
    );
    const { name: machine, endpoint } = managers[1];
    const client = await dial({
      address: endpoint.address,
      machine,
      protocol: 'belt/1',
      identity: { key, cert },
      roots: [harness.ca.certificate],
      verify: () => undefined,
      timeoutMs: 30_000,
    });
    clients.push(client);
    return {
      cluster: (call, params) =>
        client.call(call, params, { timeoutMs: 30_000, request: crypto.randomUUID().replaceAll('-', '') }),
    };
  };
  // The padding makes the certificate as large as a token's can be.
  const token = (stack) =>
    connect({
      role: 'deployer',
      name: `token.${stack}`,
      grant: encodeGrant({ stacks: [stack], allow: [`config=${'x'.repeat(2_950)}`] }),
    });
  [operator, shop, blog] = await Promise.all([
    connect({ role: 'operator', name: 'alice' }),
    token('shop'),
    token('blog'),
  ]);
});
afterAll(() => {
  for (const client of clients) client.close();
  return harness.close();
});

const take = (swarm) =>
  acquireLease(swarm, {
    who: 'alice',
    folder: '',
    command: 'apply',
    timeoutMs: 0,
    signal: new AbortController().signal,
    now: Date.now,
    reconnect: (send) => send(swarm),
  });

test("takes a free lease under its own name, and cannot release an operator's", async () => {
  const lease = await take(shop);
  await expect(take(operator)).rejects.toThrow('token.shop');
  await lease.release();
  const held = await take(operator);
  const { text, revision } = await shop.cluster('notes.read', { name: 'lease' });
  await expect(
    shop.cluster('notes.write', { name: 'lease', revision, text: text.replace('"free":false', '"free":true') }),
  ).rejects.toMatchObject(FORBIDDEN);
  await held.release();
});

test("has its own image catalog, which cannot stand in for an operator's", async () => {
  const image = (digit) => ({
    name: 'web:1',
    id: `sha256:${'0'.repeat(64)}`,
    digest: `sha256:${digit.repeat(64)}`,
    bytes: 1,
    pushedAt: 1,
  });
  await updateCatalog(operator, () => [image('a')]);
  await updateCatalog(shop, () => [image('b')]);
  expect([await readCatalog(shop), await readCatalog(blog)]).toEqual([[image('b')], []]);
  const all = await readCatalog(operator);
  expect(all).toEqual([{ ...image('b'), name: 'token/web:1', id: image('b').digest }, image('a')]);
  await removeTokenImages(operator, all);
  expect(await readCatalog(operator)).toEqual([image('a')]);
});

test("cannot end an operator's journal entry, or write one that an operation resumes from", async () => {
  const entry = { id: 'a'.repeat(32), action: 'drain', subject: 'node1' };
  await operator.cluster('journal.begin', entry);
  expect(await shop.cluster('journal.end', { id: entry.id, state: 'done' })).toEqual({ changed: false });
  await expect(shop.cluster('journal.begin', entry)).rejects.toMatchObject(FORBIDDEN);
});

test('learns whether machines can be added, but neither reads nor sets the sizes of groups', async () => {
  const shared = { hasGroups: true, unplaceable: ['task'] };
  const own = { groups: { web: { target: 3, leaving: [] } }, problems: { 'service/blog_web': 'private' } };
  await scalingRecord.update(operator, (state) => ({ ...state, ...shared, ...own }));
  expect(await readScaling(shop)).toEqual({ ...NO_SCALING, ...shared });
  await expect(scalingRecord.update(shop, (state) => ({ ...state, ...own }))).rejects.toMatchObject(FORBIDDEN);
});

test('learns of the controller without its configuration, and needs the lease to ask it for a rollout', async () => {
  await installationRecord.update(operator, () => ({
    revision: 'a'.repeat(16),
    version: '1',
    everyMs: 1,
    drainMs: 1,
    config: 'private',
    managers: { mg0: 'id' },
  }));
  expect(await readControllerStatus(shop)).toMatchObject({ active: null, heals: true });
  expect(await whyNoDelegate(shop)).toContain('belt controller install');
  await activityRecord.update(operator, (activity, now) => ({
    ...activity,
    active: 'mg0',
    heartbeatAt: now - 30_000,
    problem: 'private',
  }));
  expect(await whyNoDelegate(shop)).toBeNull();
  expect((await activityRecord.read(shop)).value).toMatchObject({ active: 'mg0', problem: null });
  expect((await shop.cluster('notes.read', { name: 'controller' })).text).not.toContain('private');
  const text = JSON.stringify({
    version: 1,
    id: 'a',
    service: 'b',
    stack: 'shop',
    isUndo: false,
    timeoutMs: 1,
    takenBy: null,
    result: null,
  });
  await expect(shop.cluster('notes.write', { name: 'token-rollout', text, revision: 0 })).rejects.toThrow('lease');
});

test('requests a log collection under its lease, and neither sees nor changes anything else of the store', async () => {
  const state = { ...NEVER_COLLECTED, ranAt: 5, error: 's3://private', behind: { 'services/private': 'slow' } };
  await collectorRecord.update(operator, () => state);
  expect((await collectorRecord.read(shop)).text).toBeNull();

  await operator.cluster('notes.write', { name: 'logs', text: '{"isEnabled":true,"key":"private"}', revision: 0 });
  await expect(shop.cluster('notes.read', { name: 'logs' })).rejects.toMatchObject(FORBIDDEN);
  const { text, value, now } = await collectorRecord.read(shop);
  expect(value).toMatchObject({ ranAt: 5, error: expect.any(String) });
  expect(text).not.toContain('private');

  const request = () => collectorRecord.update(shop, () => ({ ...NEVER_COLLECTED, requestedAt: 1, ranAt: 9e15 }));
  await expect(request()).rejects.toMatchObject(FORBIDDEN);
  const lease = await take(shop);
  await request().finally(() => lease.release());

  const stored = await collectorRecord.value(operator);
  expect({ ...stored, requestedAt: 0 }).toEqual(state);
  expect(stored.requestedAt).toBeGreaterThanOrEqual(now);
});
