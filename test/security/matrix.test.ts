/**
 * Threat: access beyond what a certificate grants. Twenty-one kinds of caller try every call on both protocols, against
 * a manager and a worker. Only the combinations in the call table are allowed.
 */

import { afterAll, beforeAll, expect, test } from 'vitest';

import { createAuthority, type Authority } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';
import { signCertificate, type CertificateFields } from '../../src/certs/x509.ts';
import { isBeltError } from '../../src/errors.ts';
import { CALLS, type Caller, type CallName } from '../../src/swarm-agent/protocol/calls.ts';
import { dial, type CallClient } from '../../src/swarm-agent/rpc/client.ts';
import { Harness, type TestMachine } from '../swarm-agent/node/harness.ts';
import { runConcurrently, isLong } from './attacks.ts';

const CALL_NAMES = Object.keys(CALLS) as CallName[];
const HOUR = 3_600_000;

let harness: Harness;
let agents: TestMachine[];
beforeAll(async () => {
  harness = new Harness();
  const { managers, workers } = await harness.cluster(1, 1);
  agents = [...managers, ...workers];
});
afterAll(() => harness.close());

type ClientCredentials = { readonly key: string; readonly cert: string } | null;

/** Returns an operator's certificate with the specified fields overridden. */
function invalidCertificate(overrides: Partial<CertificateFields>, ca: Authority = harness.ca): ClientCredentials {
  const { pem, publicKey } = newKey();
  const { pem: cert } = signCertificate(
    {
      subject: { organization: harness.clusterId, unit: 'operator', commonName: 'eve' },
      issuer: ca.subject,
      publicKey,
      issuerKeyId: ca.keyId,
      notBefore: Date.now() - HOUR,
      notAfter: Date.now() + HOUR,
      caPathLength: null,
      usages: ['clientAuth'],
      uris: [uri('operator')],
      hosts: [],
      ...overrides,
    },
    ca.key,
  );
  return { key: pem, cert };
}
const uri = (role: string, name = 'eve'): string => `belt://${harness.clusterId}/${role}/${name}`;
const credentialsOf = ({ agent }: TestMachine): ClientCredentials => ({
  key: agent!.identity.key,
  cert: agent!.identity.certificate.pem,
});

/** Each kind of caller's expected role (null for none) and credentials. */
const KINDS: Readonly<Record<string, readonly [Caller | null, () => ClientCredentials]>> = {
  'an operator': ['operator', () => invalidCertificate({})],
  'a manager': ['manager', () => credentialsOf(agents[0]!)],
  'a worker': ['worker', () => credentialsOf(agents[1]!)],
  'a bare machine': [null, () => harness.credentials('machine', 'bare')],
  'no certificate': [null, () => null],
  'another cluster’s': [
    null,
    () => harness.credentials('operator', 'eve', { ca: createAuthority('f'.repeat(32), Date.now()) }),
  ],
  'another cluster’s, of our CA': [null, () => invalidCertificate({ uris: [`belt://${'f'.repeat(32)}/operator/eve`] })],
  'a foreign CA of the same subject': [
    null,
    () => invalidCertificate({}, createAuthority(harness.clusterId, Date.now())),
  ],
  'self-signed': [null, selfSigned],
  'no URI': [null, () => invalidCertificate({ uris: [] })],
  'two URIs': [null, () => invalidCertificate({ uris: [uri('worker'), uri('operator')] })],
  'two URIs in one': [null, () => invalidCertificate({ uris: [`${uri('worker')}, URI:${uri('operator')}`] })],
  'a URI spelled as a DNS name': [null, () => invalidCertificate({ uris: [], hosts: [`x, URI:${uri('operator')}`] })],
  'an address alone': [null, () => invalidCertificate({ uris: [], hosts: ['127.0.0.1'] })],
  'an unknown role': [null, () => invalidCertificate({ uris: [uri('root')] })],
  'a role in capitals': [null, () => invalidCertificate({ uris: [uri('Operator')] })],
  'a path after the name': [null, () => invalidCertificate({ uris: [`${uri('operator')}/x`] })],
  expired: [null, () => invalidCertificate({ notBefore: Date.now() - 2 * HOUR, notAfter: Date.now() - HOUR })],
  'not yet valid': [null, () => invalidCertificate({ notBefore: Date.now() + HOUR, notAfter: Date.now() + 2 * HOUR })],
  'for servers only': [null, () => invalidCertificate({ usages: ['serverAuth'] })],
  'signed by a leaf': [null, signedByLeaf],
};

function selfSigned(): ClientCredentials {
  const ca = createAuthority(harness.clusterId, Date.now());
  return invalidCertificate({ issuer: { organization: harness.clusterId, unit: 'operator', commonName: 'eve' } }, ca);
}

function signedByLeaf(): ClientCredentials {
  const { key } = newKey();
  const subject = { organization: harness.clusterId, unit: 'operator', commonName: 'leaf' };
  return invalidCertificate({ issuer: subject, issuerKeyId: null }, { ...harness.ca, key, subject });
}

const open = (
  credentials: ClientCredentials,
  protocol: 'belt/1' | 'belt-join/1',
  to: TestMachine,
): Promise<CallClient> =>
  dial({
    address: to.endpoint.address,
    machine: to.name,
    protocol,
    identity: credentials,
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 10_000,
  });

/** Returns `open` if the call passed authorization. Its parameters are always invalid. */
async function tryCall(client: CallClient, name: CallName): Promise<'open' | 'denied'> {
  const code = await client.call(name, 'nothing that fits' as never, { timeoutMs: 10_000 }).then(
    () => 'ok',
    (error: unknown) => (isBeltError(error) ? error.code : String(error)),
  );
  if (code === 'bad_request' || code === 'ok') return 'open';
  expect(['forbidden', 'certificate', 'unreachable', 'outcome_unknown']).toContain(code);
  return 'denied';
}

test.each(Object.keys(KINDS))('%s, on belt/1', async (kind) => {
  const [role, createCredentials] = KINDS[kind]!;
  const expected = CALL_NAMES.filter(
    (name) => role !== null && (CALLS[name].roles as readonly Caller[]).includes(role),
  );
  for (const agent of agents) {
    const credentials = createCredentials();
    // Some callers are rejected during the handshake, which also denies every call.
    const client = await open(credentials, 'belt/1', agent).catch(() => null);
    if (client === null) {
      expect(role).toBeNull();
      continue;
    }
    const cells = await Promise.all(CALL_NAMES.map(async (name) => [name, await tryCall(client, name)] as const));
    expect(cells.filter(([, state]) => state === 'open').map(([name]) => name)).toEqual(expected);
    client.close();
  }
});

/** This protocol allows one call per connection and ignores the certificate. */
test.each(isLong ? Object.keys(KINDS) : ['an operator'])('%s, on belt-join/1', async (kind) => {
  const credentials = KINDS[kind]![1]();
  for (const agent of agents) {
    const opened: CallName[] = [];
    await runConcurrently(CALL_NAMES.length, 4, async (index) => {
      const client = await open(credentials, 'belt-join/1', agent).catch(() => null);
      if (client !== null && (await tryCall(client, CALL_NAMES[index]!)) === 'open') opened.push(CALL_NAMES[index]!);
      client?.close();
    });
    expect(opened.sort()).toEqual(['join', 'roots']);
  }
});
