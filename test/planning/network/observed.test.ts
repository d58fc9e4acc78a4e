import { expect, test } from 'vitest';

import { observedNetwork } from '../../../src/planning/network/observed.ts';

const PRIVATE = { kind: 'private', mtu: { path: 1500, overlay: 1450 } };
const bridge = (mtu) => ({ name: 'docker_gwbridge', address: '172.18.0.1', prefix: 16, mtu });
const server = (mtu, more) => ({
  interfaces: [{ name: 'eth0', address: '10.0.0.5', prefix: 24, mtu }, bridge(1500)],
  engine: '10.0.0.5',
  wanted: { advertise: '10.0.0.5' },
  ...more,
});
const observe = (report, plan = PRIVATE, ingress = 1500) =>
  observedNetwork(plan, new Map([['h1', report]]), [{ name: 'ingress', subnets: [], mtu: ingress }]);

test('has no warning if Docker matches the machine', () => {
  expect(observe(server(1500))).toMatchObject({ mtu: PRIVATE.mtu, warnings: [] });
});

test("reports the interface's MTU, and the networks that exceed it", () => {
  const { mtu, warnings } = observe(server(1400));
  expect(mtu).toEqual({ path: 1400, overlay: 1350 });
  expect(warnings).toEqual([expect.stringMatching(/docker_gwbridge.*1500/), expect.stringMatching(/ingress.*1350/)]);
});

test("derives the path's MTU from the mesh interface", () => {
  const interfaces = [{ name: 'belt0', address: '10.0.0.5', prefix: 10, mtu: 1320 }];
  const mesh = { kind: 'mesh', mtu: { path: 1500, overlay: 1370 } };
  expect(observe(server(0, { interfaces }), mesh, 1270)).toMatchObject({
    mtu: { path: 1400, overlay: 1270 },
    warnings: [],
  });
});

test('reports the address that Docker advertises after the machine has lost it', () => {
  const { engines, warnings } = observe(server(1500, { engine: '10.0.0.4' }));
  expect(engines.get('h1').address).toBe('10.0.0.4');
  expect(warnings).toEqual([expect.stringMatching(/advertises 10\.0\.0\.4.*10\.0\.0\.5/)]);
});

test('reports a route that the bridge hides', () => {
  expect(observe(server(1500, { externalRoutes: ['172.18.0.0/16'] })).warnings).toEqual([
    expect.stringContaining('hides its route to 172.18.0.0/16'),
  ]);
});
