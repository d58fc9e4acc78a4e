/**
 * Revocation is permanent: a removed node cannot rejoin with its old credentials, and a revoked machine certificate
 * cannot join. A machine joins only a CA that it was provisioned with.
 */
import { createPrivateKey, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createAuthority, readPem, signCsr } from '../../src/certs/authority.ts';
import { createCsr } from '../../src/certs/csr.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { formatToken, newSecret, caDigest } from '../../src/certs/join-token.ts';
import { machineCertificateChanges, verifiedJoiner } from '../../src/swarm-agent/control/joiner.ts';
import { revokedText, signAsCa } from '../../src/swarm-agent/protocol/ca-signature.ts';
import type { Revoked } from '../../src/schemas/revoked.ts';
import { dial } from '../../src/swarm-agent/rpc/client.ts';
import { type Change, command, type NewNode } from '../../src/swarm-agent/store/commands.ts';
import { ReplicatedState } from '../../src/swarm-agent/store/state.ts';
import { startMaliciousAgent } from './malicious-agent.ts';
import { Harness, type TestMachine } from '../swarm-agent/node/harness.ts';

let harness: Harness;
let mg0: TestMachine;
beforeAll(async () => {
  harness = new Harness();
  mg0 = (await harness.cluster(1)).managers[0]!;
});
afterAll(() => harness.close());

/** Sends a raw join request with these credentials, without an agent or operator. */
async function rejoin(token: string, credentials: { name: string; key: string; cert: string }): Promise<string> {
  const client = await dial({
    address: mg0.endpoint.address,
    machine: 'mg0',
    protocol: 'belt-join/1',
    identity: null,
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 30_000,
  });
  const request = {
    token,
    csr: createCsr(createPrivateKey(credentials.key), credentials.name),
    nonce: randomBytes(16).toString('hex'),
    machine: credentials.cert,
    name: credentials.name,
    address: '127.0.0.1:1',
    datacenter: 'local:a',
    agentVersion: '0.0.0',
    engine: 'none' as const,
  };
  return client
    .call('join', request, { timeoutMs: 30_000 })
    .then(
      () => 'joined',
      (error: Error) => error.message,
    )
    .finally(() => client.close());
}
/** The credentials that a machine can keep even after it is instructed to delete them. */
const credentialsOf = ({ name, files }: TestMachine) => ({
  name,
  key: readFileSync(files.paths.key, 'utf8'),
  cert: readFileSync(files.paths.machineCert, 'utf8'),
});
const codeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'ok',
    (error: unknown) => (error as { code: string }).code,
  );

test.each([
  ['asked to leave', { leaving: true }],
  ['removed by force', { force: true }],
])('a node that was %s cannot rejoin with its token and certificate until it is re-enrolled', async (how, choice) => {
  const name = how === 'asked to leave' ? 'left' : 'forced';
  const machine = await harness.machine(name);
  await harness.join(machine, 'worker', mg0);
  const token = await harness.token('worker', mg0);
  const kept = credentialsOf(machine);
  const { serial } = factsOf(readPem(kept.cert));
  await harness.client.cluster([mg0.endpoint], 'nodes.remove', { node: name, ...choice });
  expect(await rejoin(token, kept)).toMatch(/is revoked|was removed from the cluster/);
  // An unrecorded machine certificate for the same key is rejected too.
  const again = harness.certificateFor(kept.key, name);
  expect(await rejoin(token, { ...kept, cert: again })).toBe(
    `${name} was removed from the cluster, and its old key is no longer accepted`,
  );
  const { certificates } = await harness.client.cluster([mg0.endpoint], 'certs.list', {});
  expect(certificates.find((one) => one.serial === serial)).toMatchObject({ role: 'machine', name });
  expect(certificates.find((one) => one.serial === serial)?.revokedAt).not.toBeNull();

  await harness.client.call(machine.endpoint, 'node.leave', {});
  expect(await codeOf(harness.join(machine, 'worker', mg0))).toBe('certificate');
  await harness.enrol(machine, mg0);
  expect(await codeOf(harness.join(machine, 'worker', mg0))).toBe('ok');
});

test('revokes an unrecorded certificate by its serial number', async () => {
  const { key, cert, serial } = harness.credentials('operator', 'unwritten');
  const client = harness.clientWith(key, cert);
  expect(await codeOf(client.call(mg0.endpoint, 'node.facts', {}))).toBe('ok');
  await harness.client.cluster([mg0.endpoint], 'certs.revoke', { which: serial });
  // An agent batches state changes for a few milliseconds before it acts on them.
  await expect
    .poll(() => codeOf(harness.clientWith(key, cert).call(mg0.endpoint, 'node.facts', {})), { timeout: 60_000 })
    .toBe('certificate');
});

test('a revoked machine certificate cannot join', async () => {
  const machine = await harness.machine('lost', { start: false });
  const certificate = credentialsOf(machine).cert;
  await harness.client.cluster([mg0.endpoint], 'certs.record', { certificate });
  await harness.client.cluster([mg0.endpoint], 'certs.revoke', { which: 'lost' });
  expect(await rejoin(await harness.token('worker', mg0), credentialsOf(machine))).toMatch(/is revoked$/);
});

test('a machine that repeatedly replaces its own dead node does not grow the revocation list', () => {
  const { key, cert } = harness.credentials('machine', 'again');
  const request = {
    token: '',
    csr: createCsr(createPrivateKey(key), 'again'),
    nonce: '',
    machine: cert,
    name: 'again',
    address: '127.0.0.1:1',
    agentVersion: '0.0.0',
    engine: 'none' as const,
  };
  const state = new ReplicatedState();
  const nowMs = Date.now();
  const write = (index: number, changes: readonly Change[]): void =>
    expect(state.apply(index, command(randomBytes(16).toString('hex'), nowMs, { type: 'all', changes })).ok).toBe(true);
  write(1, [{ type: 'cluster.init', clusterId: harness.clusterId, name: 'test' }]);
  const view = { cluster: harness.clusterId, roots: [harness.ca.certificate], tables: state.tables, nowMs };
  const joinAgain = (index: number): void => {
    const { machine, place } = verifiedJoiner(request, view);
    const id = randomBytes(16).toString('hex');
    const dead = state.node('again');
    const { name, address, engine, agentVersion } = request;
    const node = {
      id,
      name,
      role: 'worker',
      address,
      ...place,
      engine,
      dockerId: null,
      agentVersion,
      certificate: null,
    };
    write(index, [
      ...(dead === undefined ? [] : [{ type: 'node.remove', node: dead.id } as const]),
      { type: 'node.add', node: node as NewNode },
      ...machineCertificateChanges(machine, id),
    ]);
  };
  joinAgain(2);
  joinAgain(3);
  for (let index = 4; index < 20; index += 1) expect(() => joinAgain(index)).toThrow('is revoked');
  // One entry for the replaced node, and one for the machine's certificate.
  expect(state.tables.revocations.size).toBe(2);
});

test('a machine refuses to join an unknown CA, even for a valid operator', async () => {
  const bare = await harness.machine('bare');
  const own = createAuthority(harness.clusterId, Date.now());
  const id = 'e'.repeat(32);
  const { key, cert } = harness.credentials('manager', id, { ca: own });
  // A manager with the attacker's CA, which admits every caller as a worker.
  const attacker = await startMaliciousAgent(
    { key, cert: cert + own.certificate, roots: [own.certificate] },
    {
      join: (params) => ({
        id,
        already: false,
        certificate: signCsr(
          own,
          (params as { csr: string }).csr,
          { cluster: own.cluster, role: 'worker', name: id },
          { nowMs: Date.now() },
        ).certificate,
        membership: {
          version: 1,
          managers: [],
          roots: own.certificate,
          revoked: { after: 0, upTo: 0, entries: [] },
          role: 'worker',
          generation: 1,
          nodes: 1,
          epoch: 0,
        },
      }),
    },
  );
  const token = formatToken({ caDigest: caDigest(own.certificate), secret: newSecret() });
  try {
    const response = harness.client.call(
      bare.endpoint,
      'node.join',
      { managers: [attacker.address], token },
      { timeoutMs: 30_000 },
    );
    expect(await codeOf(response)).toBe('certificate');
    expect(attacker.received.filter(({ call }) => call === 'join')).toEqual([]);
    expect(readFileSync(bare.files.paths.roots, 'utf8')).toBe(harness.ca.certificate);
    expect(bare.agent!.identity.role).toBe('machine');
  } finally {
    await attacker.close();
  }
});

describe('a bare machine, which gets no updates from managers', () => {
  let bare: TestMachine;
  let bob: ReturnType<Harness['credentials']>;
  const asBob = (): Promise<unknown> => harness.clientWith(bob.key, bob.cert).call(bare.endpoint, 'node.facts', {});
  beforeAll(async () => {
    bare = await harness.machine('late');
    bob = harness.credentials('operator', 'bob');
    await harness.client.cluster([mg0.endpoint], 'certs.record', { certificate: bob.cert });
  });

  test('enforces an operator’s revocation list on open and new connections, even after a restart', async () => {
    const open = harness.clientWith(bob.key, bob.cert);
    await open.call(bare.endpoint, 'node.facts', {});
    await harness.client.cluster([mg0.endpoint], 'certs.revoke', { which: 'operator:bob' });
    const { signed } = await harness.client.cluster([mg0.endpoint], 'certs.list', { revoked: true });
    expect(await harness.client.call(bare.endpoint, 'node.revoked', signed!)).toEqual({ changed: true });
    expect(await codeOf(open.call(bare.endpoint, 'node.facts', {}))).toBe('certificate');
    expect(await codeOf(asBob())).toBe('certificate');
    await harness.stop(bare);
    await harness.start(bare);
    expect(await codeOf(asBob())).toBe('certificate');
    // An older list does not undo a revocation.
    const older = revokedText(harness.clusterId, []);
    const signedList = { text: older, word: signAsCa(harness.ca.key, 'revoked', older) };
    expect(await harness.client.call(bare.endpoint, 'node.revoked', signedList)).toEqual({ changed: false });
    expect(await codeOf(asBob())).toBe('certificate');
  });

  test('requires the CA’s signature, so one operator alone cannot revoke another', async () => {
    const good = harness.credentials('operator', 'alice');
    const entries: Revoked[] = [[good.serial, Date.now() + 86_400_000]];
    const text = revokedText(harness.clusterId, entries);
    const other = createAuthority(harness.clusterId, Date.now());
    const foreign = revokedText('f'.repeat(32), entries);
    for (const claim of [
      { text, word: '' },
      { text, word: signAsCa(other.key, 'revoked', text) },
      { text, word: signAsCa(createPrivateKey(good.key), 'revoked', text) },
      { text, word: signAsCa(harness.ca.key, 'recall', text) },
      { text: foreign, word: signAsCa(harness.ca.key, 'revoked', foreign) },
    ])
      expect(await codeOf(harness.client.call(bare.endpoint, 'node.revoked', claim))).toBe('certificate');
    expect(await codeOf(harness.clientWith(good.key, good.cert).call(bare.endpoint, 'node.facts', {}))).toBe('ok');
  });
});
