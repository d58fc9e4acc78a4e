/** Adapts the MTU of Docker's built-in networks to the mesh, unless they are in use. */
import { beforeEach, expect, test } from 'vitest';

import { type NetworkCall, sizeBridge, sizeIngress } from '../../../src/swarm-agent/engine/overlay-mtu.ts';

const MTU = 'com.docker.network.driver.mtu';
let existing: Record<string, object>;
let requests: string[];
const call: NetworkCall = (method, path, body) => {
  requests.push(`${method} ${path}`);
  if (method === 'GET') return Promise.resolve(existing[path] ?? (path === '/services' ? [] : null));
  const name = path === '/networks/create' ? (body as { Name: string }).Name : path.split('/').at(-1);
  existing[`/networks/${name}`] = body ?? {};
  return Promise.resolve({});
};
beforeEach(() => {
  existing = {};
  requests = [];
});

test('creates the bridge with a smaller MTU, once', async () => {
  await sizeBridge(call, 1370);
  await sizeBridge(call, 1370);
  expect(existing['/networks/docker_gwbridge']).toMatchObject({ Driver: 'bridge', Options: { [MTU]: '1370' } });
  expect(requests.filter((one) => !one.startsWith('GET'))).toEqual(['POST /networks/create']);
});

test('recreates a bridge with another MTU only if no container uses it', async () => {
  existing['/networks/docker_gwbridge'] = { Options: {}, Containers: { c1: {} } };
  await sizeBridge(call, 1370);
  expect(requests).toEqual(['GET /networks/docker_gwbridge']);
  existing['/networks/docker_gwbridge'] = { Options: {}, Containers: {} };
  await sizeBridge(call, 1370);
  expect(requests.slice(-2)).toEqual(['DELETE /networks/docker_gwbridge', 'POST /networks/create']);
});

test('recreates ingress with the same subnet, unless services publish ports through it', async () => {
  const IPAM = { Config: [{ Subnet: '10.50.0.0/20' }] };
  const ingress = { Options: {}, IPAM };
  existing = { '/networks/ingress': ingress, '/services': [{ Endpoint: { Ports: [{ PublishMode: 'ingress' }] } }] };
  await sizeIngress(call, 1370);
  expect(existing['/networks/ingress']).toBe(ingress);
  existing['/services'] = [{ Endpoint: { Ports: [{ PublishMode: 'host' }] } }, {}];
  await sizeIngress(call, 1370);
  expect(existing['/networks/ingress']).toMatchObject({ Ingress: true, IPAM, Options: { [MTU]: '1370' } });
  // Docker refuses a new ingress network while the old one is being removed.
  existing['/networks/ingress'] = ingress;
  let refusals = 2;
  const slow: NetworkCall = (method, path, body) =>
    method === 'POST' && refusals-- > 0 ? Promise.reject(new Error('already exists')) : call(method, path, body);
  await sizeIngress(slow, 1370, () => Promise.resolve());
  expect(existing['/networks/ingress']).toMatchObject({ IPAM, Options: { [MTU]: '1370' } });
  // If a leader died between the delete and the create, the next leader creates the network.
  delete existing['/networks/ingress'];
  await sizeIngress(call, 1370);
  expect(existing['/networks/ingress']).toMatchObject({ Ingress: true });
});
