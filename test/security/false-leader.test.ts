/** The CLI must not follow a non-manager or former manager that claims to be the leader. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';

import { readPem } from '../../src/certs/authority.ts';
import { factsOf, keyDigest } from '../../src/certs/identity.ts';
import { AgentCache } from '../../src/swarm/client/agent-cache.ts';
import { createAgentClient } from '../../src/swarm/client/agent-client.ts';
import { planRebuild } from '../../src/planning/recovery/rebuild-plan.ts';
import { Swarm } from '../../src/swarm/client/swarm.ts';
import { judgeLoss } from '../../src/planning/topology/quorum.ts';
import { Harness, until, type TestMachine } from '../swarm-agent/node/harness.ts';
import { type MaliciousAgent, startMaliciousAgent } from './malicious-agent.ts';

const IMPOSTOR_ID = 'e'.repeat(32);
const EPOCH = 5_000_000;

let harness: Harness;
let managers: TestMachine[];
let impostor: MaliciousAgent;
let swarm: Swarm;
let cache: AgentCache;
let impostorCredentials: { key: string; cert: string; serial: string };

beforeAll(async () => {
  harness = new Harness();
  ({ managers } = await harness.cluster(3));
});
afterAll(() => harness.close());
afterEach(async () => {
  swarm.close();
  await impostor.close();
});

/** The attacker's fabricated Raft group: itself alone, in an epoch that no other node knows. */
const raft = {
  state: 'leader',
  epoch: EPOCH,
  term: 1_000_000,
  leader: IMPOSTOR_ID,
  commitIndex: 1_000_000,
  appliedIndex: 1_000_000,
  lastIndex: 1_000_000,
  lastTerm: 1_000_000,
  logBytes: 1,
  snapshotIndex: 0,
  snapshotAgeMs: null,
  members: [{ id: IMPOSTOR_ID, name: 'mg3', address: '127.0.0.1:1', voter: true, datacenter: '' }],
};
const health = {
  machine: 'mg3',
  nodeId: IMPOSTOR_ID,
  role: 'manager',
  raft,
  session: null,
  epoch: EPOCH,
  certificateExpires: '2099-01-01T00:00:00Z',
  problems: [],
};

/** Caches four managers. The fourth has been demoted, and sends false claims with a certificate for `role`. */
async function cacheImpostor(
  role: 'worker' | 'manager' | 'machine',
  claims: object = health,
  name = IMPOSTOR_ID,
): Promise<void> {
  impostorCredentials = harness.credentials(role, name, { hosts: ['mg3', '127.0.0.1'] });
  impostor = await startMaliciousAgent(
    { ...impostorCredentials, roots: [harness.ca.certificate] },
    {
      'node.health': () => claims,
      'ca.rotate': () => ({ phase: 'none', renewed: 4, total: 4, waiting: [] }),
      'cluster.nodes': () => ({ nodes: [] }),
      'token.show': () => ({ token: 'BELT-1-liar' }),
      'node.leave': () => ({ changed: true }),
    },
  );
  const file = join(harness.root, 'agents.json');
  rmSync(file, { force: true });
  cache = new AgentCache(file);
  cache.learnManagers(
    [
      ...managers.map(({ name: manager, endpoint }, at) => ({
        name: manager,
        id: ids[at]!,
        address: endpoint.address,
      })),
      { name: 'mg3', id: IMPOSTOR_ID, address: impostor.address },
    ],
    'mg3',
  );
  const own = harness.credentials('operator', 'test');
  swarm = new Swarm({
    credentials: { clusterId: harness.clusterId, key: own.key, cert: own.cert, roots: [harness.ca.certificate] },
    cache,
    machines: new Map(),
    peerings: [],
    active: null,
    contacted: [],
    signal: AbortSignal.timeout(180_000),
    warn: () => undefined,
  });
}
let ids: string[];
beforeAll(() => {
  ids = managers.map(({ agent }) => agent!.identity.certificate.name);
});

describe.each(['worker', 'manager'] as const)('a demoted manager, with the certificate of a %s', (role) => {
  test('is ignored by the quorum guard, which still protects the real managers', async () => {
    await cacheImpostor(role);
    const { voters, reachable, leader, epoch } = await swarm.census();
    expect(voters.map(({ name }) => name)).toEqual(['mg0', 'mg1', 'mg2']);
    expect(reachable).toEqual(['mg0', 'mg1', 'mg2']);
    expect([leader, epoch]).toEqual([expect.stringMatching(/^mg[012]$/), 0]);
    const names = voters.map(({ name }) => name);
    expect(judgeLoss({ act: 'kill', voters: names, reachable, losing: ['mg1', 'mg2'] }).allowed).toBe(false);
  });

  test('is ignored even if it claims to lead the real group', async () => {
    const members = [...ids, IMPOSTOR_ID].map((id, at) => ({ ...raft.members[0]!, id, name: `mg${at}` }));
    await cacheImpostor(role, { ...health, epoch: 0, raft: { ...raft, epoch: 0, members } });
    const { voters, leader } = await swarm.census();
    expect(voters.map(({ name }) => name)).toEqual(['mg0', 'mg1', 'mg2']);
    expect(leader).toMatch(/^mg[012]$/);
  });

  test('receives no manager calls and never the CA key', async () => {
    await cacheImpostor(role);
    for (let times = 0; times < 5; times += 1) {
      swarm.forgetSurvey();
      expect((await swarm.cluster('token.show', { role: 'worker' })).token).not.toContain('liar');
    }
    await swarm.cluster('ca.rotate', { certificate: 'no', key: 'SECRET' }).catch(() => undefined);
    expect(impostor.received.map(({ call }) => call).filter((call) => call !== 'node.health')).toEqual([]);
  });

  test('does not displace the real managers in the cache', async () => {
    await cacheImpostor(role);
    // A survey that ends before the managers agree leaves the cache as it is.
    await until(async () => {
      swarm.forgetSurvey();
      await swarm.survey();
      return cache.managers.length !== 4;
    }, 'the cache is updated');
    expect(cache.managers.map(({ name }) => name)).toEqual(['mg0', 'mg1', 'mg2']);
    expect(cache.epoch).toBe(0);
  });
});

describe('a rebuild', () => {
  test.each([
    ['a worker', 'worker', IMPOSTOR_ID],
    ['a bare machine', 'machine', 'mg3'],
    ['an unknown manager', 'manager', 'f'.repeat(32)],
  ] as const)('does not start from %s that claims to be a manager', async (_who, role, name) => {
    await cacheImpostor(role, health, name);
    const answers = await swarm.healths(['mg3']);
    const input = {
      answers,
      survey: { voters: [], reachable: [], left: [], leader: null, epoch: 0, wrong: [], agreed: false },
      machines: new Set(['mg3']),
      known: new Set(cache.managers.map(({ id }) => id)),
      epoch: 0,
      from: null,
      force: false,
      replacements: [],
    };
    expect(() => planRebuild(input)).toThrow('no manager is reachable');
    expect(() => planRebuild({ ...input, from: 'mg3' })).toThrow('mg3 is not a reachable manager');
  });

  test('ignores an implausible epoch', async () => {
    await cacheImpostor('worker', { ...health, epoch: 2 ** 52 });
    const answers = await swarm.healths(['mg0', 'mg3']);
    const plan = planRebuild({
      answers,
      survey: { voters: [], reachable: [], left: [], leader: null, epoch: 0, wrong: [], agreed: false },
      machines: new Set(['mg0', 'mg3']),
      known: new Set(ids),
      epoch: 0,
      from: 'mg0',
      force: true,
      replacements: [],
    });
    expect(plan.epoch).toBe(1);
  });
});

test('does not call an agent whose certificate is known to be revoked', async () => {
  await cacheImpostor('manager');
  expect((await swarm.healths(['mg3']))[0]?.health?.role).toBe('manager');
  cache.learnRevoked([{ serial: impostorCredentials.serial, role: 'worker' }], null, Date.now());
  await expect(swarm.node('mg3', 'node.facts', {})).rejects.toMatchObject({
    code: 'certificate',
    message: expect.stringContaining('is revoked') as string,
  });
  expect((await swarm.healths(['mg3']))[0]?.health).toBeNull();
});

test('issues a leaving node a certificate only for the key that bootstrap pinned', async () => {
  await cacheImpostor('worker');
  const leave = async (): Promise<unknown> => {
    await swarm.forget('mg3', {}, () => 'another');
    return impostor.received.at(-1)?.params;
  };
  expect(await leave()).toEqual({});
  cache.learnAgents([{ machine: 'mg3', key: keyDigest(readPem(impostorCredentials.cert)), expires: null }]);
  expect(await leave()).toEqual({ certificate: 'another' });
});

test('sends no secret unless enough known managers confirm the membership', async () => {
  await cacheImpostor('manager');
  cache.learnManagers(
    [
      ...cache.managers.filter(({ name }) => name === 'mg0' || name === 'mg3'),
      ...['a', 'b', 'c'].map((letter) => ({ name: `gone${letter}`, id: letter.repeat(32), address: '127.0.0.1:1' })),
    ],
    null,
  );
  await expect(swarm.cluster('ca.rotate', { certificate: 'no', key: 'SECRET' })).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringContaining('Refusing to send a secret') as string,
  });
});

test('sends no manager call to a worker, even if the node ID matches', async () => {
  await cacheImpostor('worker');
  const { key, cert } = harness.credentials('operator', 'test');
  const own = { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] };
  const client = createAgentClient(own, { identify: factsOf });
  const target = { machine: 'mg3', address: impostor.address, nodeId: IMPOSTOR_ID };
  try {
    await client.call(target, 'node.health', {}).catch(() => undefined);
    const response = client.cluster([{ ...target, role: 'manager' }], 'token.show', { role: 'worker' });
    await expect(response).rejects.toThrow('the agent is a worker, not a manager');
    expect(impostor.received.map(({ call }) => call)).not.toContain('token.show');
  } finally {
    client.close();
  }
});
