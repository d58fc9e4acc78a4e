/** Adapts Docker's built-in networks to the machine's MTU and routes, unless they are in use. */
import { beforeEach, expect, test } from 'vitest';

import { readExternalRoutes } from '../../../src/net/routes.ts';
import { prepareBridge } from '../../../src/swarm-agent/engine/gateway-bridge.ts';
import { type NetworkCall, sizeIngress } from '../../../src/swarm-agent/engine/overlay-mtu.ts';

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
  existing = { '/info': {}, '/networks': [{ Name: 'bridge', IPAM: { Config: [{ Subnet: '172.17.0.0/16' }] } }] };
  requests = [];
});

const sizeBridge = (api, mtu) => prepareBridge(api, { mtu, routes: [], overlayPools: [] });

async function subnetFor(routes, overlayPools = []) {
  await prepareBridge(call, { mtu: undefined, routes, overlayPools });
  return existing['/networks/docker_gwbridge']?.IPAM.Config[0].Subnet;
}

test.each([
  [['10.0.0.0/8'], undefined],
  [['172.18.0.0/16'], '172.19.0.0/16'],
  [['172.18.5.0/24', '172.19.0.0/24'], '172.20.0.0/16'],
  [['172.16.0.0/12', '192.168.1.0/24'], '192.168.16.0/20'],
  [['172.16.0.0/12', '192.168.0.0/16'], undefined],
])('with routes to %s, the bridge gets the subnet %s', async (routes, subnet) => {
  expect(await subnetFor(routes)).toBe(subnet);
});

test("takes the bridge's subnet from the engine's own pools, and avoids the swarm's", async () => {
  existing['/info'] = { DefaultAddressPools: [{ Base: '10.9.0.0/16', Size: 24 }] };
  expect(await subnetFor(['10.9.0.0/24'], ['10.9.1.0/24'])).toBe('10.9.2.0/24');
});

test('moves an unused bridge only if it hides a route', async () => {
  existing['/networks/docker_gwbridge'] = { IPAM: { Config: [{ Subnet: '172.25.0.0/16' }] } };
  expect(await subnetFor(['172.18.0.0/16'])).toBe('172.25.0.0/16');
  expect(await subnetFor(['172.25.1.0/24'])).toBe('172.18.0.0/16');
});

test("tells a route through a gateway from the bridge's own route to the same subnet", () => {
  const row = (name, destination, mask) => [name, destination, '0', '0001', 0, 0, 0, mask].join('\t');
  const own = ['Iface', row('docker_gwbridge', '000012AC', '0000FFFF'), row('tun0', '00000080', '00000080')];
  expect(readExternalRoutes(own.join('\n'))).toEqual([]);
  expect(readExternalRoutes([...own, row('eth0', '000012AC', '0000FFFF')].join('\n'))).toEqual(['172.18.0.0/16']);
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
