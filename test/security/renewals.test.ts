/**
 * Threat: one node forces the managers to sign, store and distribute unbounded data. A flood of renewals yields a
 * bounded number of certificates, and one entry revokes all certificates of a removed node.
 */
import { createPrivateKey } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { createCsr, newKey } from '../../src/certs/csr.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { readPem } from '../../src/certs/authority.ts';
import { PendingCertificates } from '../../src/swarm-agent/control/pending-certificates.ts';
import { Renewals } from '../../src/swarm-agent/control/renewals.ts';
import { Tables } from '../../src/swarm-agent/store/tables.ts';
import { dial, type CallClient } from '../../src/swarm-agent/rpc/client.ts';
import { Harness, until, type TestMachine } from '../swarm-agent/node/harness.ts';

let harness: Harness;
let mg0: TestMachine;
let attacker: TestMachine;
let bystander: TestMachine;
beforeAll(async () => {
  harness = new Harness();
  const created = await harness.cluster(1, 2);
  [mg0] = created.managers as [TestMachine];
  [attacker, bystander] = created.workers as [TestMachine, TestMachine];
});
afterAll(() => harness.close());

function connect(credentials: { key: string; cert: string } | null): Promise<CallClient> {
  return dial({
    address: mg0.endpoint.address,
    machine: 'mg0',
    protocol: credentials === null ? 'belt-join/1' : 'belt/1',
    identity: credentials,
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 30_000,
  });
}

test('repeated renewals return the last certificate, and are refused for new keys', async () => {
  const { key, certificate } = attacker.agent!.identity;
  const id = certificate.name;
  const client = await connect({ key, cert: certificate.pem });
  const issued = new Set<string>();
  let refused = 0;
  const requestRenewal = async (csr: string): Promise<void> => {
    try {
      issued.add(factsOf(readPem((await client.call('member.renew', { csr })).certificate)).serial);
    } catch (error) {
      expect(error).toMatchObject({ code: 'refused', retryable: true });
      refused += 1;
    }
  };
  const own = newKey().key;
  for (let i = 0; i < 60; i += 1) await requestRenewal(createCsr(own, id));
  expect(issued.size).toBe(1);
  await Promise.all(Array.from({ length: 60 }, () => requestRenewal(createCsr(newKey().key, id))));
  expect([issued.size, refused]).toEqual([1, 60]);
  client.close();
  const { tables } = mg0.agent!.manager!.group.state;
  await until(() => tables.certificates.has([...issued][0]!), 'it is recorded');
  expect([...tables.certificates.values()].filter(({ name }) => name === id).length).toBe(2);
  expect(existsSync(mg0.files.paths.pending)).toBe(false);
});

test('repeated joins return the last certificate', async () => {
  const { key, cert } = harness.credentials('machine', 'again');
  const request = {
    token: await harness.token('worker', mg0),
    csr: createCsr(createPrivateKey(key), 'again'),
    nonce: '1'.repeat(32),
    machine: cert,
    name: 'again',
    address: '127.0.0.1:1',
    agentVersion: '0.0.0',
    engine: 'none',
  } as const;
  const issued = new Set<string>();
  for (let i = 0; i < 20; i += 1) {
    const client = await connect(null);
    issued.add((await client.call('join', request)).certificate);
    client.close();
  }
  expect(issued.size).toBe(2);
});

test('a removal adds one revocation each for the node and its machine, and distributes only the delta', async () => {
  const { revocations } = mg0.agent!.manager!.group.state.tables;
  const { id } = (await harness.nodes(mg0)).find(({ name }) => name === attacker.name)!;
  // A certificate that a manager signed but never recorded.
  const unknown = harness.credentials('worker', id);
  const before = revocations.size;
  await harness.client.cluster([mg0.endpoint], 'nodes.remove', { node: attacker.name, force: true });
  expect(revocations.size - before).toBe(2);
  await until(() => new Map(bystander.files.revoked()).has(`node:${id}`), 'the other worker receives the revocation');
  expect(bystander.agent!.identity.node!.membership.revoked.entries).toEqual([]);
  const client = await connect(unknown);
  await expect(client.call('member.membership', {})).rejects.toMatchObject({
    code: 'certificate',
    message: expect.stringContaining('is revoked') as string,
  });
  const { revoked } = mg0.agent!.manager!.membershipOf(bystander.agent!.identity.certificate.name, 0)!;
  expect(revoked.entries.length).toBe(revocations.size);
  const membership = mg0.agent!.manager!.membershipOf(bystander.agent!.identity.certificate.name, revoked.upTo)!;
  expect(membership.revoked.entries).toEqual([]);
});

test('rejects a machine certificate with a reason, and disconnects', async () => {
  const client = await connect(harness.credentials('machine', 'bare'));
  const reason = await new Promise<Error>((resolve) => client.onClose(resolve));
  expect(reason).toMatchObject({
    code: 'forbidden',
    message: expect.stringMatching(/role machine \(bare\) is not allowed to use belt\/1/),
  });
});

test('the pending certificates file grows by lines, survives a restart, and is deleted when empty', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-pending-'));
  try {
    const file = path.join(folder, 'pending');
    const pending = new PendingCertificates(file);
    for (const pem of ['a\n', 'b\n', 'c\n']) pending.add(pem);
    pending.drop(1);
    expect(readFileSync(file, 'utf8').split('\n').length).toBe(6);
    const again = new PendingCertificates(file);
    expect([again.first(1)[0], again.count]).toEqual(['b\n', 2]);
    again.drop(2);
    expect([again.first(1)[0], existsSync(file)]).toEqual([undefined, false]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('a node gets a valid certificate after each of many role changes', () => {
  const state = mg0.agent!.manager!.group.state;
  const node = state.tables.nodes.get(bystander.agent!.identity.certificate.name)!;
  const key = Buffer.from('its key');
  const renewals = new Renewals();
  const tables = new Tables();
  tables.put(tables.nodes, node.id, node);
  for (let round = 0; round < 12; round += 1) {
    const role = round % 2 === 0 ? 'manager' : 'worker';
    const serial = `${round}`;
    expect(renewals.check({ ...node, role }, key, tables, 'root', round)).toBeNull();
    const signed = { certificate: serial, serial, key, role, root: 'root', at: round, notAfter: 1_000_000 } as const;
    renewals.add(node.id, signed, tables);
    expect(renewals.check({ ...node, role }, key, tables, 'root', round)).toBe(serial);
  }
  // A revoked certificate is not returned again.
  tables.put(tables.revocations, '11', { who: '11', until: 1_000_000, revision: 1 });
  expect(renewals.check({ ...node, role: 'worker' }, key, tables, 'root', 12)).toBeNull();
});

test.each([
  ['at most eight valid certificates', 8, true],
  ['four if they cannot be recorded without quorum', 4, false],
])('a node that presents a new key every minute gets %s', (_what, max, isWritten) => {
  const { nodes } = mg0.agent!.manager!.group.state.tables;
  const first = { serial: '0', fingerprint: '', notAfter: 30 * 86_400_000 };
  const node = { ...nodes.get(bystander.agent!.identity.certificate.name)!, certificate: first };
  const { id: name, role } = node;
  const renewals = new Renewals();
  const tables = new Tables();
  tables.put(tables.nodes, name, node);
  const renew = (round: number): string | null => {
    const at = 1 + round * 61_000;
    const key = Buffer.from(`key ${round}`);
    const again = renewals.check(node, key, tables, 'root', at);
    const certificate = { ...first, serial: `${round}` };
    renewals.add(name, { ...certificate, certificate: '', key, role, root: 'root', at }, tables);
    if (isWritten || round === 0) tables.putCertificate({ ...certificate, name, role, issuedAt: at, revokedAt: null });
    return again;
  };
  const last = isWritten ? max : max + 1;
  for (let round = 0; round < last; round += 1) expect(renew(round)).toBeNull();
  expect(() => renew(last)).toThrow('Too many certificate renewals');
});
