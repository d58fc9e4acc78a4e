/**
 * Files on a machine are untrusted. `certs renew` and `bootstrap` sign only the identity that belt has recorded for the
 * machine, and never for a revoked certificate, an operator's certificate or an unknown node.
 */
import { createHash, X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import type { Facts } from '../../src/bootstrap/facts.ts';
import { authoritySigner } from '../../src/bootstrap/signer.ts';
import { NO_RECORDED_IDENTITY, type RecordedIdentity } from '../../src/bootstrap/recorded-identity.ts';
import { judgeCertificate } from '../../src/bootstrap/steps/certificate.ts';
import type { DesiredState } from '../../src/bootstrap/desired-state.ts';
import { createAuthority, signKey } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';
import { factsOf, keyDigest } from '../../src/certs/identity.ts';
import type { Role } from '../../src/certs/profiles.ts';
import { Workbench } from '../bootstrap/workbench.ts';

const DAY = 86_400_000;
const NOW = Date.parse('2026-06-01T00:00:00Z');
const CLUSTER = 'a'.repeat(32);
const NODE = '1'.repeat(32);
const OTHER = '2'.repeat(32);
const ca = createAuthority(CLUSTER, NOW);
const { publicKey } = newKey();
const KEY = createHash('sha256').update(publicKey).digest('hex');

/** A 30-day certificate found on the machine, issued `days` ago. */
const certificateFor = (role: Role, name: string, days = 1): string =>
  signKey(ca, publicKey, { cluster: CLUSTER, role, name }, { nowMs: NOW - days * DAY, lifetimeMs: 30 * DAY })
    .certificate;

function verdict(pem: string, recorded: Partial<RecordedIdentity>, renew: boolean): string {
  const facts = { certificate: pem, roots: ca.certificate, hasKey: true } as Facts;
  const wanted = {
    machine: 'node1',
    cluster: { id: CLUSTER, name: 'c', roots: [ca.certificate] },
    nowMs: NOW,
    renew,
    forgets: null,
    standing: { ...NO_RECORDED_IDENTITY, ...recorded },
  } as unknown as DesiredState;
  try {
    const result = judgeCertificate(facts, wanted);
    if (result.do === 'resign') return `${result.identity.role} ${result.identity.name}`;
    return result.do === 'enrol' ? `enrol${result.fresh ? ' with a new key' : ''}` : 'keep';
  } catch (error) {
    return (error as { code: string }).code;
  }
}

const worker = { id: NODE, role: 'worker' } as const;
const manager = { id: NODE, role: 'manager' } as const;
const pinned = { pinnedKey: KEY };
const revoked = { isRevoked: () => true };

describe('what `belt certs renew` signs', () => {
  test.each<[string, string, Partial<RecordedIdentity>, string]>([
    ['an operator’s certificate', certificateFor('operator', 'bob'), { ...pinned, node: worker }, 'certificate'],
    ['an operator’s, without a quorum', certificateFor('operator', 'bob'), pinned, 'certificate'],
    ['an operator’s, expired', certificateFor('operator', 'bob', 31), pinned, 'certificate'],
    [
      'a worker’s that is listed, its key pinned',
      certificateFor('worker', NODE),
      { ...pinned, node: worker },
      `worker ${NODE}`,
    ],
    [
      'a worker’s with another key than the pinned one',
      certificateFor('worker', NODE),
      { pinnedKey: 'x', node: worker },
      'certificate',
    ],
    ['an unrecorded key', certificateFor('worker', NODE), { node: worker }, 'certificate'],
    [
      'a key that only the swarm has recorded',
      certificateFor('worker', NODE),
      { node: worker, isListed: (_serial, id) => id === NODE },
      `worker ${NODE}`,
    ],
    ['of a node that was removed', certificateFor('worker', NODE), { ...pinned, node: null }, 'certificate'],
    [
      'of another node than the one listed',
      certificateFor('worker', OTHER),
      { ...pinned, node: worker },
      'certificate',
    ],
    ['of a node, revoked', certificateFor('worker', NODE), { ...pinned, node: worker, ...revoked }, 'certificate'],
    ['a removed manager’s', certificateFor('manager', NODE), { ...pinned, node: null }, 'certificate'],
    ['a manager’s', certificateFor('manager', NODE), { ...pinned, node: manager }, `manager ${NODE}`],
    ['a demoted manager’s', certificateFor('manager', NODE), { ...pinned, node: worker }, `worker ${NODE}`],
    [
      'a worker’s with a pending promotion',
      certificateFor('worker', NODE),
      { ...pinned, node: manager },
      `worker ${NODE}`,
    ],
    ['a worker’s, no quorum, key pinned', certificateFor('worker', NODE), pinned, `worker ${NODE}`],
    ['a worker’s, no quorum, key not pinned', certificateFor('worker', NODE), {}, 'certificate'],
    [
      'a manager’s, no quorum, cached',
      certificateFor('manager', NODE),
      { ...pinned, rememberedManager: NODE },
      `manager ${NODE}`,
    ],
    ['a manager’s, no quorum, not cached', certificateFor('manager', NODE), pinned, 'certificate'],
    [
      'a manager’s, no quorum, another’s',
      certificateFor('manager', OTHER),
      { ...pinned, rememberedManager: NODE },
      'certificate',
    ],
    ['a machine’s own', certificateFor('machine', 'node1'), pinned, 'machine node1'],
    ['a machine’s, on first contact', certificateFor('machine', 'node1'), {}, 'machine node1'],
    ['another machine’s', certificateFor('machine', 'node2'), pinned, 'enrol with a new key'],
    ['a machine’s, revoked', certificateFor('machine', 'node1'), { ...pinned, ...revoked }, 'enrol with a new key'],
    ['a machine’s with another key', certificateFor('machine', 'node1'), { pinnedKey: 'x' }, 'enrol with a new key'],
  ])('%s', (_what, pem, recorded, expected) => {
    expect(verdict(pem, recorded, true)).toBe(expected);
  });
});

describe('what bootstrap signs when it finds an expired certificate', () => {
  test.each<[string, string, Partial<RecordedIdentity>, string]>([
    ['a removed manager’s', certificateFor('manager', NODE, 31), { ...pinned, node: null }, 'certificate'],
    ['a demoted manager’s', certificateFor('manager', NODE, 31), { ...pinned, node: worker }, `worker ${NODE}`],
    ['a worker’s, key not pinned', certificateFor('worker', NODE, 31), {}, 'certificate'],
    ['a worker’s, key pinned', certificateFor('worker', NODE, 31), pinned, `worker ${NODE}`],
    ['a valid one of an unknown node: nothing is signed', certificateFor('manager', NODE, 1), { node: null }, 'keep'],
    ['a valid operator certificate', certificateFor('operator', 'bob', 1), pinned, 'certificate'],
  ])('%s', (_what, pem, recorded, expected) => {
    expect(verdict(pem, recorded, false)).toBe(expected);
  });
});

describe('a machine whose owner plants credentials', () => {
  let fixture: Workbench;
  beforeEach(() => {
    fixture = new Workbench();
  });
  afterEach(() => fixture[Symbol.asyncDispose]());

  /** Replaces the agent's key and certificate with the attacker's. */
  const install = (role: Role, name: string): X509Certificate => {
    const { pem, publicKey } = newKey();
    const { certificate } = signKey(
      fixture.authority,
      publicKey,
      { cluster: fixture.authority.cluster, role, name },
      { nowMs: Date.now(), hosts: ['node3'] },
    );
    writeFileSync(fixture.at('node3', 'var/lib/belt/pki/agent.key'), pem);
    writeFileSync(fixture.at('node3', 'var/lib/belt/pki/agent.crt'), certificate);
    return new X509Certificate(certificate);
  };
  const installed = (): X509Certificate => new X509Certificate(fixture.read('node3', 'var/lib/belt/pki/agent.crt'));

  test('gets no certificate for an operator’s key, and the error names the operator', async () => {
    const machine = fixture.machine('node3');
    await fixture.bootstrap([machine]);
    const bobs = install('operator', 'bob');
    const [outcome] = await fixture.bootstrap([machine], { renew: true, only: ['certificate', 'start'] });
    expect(outcome).toMatchObject({ ok: false, error: { code: 'certificate' } });
    expect(String(outcome?.ok === false && outcome.error.message)).toContain('operator bob');
    expect(installed().serialNumber).toBe(bobs.serialNumber);
  });

  test('gets a certificate for a new key if the existing certificate is revoked', async () => {
    const machine = fixture.machine('node3');
    const [first] = await fixture.bootstrap([machine]);
    const before = installed();
    fixture.standing = {
      ...NO_RECORDED_IDENTITY,
      pinnedKey: first?.ok === true ? (first.value.agentKey ?? undefined) : undefined,
      isRevoked: (serial) => serial === before.serialNumber.toLowerCase(),
    };
    const [second] = await fixture.bootstrap([machine]);
    expect(second).toMatchObject({ ok: true });
    expect(keyDigest(installed())).not.toBe(keyDigest(before));
    expect(factsOf(installed())).toMatchObject({ role: 'machine', name: 'node3' });
    expect(second?.ok === true && second.value.agentKey).toBe(keyDigest(installed()));
  });
});

test('the signer takes the identity from its caller, not from the certificate', () => {
  const signer = authoritySigner(ca, () => NOW);
  const machine = { name: 'node1', publicIpv4: null, privateIpv4: null } as never;
  const pem = signer.signAgain(certificateFor('operator', 'bob'), { role: 'machine', name: 'node1' }, machine);
  expect(factsOf(new X509Certificate(pem))).toMatchObject({ role: 'machine', name: 'node1' });
});
