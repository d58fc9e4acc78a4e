/**
 * Neither a node's report nor Docker's state can escalate a role. Regression: a worker that once reported a manager's
 * Docker node ID as its own became a manager, with operator rights and the CA key.
 */
import { createPrivateKey, generateKeyPairSync } from 'node:crypto';

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { createCsr } from '../../src/certs/csr.ts';
import { readPem } from '../../src/certs/authority.ts';
import { factsOf } from '../../src/certs/identity.ts';
import type { EngineReport, EngineProof } from '../../src/swarm-agent/protocol/engine-report.ts';
import { hasUniqueAddress } from '../../src/swarm-agent/engine/claims.ts';
import { proofText, signWithEngineKey, proofProblem } from '../../src/swarm-agent/engine/node-proof.ts';
import { dial, type CallClient } from '../../src/swarm-agent/rpc/client.ts';
import { EngineWorld, proofBy, swarmCa, type FakeEngine } from '../fakes/engine-swarm.ts';
import { Harness, until, type TestMachine } from '../swarm-agent/node/harness.ts';

let harness: Harness;
let engines: Map<string, FakeEngine>;
let managers: TestMachine[];
let attacker: TestMachine;
let client: CallClient;

beforeAll(async () => {
  const engineSimulation = new EngineWorld();
  harness = new Harness({
    engineOf: (name) => engineSimulation.engines.get(name) ?? engineSimulation.engine(name, '127.0.0.1'),
  });
  const created = await harness.cluster(3, 2);
  ({ engines } = engineSimulation);
  ({ managers } = created);
  attacker = created.workers[0]!;
  await until(async () => {
    const nodes = await harness.nodes(managers[0]!);
    return nodes.every(({ dockerId, becoming }) => dockerId !== null && becoming === null);
  }, 'every engine is verified and has its role');
  // Wait out the period in which any new engine ID is refused, or the attempts below would fail for that reason.
  await new Promise((resolve) => setTimeout(resolve, 5_100));
});
afterAll(() => harness.close());

const row = async (name: string) => (await harness.nodes(managers[0]!)).find((node) => node.name === name)!;
const idOf = (machine: TestMachine): string => machine.agent!.identity.certificate.name;
const report = (change: Partial<EngineReport>): EngineReport => ({
  version: '20.10',
  swarm: 'active',
  dockerId: null,
  isManager: false,
  tokens: null,
  proof: null,
  ...change,
});

beforeEach(async () => {
  const { key, certificate } = attacker.agent!.identity;
  client?.close();
  client = await dial({
    address: managers[0]!.endpoint.address,
    machine: 'mg0',
    protocol: 'belt/1',
    identity: { key, cert: certificate.pem },
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 30_000,
  });
});

/** Returns the attacker's recorded role and Docker node ID, and the role of the certificate that it can obtain. */
async function outcome(): Promise<unknown> {
  const { role, dockerId } = await row(attacker.name);
  const csr = createCsr(createPrivateKey(attacker.agent!.identity.key), idOf(attacker));
  const { certificate } = await client.call('member.renew', { csr }, { timeoutMs: 30_000 });
  return { role, dockerId, certificate: factsOf(readPem(certificate)).role };
}
const originalState = (): unknown => ({
  role: 'worker',
  dockerId: engines.get(attacker.name)!.dockerId,
  certificate: 'worker',
});

describe('a worker that claims another node’s engine', () => {
  const others = ['mg0', 'mg1', 'node1', 'nobody'];
  test.each(others)('is rejected with any proof for the engine of %s', async (name) => {
    const ownEngine = engines.get(attacker.name)!;
    const other = engines.get(name);
    const dockerId = other?.dockerId ?? 'd999';
    const { nonce = '' } = (await client.call('engine.report', report({ dockerId }))) as { nonce?: string };
    const claim = { cluster: harness.clusterId, node: idOf(attacker), dockerId, nonce };
    const text = proofText(claim);
    const proofs: (EngineProof | null)[] = [
      null,
      await ownEngine.prove(text),
      proofBy(swarmCa(), ownEngine.swarm!.id, dockerId, text),
      proofBy(ownEngine.swarm!.ca, ownEngine.swarm!.id, ownEngine.dockerId!, text),
      proofBy(ownEngine.swarm!.ca, ownEngine.swarm!.id, dockerId, proofText({ ...claim, nonce: '' })),
      // A stolen proof, which the other engine signed for another node.
      (await other?.prove(proofText({ ...claim, node: 'f'.repeat(32) }))) ?? null,
      // A proof with the other engine's key, as from a cloned disk. The other node already holds the ID.
      (await other?.prove(text)) ?? null,
    ];
    for (const proof of proofs)
      expect(await client.call('engine.report', report({ dockerId, proof }))).toMatchObject({ settled: false });
    expect(await outcome()).toEqual(originalState());
  });

  test('changes nothing by reporting a manager engine with the tokens of its own swarm', async () => {
    const tokens = { swarmId: 'evil', worker: 'w', manager: 'm', autolock: true };
    for (const swarm of ['active', 'inactive', 'pending', 'error'] as const)
      await client.call('engine.report', report({ swarm, isManager: true, tokens, dockerId: 'd999' }));
    expect(await outcome()).toEqual(originalState());
  });

  test('stays a worker after docker node promote, until an operator confirms', async () => {
    const { dockerId } = engines.get('node1')!;
    await engines.get('mg0')!.updateNode(dockerId!, { role: 'manager' });
    const warning = await until(async () => {
      const { warnings } = await harness.client.cluster([managers[0]!.endpoint], 'cluster.status', {});
      return warnings.find((line) => line.includes('belt swarm promote node1'));
    }, 'status warns about the promotion');
    expect(warning).toContain('was promoted with docker');
    expect((await row('node1')).role).toBe('worker');
    await harness.client.cluster([managers[0]!.endpoint], 'nodes.promote', { node: 'node1' });
    await until(async () => (await row('node1')).managerStatus === 'reachable', 'the confirmed node is a manager');
  });
});

describe('engine identity proofs', () => {
  const ca = swarmCa();
  const claim = { cluster: 'c', node: 'n', dockerId: 'd1', nonce: 'x' };
  const swarm = { swarmId: 's', trustRoot: ca.pem };
  const now = Date.now();
  const proof = proofBy(ca, 's', 'd1', proofText(claim));
  test.each<[string, EngineProof, Partial<typeof claim>, string | null]>([
    ['a valid proof', proof, {}, null],
    ['of a manager', proofBy(ca, 's', 'd1', proofText(claim), { unit: 'swarm-manager' }), {}, null],
    ['of another node', proof, { node: 'm' }, 'its signature is invalid'],
    ['of another cluster', proof, { cluster: 'k' }, 'its signature is invalid'],
    ['for another nonce', proof, { nonce: 'y' }, 'its signature is invalid'],
    ['of another engine', proof, { dockerId: 'd2' }, 'its certificate belongs to d1'],
    ['of another swarm', proofBy(ca, 't', 'd1', proofText(claim)), {}, 'its certificate belongs to another swarm'],
    [
      'of another kind',
      proofBy(ca, 's', 'd1', proofText(claim), { unit: 'x' }),
      {},
      'its certificate belongs to another swarm',
    ],
    [
      'that has expired',
      proofBy(ca, 's', 'd1', proofText(claim), { lifeMs: -7_200_000 }),
      {},
      'its certificate is expired or not yet valid',
    ],
    [
      'of another CA',
      proofBy(swarmCa(), 's', 'd1', proofText(claim)),
      {},
      "its certificate is not signed by this swarm's CA",
    ],
    ['without a certificate', { ...proof, certificate: 'x' }, {}, 'it presented no certificate'],
    ['the CA itself', { ...proof, certificate: ca.pem }, {}, "its certificate is not signed by this swarm's CA"],
  ])('%s', (_what, given, change, reason) => {
    expect(proofProblem(given, { ...claim, ...change }, swarm, now)).toBe(reason);
  });

  test('signs with a swarmkit key that has PEM headers, but not with an encrypted key', () => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    for (const type of ['pkcs8', 'sec1'] as const) {
      const pem = privateKey.export({ type, format: 'pem' }) as string;
      const withHeaders = pem.replace('-----\n', '-----\nkek-version: 0\nraft-dek: EiDJbX7i5eC9r/7ct+tzTHhFA==\n\n');
      expect(signWithEngineKey(withHeaders, 'text')).not.toBeNull();
    }
    const encrypted = privateKey.export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'x',
    }) as string;
    expect(signWithEngineKey(encrypted, 'text')).toBeNull();
    expect(signWithEngineKey('', 'text')).toBeNull();
  });
});

describe('an engine with an encrypted key is identified only by a unique address', () => {
  const node = { id: 'a', address: '10.0.0.1:2378', publicIpv4: null, privateIpv4: null };
  const other = { ...node, id: 'b', address: '10.0.0.2:2378' };
  const docker = [
    { id: 'd1', address: '10.0.0.1' },
    { id: 'd2', address: '10.0.0.2' },
  ];
  test.each([
    ['its own', 'd1', '10.0.0.1', docker, [node, other], true],
    ['its own, as an IPv4-mapped address', 'd1', '::ffff:10.0.0.1', docker, [node, other], true],
    ['another’s', 'd2', '10.0.0.1', docker, [node, other], false],
    ['connecting from another node’s address', 'd2', '10.0.0.2', docker, [node, other], false],
    ['an unknown source address', 'd1', null, docker, [node, other], false],
    ['a loopback address', 'd1', '127.0.0.1', [{ id: 'd1', address: '127.0.0.1' }], [node], false],
    [
      'two engines behind one NAT',
      'd1',
      '9.9.9.9',
      docker.map((one) => ({ ...one, address: '9.9.9.9' })),
      [node],
      false,
    ],
    [
      'two nodes behind one NAT',
      'd1',
      '9.9.9.9',
      [{ id: 'd1', address: '9.9.9.9' }],
      [node, { ...other, publicIpv4: '9.9.9.9' }],
      false,
    ],
  ])('%s', (_what, dockerId, from, list, nodes, trusted) => {
    expect(hasUniqueAddress(dockerId, from, list, node, nodes)).toBe(trusted);
  });
});
