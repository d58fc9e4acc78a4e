/** Adapts the MTU of Docker's built-in networks to the mesh, unless they are in use. */
import { beforeEach, expect, test } from 'vitest';

import { type NetworkCall, sizeBridge, sizeIngress } from '../../../src/swarm-agent/engine/overlay-mtu.ts';

const MTU = 'com.docker.network.driver.mtu';
let there: Record<string, object>;
let asked: string[];
const call: NetworkCall = (method, path, body) => {
  asked.push(`${method} ${path}`);
  if (method === 'GET') return Promise.resolve(there[path] ?? (path === '/services' ? [] : null));
  const name = path === '/networks/create' ? (body as { Name: string }).Name : path.split('/').at(-1);
  there[`/networks/${name}`] = body ?? {};
  return Promise.resolve({});
};
beforeEach(() => {
  there = {};
  asked = [];
});

test('creates the bridge with a smaller MTU, once', async () => {
  await sizeBridge(call, 1370);
  await sizeBridge(call, 1370);
  expect(there['/networks/docker_gwbridge']).toMatchObject({ Driver: 'bridge', Options: { [MTU]: '1370' } });
  expect(asked.filter((one) => !one.startsWith('GET'))).toEqual(['POST /networks/create']);
});

test('recreates a bridge with another MTU only if no container uses it', async () => {
  there['/networks/docker_gwbridge'] = { Options: {}, Containers: { c1: {} } };
  await sizeBridge(call, 1370);
  expect(asked).toEqual(['GET /networks/docker_gwbridge']);
  there['/networks/docker_gwbridge'] = { Options: {}, Containers: {} };
  await sizeBridge(call, 1370);
  expect(asked.slice(-2)).toEqual(['DELETE /networks/docker_gwbridge', 'POST /networks/create']);
});

test('recreates ingress with the same subnet, unless services publish ports through it', async () => {
  const IPAM = { Config: [{ Subnet: '10.50.0.0/20' }] };
  const ingress = { Options: {}, IPAM };
  there = { '/networks/ingress': ingress, '/services': [{ Endpoint: { Ports: [{ PublishMode: 'ingress' }] } }] };
  await sizeIngress(call, 1370);
  expect(there['/networks/ingress']).toBe(ingress);
  there['/services'] = [{ Endpoint: { Ports: [{ PublishMode: 'host' }] } }, {}];
  await sizeIngress(call, 1370);
  expect(there['/networks/ingress']).toMatchObject({ Ingress: true, IPAM, Options: { [MTU]: '1370' } });
  // Docker refuses a new ingress network while the old one is being removed.
  there['/networks/ingress'] = ingress;
  let refusals = 2;
  const slow: NetworkCall = (method, path, body) =>
    method === 'POST' && refusals-- > 0 ? Promise.reject(new Error('already exists')) : call(method, path, body);
  await sizeIngress(slow, 1370, () => Promise.resolve());
  expect(there['/networks/ingress']).toMatchObject({ IPAM, Options: { [MTU]: '1370' } });
  // If a leader died between the delete and the create, the next leader creates the network.
  delete there['/networks/ingress'];
  await sizeIngress(call, 1370);
  expect(there['/networks/ingress']).toMatchObject({ Ingress: true });
});
