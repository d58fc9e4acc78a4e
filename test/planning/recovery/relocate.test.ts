/** Which server gets each node and each copy of data. */
import { expect, test } from 'vitest';

import { intoMesh, relocate, relocateNetwork } from '../../../src/planning/recovery/relocate.ts';

const nodes = [
  { name: 'app10', role: 'worker', availability: 'active', labels: { db: 'yes', tier: 'data' } },
  { name: 'app2', role: 'worker', availability: 'active', labels: {} },
  { name: 'mg0', role: 'manager', availability: 'drain', labels: { tier: 'control' } },
];

function onto(servers, saved = ['app10'], recorded = saved) {
  const copies = recorded.map((node) => ({ node, state: 'current', backup: saved.includes(node) ? { node } : null }));
  return relocate(
    {
      nodes,
      copies: saved.map((node) => ({ name: 'db', node })),
      data: [{ name: 'db', copies, retained: [] }],
    } as never,
    servers,
  );
}

test('one server becomes an active manager with all labels and data', () => {
  expect(onto(1)).toMatchObject({
    nodes: [{ name: 'mg0', availability: 'active', labels: { db: 'yes', tier: 'control' } }],
    copies: [{ node: 'mg0' }],
    data: [{ copies: [{ node: 'mg0' }] }],
  });
});

test('a worker takes over before a manager does', () => {
  expect(onto(2)).toMatchObject({ nodes: [{ availability: 'drain' }, { name: 'app2' }], copies: [{ node: 'app2' }] });
});

test('reports a second copy for one server, and retains its backup', () => {
  expect(onto(2, ['app10', 'app2'])).toMatchObject({
    omitted: [{ node: 'app10' }],
    data: [{ copies: [{ node: 'app2' }], retained: [{ node: 'app10' }] }],
  });
});

test('an empty copy gives way to the restored one', () => {
  expect(onto(1, ['app10'], ['mg0', 'app10']).data).toMatchObject([
    { copies: [{ node: 'mg0', backup: { node: 'app10' } }] },
  ]);
});

test('refuses more servers than nodes', () => {
  expect(() => onto(4)).toThrow(/3 nodes/);
});

test("a backup without Docker's state or a mesh keeps its network", () => {
  const saved = { agents: { mesh: null, nodes }, docker: null };
  expect(relocateNetwork(saved, ['mg0'], '10.0.0.4')).toEqual(saved);
});

test('a swarm enters the same mesh on a rerun, and avoids the range of Tailscale', () => {
  const saved = { agents: { clusterId: 'c1', mesh: null }, docker: { facts: { address: '203.0.113.1' } } };
  const { agents, docker } = intoMesh(saved, 'mg0', ['203.0.113.7']);
  expect(agents.mesh).toEqual({ subnet: expect.stringMatching(/^100\./), kept: [[docker.facts.address, 'mg0']] });
  expect(intoMesh(saved, 'mg0', ['203.0.113.7', docker.facts.address]).agents).toEqual(agents);
  expect(intoMesh(saved, 'mg0', ['100.100.0.7']).agents.mesh.subnet).toMatch(/^10\.[1-9]/);
});
