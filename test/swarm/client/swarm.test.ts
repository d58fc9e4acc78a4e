import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { AgentCache } from '../../../src/swarm/client/agent-cache.ts';
import { Swarm } from '../../../src/swarm/client/swarm.ts';
import { Harness, type TestMachine } from '../../swarm-agent/node/harness.ts';

/** The agent's port is fixed, so concurrent test runs need different loopback addresses. */
const ownAddress = (index) => `127.${76 + index}.${(process.pid >> 8) & 255}.${process.pid & 255}`;

let harness: Harness;
afterEach(() => harness.close());

/** A swarm as the operator remembers it: manager i is where `at[i]` is. */
function swarmOf(
  managers: readonly TestMachine[],
  at: readonly { readonly endpoint: { readonly address: string } }[],
): { swarm: Swarm; warnings: string[] } {
  const warnings: string[] = [];
  const { key, cert } = harness.credentials('operator', 'test');
  const cache = new AgentCache(join(harness.root, 'agents.json'));
  cache.learnManagers(
    managers.map(({ name, agent }, i) => ({
      name,
      id: agent!.identity.certificate.name,
      address: at[i]!.endpoint.address,
    })),
    null,
  );
  const credentials = { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] };
  const swarm = new Swarm({
    credentials,
    cache,
    machines: new Map(),
    active: null,
    contacted: [],
    peerings: [],
    signal: new AbortController().signal,
    warn: (message) => void warnings.push(message),
  });
  return { swarm, warnings };
}

test('the others are used and the wrong one is named, once', async () => {
  harness = new Harness();
  const {
    managers: [mg0, mg1, mg2],
    workers: [node0],
  } = await harness.cluster(3, 1);
  const { swarm, warnings } = swarmOf([mg0!, mg1!, mg2!], [mg0!, node0!, mg2!]);
  expect(await swarm.census()).toMatchObject({ reachable: ['mg0', 'mg2'] });
  expect((await swarm.cluster('cluster.nodes', {})).nodes).toHaveLength(4);
  swarm.forgetSurvey();
  await swarm.census();
  expect(warnings).toEqual([expect.stringMatching(/^mg1 .*certificate is for another machine/)]);
  swarm.close();
});

test('where for wrong certificates too few are left, that is what is told', async () => {
  harness = new Harness();
  const {
    managers: [mg0, mg1, mg2],
    workers: [node0],
  } = await harness.cluster(3, 1);
  const most = swarmOf([mg0!, mg1!, mg2!], [mg0!, node0!, node0!]).swarm;
  expect((await most.census()).reachable).toEqual(['mg0']);
  await expect(most.cluster('cluster.nodes', {})).rejects.toMatchObject({ code: 'certificate' });
  most.close();
  const all = swarmOf([mg0!, mg1!, mg2!], [node0!, node0!, node0!]).swarm;
  await expect(all.census()).rejects.toMatchObject({ code: 'certificate' });
  all.close();
});

test('a first manager that has written nothing yet is found, and no swarm is remembered', async () => {
  harness = new Harness();
  const host = ownAddress(1);
  const mg0 = await harness.machine('mg0', { address: `${host}:2378` });
  // The second of its first writes is refused: it leads, and knows neither node nor CA.
  await expect(harness.init(mg0, { mesh: '100.71.0.0/32' })).rejects.toThrow('Invalid mesh subnet');
  const { key, cert } = harness.credentials('operator', 'test');
  const cache = new AgentCache(join(harness.root, 'agents.json'));
  const swarm = new Swarm({
    credentials: { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] },
    cache,
    machines: new Map([['mg0', { name: 'mg0', publicIpv4: host, privateIpv4: null } as Machine]]),
    active: null,
    contacted: ['mg0'],
    peerings: [],
    signal: new AbortController().signal,
    warn: () => undefined,
  });
  expect(await swarm.survey()).toMatchObject({ voters: [{ name: 'mg0' }], reachable: ['mg0'], leader: 'mg0' });
  expect(cache.network).toBe(null);
  swarm.close();
});

test('managers that took the places of all that were remembered are found, and are told no secret', async () => {
  harness = new Harness();
  const host = ownAddress(2);
  await harness.init(await harness.machine('mg0', { address: `${host}:2378` }));
  const { key, cert } = harness.credentials('operator', 'test');
  const cache = new AgentCache(join(harness.root, 'agents.json'));
  cache.learnManagers([{ name: 'old', id: 'f'.repeat(32), address: '127.0.0.1:1' }], 'old');
  const warnings: string[] = [];
  const swarm = new Swarm({
    credentials: { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] },
    cache,
    machines: new Map([['mg0', { name: 'mg0', publicIpv4: host, privateIpv4: null } as Machine]]),
    active: null,
    contacted: ['mg0'],
    peerings: [],
    signal: new AbortController().signal,
    warn: (message) => void warnings.push(message),
  });
  expect((await swarm.cluster('cluster.nodes', {})).nodes.map(({ name }) => name)).toEqual(['mg0']);
  expect(warnings).toEqual([expect.stringContaining('now report: mg0')]);
  await expect(swarm.cluster('ca.rotate', { certificate: 'no', key: 'SECRET' })).rejects.toMatchObject({
    code: 'refused',
  });
  swarm.close();
});

test('what this release itself finds wrong is not taken for an older one’s refusal', async () => {
  harness = new Harness();
  const { managers } = await harness.cluster(1, 0);
  const { swarm } = swarmOf(managers, managers);
  const note = { name: 'groups', text: 'x'.repeat(70_000), revision: 0 };
  await expect(swarm.cluster('notes.write', note)).rejects.toMatchObject({
    code: 'usage',
    message: expect.stringMatching(/^notes\.write: text: /) as string,
  });
  swarm.close();
});
