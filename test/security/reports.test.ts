/**
 * A worker or joining machine cannot change anything by claiming another identity or location. Every field of every
 * permitted call is tested with another node's value. `engine.report` is in authority.test.ts.
 */
import { createPrivateKey, randomBytes } from 'node:crypto';
import { gzipSync } from 'node:zlib';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { readPem } from '../../src/certs/authority.ts';
import { createCsr, newKey } from '../../src/certs/csr.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { NO_LOCATION, locationIn, type CertifiedLocation } from '../../src/certs/location-extension.ts';
import { CALLS, type CallName } from '../../src/swarm-agent/protocol/calls.ts';
import { dial, type CallClient } from '../../src/swarm-agent/rpc/client.ts';
import { systemClock } from '../../src/concurrency/clock.ts';
import { ownCall } from '../../src/swarm-agent/rpc/dispatch.ts';
import { remember } from '../../src/swarm-agent/store/remember.ts';
import { Sessions } from '../../src/swarm-agent/session/sessions.ts';
import { Harness, type TestMachine } from '../swarm-agent/node/harness.ts';

let harness: Harness;
let mg0: TestMachine;
let attacker: TestMachine;
let other: TestMachine;
beforeAll(async () => {
  harness = new Harness();
  const created = await harness.cluster(1, 2);
  mg0 = created.managers[0]!;
  [attacker, other] = created.workers as [TestMachine, TestMachine];
});
afterAll(() => harness.close());

const open = (identity: { key: string; cert: string } | null): Promise<CallClient> =>
  dial({
    address: mg0.endpoint.address,
    machine: 'mg0',
    protocol: identity === null ? 'belt-join/1' : 'belt/1',
    identity,
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 30_000,
  });
const connectAsAttacker = (): Promise<CallClient> => {
  const { key, certificate } = attacker.agent!.identity;
  return open({ key, cert: certificate.pem });
};
const idOf = (machine: TestMachine): string => machine.agent!.identity.certificate.name;
const rows = async () => (await harness.nodes(mg0)).map(({ status: _, silentMs: _silent, ...row }) => row);

test('lists every call that a worker may make, so that each has a test', () => {
  const allowed = (Object.keys(CALLS) as CallName[]).filter((name) =>
    (CALLS[name].roles as readonly string[]).includes('worker'),
  );
  expect(allowed.sort()).toEqual([
    'engine.report',
    'member.data',
    'member.membership',
    'member.metrics',
    'member.renew',
    'member.session',
    'member.spot',
    // test/swarm-agent/mesh/link.test.ts
    'mesh.report',
  ]);
});

test('member.renew: the certificate always has the caller’s identity and recorded role', async () => {
  // Each node uses one key, because a node that changes keys every time is refused (renewals.test.ts).
  for (const [machine, key] of [
    [attacker, createPrivateKey(attacker.agent!.identity.key)],
    [other, newKey().key],
  ] as const) {
    const client = await open({ key: machine.agent!.identity.key, cert: machine.agent!.identity.certificate.pem });
    for (const label of [
      idOf(mg0),
      idOf(machine === attacker ? other : attacker),
      'mg0',
      'operator',
      'belt://x/manager/y',
    ]) {
      const { certificate, membership } = await client.call('member.renew', { csr: createCsr(key, label) });
      expect(factsOf(readPem(certificate))).toMatchObject({ role: 'worker', name: idOf(machine) });
      expect(membership.role).toBe('worker');
    }
    client.close();
  }
});

test('member.data: a report is stored under the name and time that the manager knows', async () => {
  const [own, foreign] = [attacker, other].map((machine) => machine.agent!.identity.config.machine);
  const client = await connectAsAttacker();
  const before = Date.now();
  await client.call('member.data', { items: [], omitted: 7, name: foreign, at: 1 } as never);
  client.close();
  const manager = await open({ key: mg0.agent!.identity.key, cert: mg0.agent!.identity.certificate.pem });
  const { reports } = await manager.call('node.data-reports', { names: [own, foreign] });
  manager.close();
  expect(reports).toEqual([{ name: own, at: expect.any(Number), items: [], omitted: 7 }]);
  expect(reports[0].at).toBeGreaterThanOrEqual(before);
});

test('member.metrics: a report is never served as that of another worker', async () => {
  const client = await connectAsAttacker();
  const packed = gzipSync('forged 1\n').toString('base64');
  const name = other.agent!.identity.config.machine;
  const reading = harness.client.call(mg0.endpoint, 'node.worker-metrics', { name });
  const { wanted } = await client.call('member.metrics', { packed, requested: true, name, id: idOf(other) } as never);
  expect(wanted).toBe(false);
  expect((await reading).packed).not.toBe(packed);
  client.close();
});

test('member.membership: ignores another node’s ID in the request', async () => {
  const client = await connectAsAttacker();
  for (const params of [{}, { node: idOf(mg0) }, { id: idOf(mg0), role: 'manager' }])
    expect((await client.call('member.membership', params as never)).role).toBe('worker');
  client.close();
});

test('member.session: a false address, version, engine or heartbeat changes no record or other session', async () => {
  const before = await rows();
  const client = await connectAsAttacker();
  const others = { address: mg0.endpoint.address, agentVersion: '99', engine: 'docker' as const };
  const id = client.nextId;
  const greatest = Number.MAX_SAFE_INTEGER;
  await client.call('member.session', { ...others, epoch: 0, revokedUpTo: greatest }, { timeoutMs: 30_000 });
  for (const version of [1e300, Number.MAX_SAFE_INTEGER, -1, 0.5, null, 'x', {}]) client.note(id, { version });
  // The agent handles a connection's frames in order, so this answer follows the notes.
  await client.call('member.membership', {} as never);
  expect(await rows()).toEqual(before);
  expect(other.agent!.session?.current()).not.toBeNull();
  client.close();
});

test('engine.report: refuses only the worker that floods reports', async () => {
  const report = { version: null, swarm: 'absent', dockerId: null, isManager: false, tokens: null } as const;
  const outcome = (client: CallClient): Promise<string> =>
    client.call('engine.report', report).then(
      () => 'answered',
      (error: unknown) => (error as { code: string }).code,
    );
  const client = await connectAsAttacker();
  const outcomes = await Promise.all(Array.from({ length: 120 }, () => outcome(client)));
  expect(outcomes.filter((one) => one === 'refused').length).toBeGreaterThan(20);
  const honest = await open({ key: other.agent!.identity.key, cert: other.agent!.identity.certificate.pem });
  expect(await outcome(honest)).toBe('answered');
  for (const one of [client, honest]) one.close();
});

test('join: takes the location only from the certificate, never from the request', async () => {
  const place: CertifiedLocation = { ...NO_LOCATION, driver: 'local', datacenter: 'local:z', region: 'z', size: '1gb' };
  const falseClaims = {
    datacenter: 'local:a',
    region: 'a',
    size: '128gb',
    driver: 'ec2',
    network: 'ec2:vpc-1',
    publicIpv4: '10.9.9.9',
    privateIpv4: '10.9.9.8',
  };
  for (const [name, given] of [
    ['placed', place],
    ['nowhere', undefined],
  ] as const) {
    const { key, cert } = harness.credentials('machine', name, given === undefined ? {} : { place: given });
    expect(locationIn(readPem(cert))).toEqual(given ?? NO_LOCATION);
    const client = await open(null);
    const request = {
      token: await harness.token('worker', mg0),
      csr: createCsr(createPrivateKey(key), name),
      nonce: randomBytes(16).toString('hex'),
      machine: cert,
      name,
      address: '127.0.0.1:1',
      agentVersion: '0.0.0',
      engine: 'none' as const,
      ...falseClaims,
    };
    const { id } = await client.call('join', request, { timeoutMs: 30_000 });
    const node = mg0.agent!.manager!.group.state.tables.nodes.get(id);
    expect(node).toMatchObject(given ?? NO_LOCATION);
    client.close();
  }
});

/** The session parameters of a worker that has received no updates yet. */
const baseReport = { revokedUpTo: 0, takesChanges: false };

test('a heartbeat cannot confirm an unsent version, or a rotation would proceed without the worker', () => {
  const membership = { ...attacker.agent!.identity.node!.membership, version: 7 };
  const sessions = new Sessions({
    clock: systemClock,
    memberships: { now: () => ({ mesh: null, of: () => membership, digestOf: () => 'x' }) },
    revokedAt: () => 0,
    mesh: { change: () => null },
  });
  let note: (body: unknown) => void = () => undefined;
  const stream = {
    send: () => true,
    onNote: (handler: typeof note) => void (note = handler),
    onClose: () => undefined,
    end: () => undefined,
  };
  const context = { ...ownCall('member.session', 'w', null, 0), stream };
  sessions.open({ ...context, caller: { role: 'worker', name: 'w' } }, baseReport);
  for (const [claimed, counts] of [
    [5, 5],
    [7, 7],
    [8, 7],
    [Number.MAX_SAFE_INTEGER, 7],
  ] as const) {
    note({ version: claimed });
    expect(sessions.versionOf('w')).toBe(counts);
  }
  for (const version of [1e300, -1, 0.5, '9', null]) note({ version });
  expect(sessions.versionOf('w')).toBe(7);
});

test('stops waiting for a worker that confirms nothing for a minute, but not for one that lags', () => {
  let now = 0;
  const membership = { ...attacker.agent!.identity.node!.membership, version: 7 };
  let currentVersion = 'a';
  const sessions = new Sessions({
    clock: { ...systemClock, monotonic: () => now, after: (_ms, action) => (action(), () => undefined) },
    memberships: { now: () => ({ mesh: null, of: () => ({ ...membership }), digestOf: () => currentVersion }) },
    revokedAt: () => 0,
    mesh: { change: () => null },
  });
  const notes = new Map<string, (body: unknown) => void>();
  for (const name of ['stalled', 'slow']) {
    const stream = {
      send: () => true,
      onNote: (handler: (body: unknown) => void) => void notes.set(name, handler),
      onClose: () => undefined,
      end: () => undefined,
    };
    const context = { ...ownCall('member.session', name, null, 0), stream };
    sessions.open({ ...context, caller: { role: 'worker', name } }, baseReport);
  }
  for (now = 0; now <= 90_000; now += 10_000) {
    const sentVersion = membership.version;
    membership.version += 1;
    currentVersion = String(now);
    sessions.changed();
    notes.get('stalled')!({ version: 0 });
    // Always one behind.
    notes.get('slow')!({ version: sentVersion });
  }
  expect([sessions.isDeaf('stalled'), sessions.isDeaf('slow')]).toEqual([true, false]);
});

test('a manager drops its cached data for removed nodes', () => {
  const known = new Map<string, number>();
  const nodes = new Set<string>();
  for (let i = 0; i < 1_000; i += 1) {
    nodes.add(`n${i}`);
    nodes.delete(`n${i - 3}`);
    remember(known, `n${i}`, i, nodes);
  }
  expect([...known.keys()]).toEqual([...nodes]);
});

test('member.spot: an eviction drains only the caller', async () => {
  const client = await connectAsAttacker();
  await client.call('member.spot', { evicted: true, node: idOf(other), name: idOf(mg0) });
  client.close();
  const changed = (await rows()).filter(({ availability, labels }) => availability === 'drain' || labels['belt.spot']);
  expect(changed).toMatchObject([{ id: idOf(attacker), availability: 'drain', labels: { 'belt.spot': 'true' } }]);
});
