/** A machine that joins later may have routes that conflict with the swarm's existing address ranges. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import type { EngineRequest } from '../../../src/swarm/client/engine-call.ts';
import type { Swarm } from '../../../src/swarm/client/swarm.ts';
import { checkRoutes, chooseBlocks, chooseMesh, readSwarmBlocks } from '../../../src/swarm/network/subnets.ts';

const network = (Name: string, Subnet: string) => ({ Name, IPAM: { Config: [{ Subnet, Gateway: '' }] } });

/** Docker's API responses for a swarm whose first members had no route into 10.0.0.0/8. */
const docker = async ({ path }: EngineRequest): Promise<unknown> =>
  path === '/swarm'
    ? { ID: 'x', DefaultAddrPool: ['10.0.0.0/8'], SubnetSize: 24 }
    : [network('ingress', '10.0.0.0/24'), network('back', '10.0.1.0/24'), { Name: 'none', IPAM: { Config: null } }];

/** A machine with a private address, Docker's bridge and these additional routes. */
function swarmWithRoutes(...routes: string[]): Pick<Swarm, 'node'> {
  const interfaces = [
    { name: 'eth0', address: '172.31.0.7', prefix: 20, mtu: 9001 },
    { name: 'docker0', address: '10.0.1.1', prefix: 24, mtu: 1500 },
    { name: 'belt0', address: '100.70.0.4', prefix: 16, mtu: 1420 },
  ];
  const all = ['172.31.0.0/20', '10.0.1.0/24', '100.70.0.0/16', ...routes];
  return { node: async () => ({ caller: null, interfaces, routes: all }) } as unknown as Pick<Swarm, 'node'>;
}

test.each<[string, string[], string]>([
  ['no conflicting route', ['192.168.0.0/16'], 'joins'],
  ['a route to all of a network', ['10.0.0.0/16'], 'refused: the overlay network ingress (10.0.0.0/24)'],
  ['a route to one address in it', ['10.0.1.9/32'], 'refused: the overlay network back (10.0.1.0/24)'],
  ['a route to an unallocated part of the pool', ['10.8.0.0/24'], 'warned of 10.8.0.0/24'],
  ['a route that the managers have too', ['10.1.0.0/16'], 'joins'],
  ['a route into the mesh', ['100.70.3.0/24'], "refused: the cluster's mesh (100.70.0.0/16)"],
])('a joining machine with %s', async (_what, routes, expected) => {
  const blocks = await readSwarmBlocks({ ...swarmWithRoutes('10.1.0.0/16'), engine: docker }, 'mg0', '100.70.0.0/16');
  const result = await checkRoutes(swarmWithRoutes(...routes), 'node9', blocks).then(
    ([warning]) => (warning === undefined ? 'joins' : `warned of ${/ route to (\S+),/.exec(warning)?.[1]}`),
    ({ code, message }: BeltError) => `${code}: ${message.split(' overlaps ')[1]}`,
  );
  expect(result).toBe(expected);
});

test('checks routes only against the mesh subnet if Docker does not respond', async () => {
  const unreachable = async (): Promise<never> => Promise.reject(new BeltError('engine', 'no leader'));
  const malformed = async (): Promise<unknown> => ({ message: 'page not found' });
  for (const engine of [unreachable, malformed])
    expect(await readSwarmBlocks({ ...swarmWithRoutes(), engine }, 'mg0', '100.70.0.0/16')).toEqual({
      used: [{ block: '100.70.0.0/16', by: "the cluster's mesh" }],
      pools: [],
      managerRoutes: [],
    });
  expect(await checkRoutes(swarmWithRoutes('10.0.0.0/8'), 'node9', { used: [], pools: [], managerRoutes: [] })).toEqual(
    [],
  );
});

test('checks a configured pool against every machine’s routes, or chooses a free pool', async () => {
  const choose = (route: string, pools?: string[]) =>
    chooseBlocks({
      swarm: {
        ...swarmWithRoutes(route),
        cache: { bootstrapped: ['mg0'] },
        privateAddresses: () => ['172.31.0.7'],
      } as never,
      cluster: { id: 'c', name: 'c', docker: pools && { pools } },
      signal: AbortSignal.timeout(180_000),
      limit: 5,
    });
  await expect(choose('10.210.8.0/24', ['10.210.0.0/16 26'])).rejects.toMatchObject({ code: 'config', machine: 'mg0' });
  expect(await choose('10.211.0.0/16', ['10.210.0.0/16 26'])).toEqual({ pools: [], mesh: undefined });
  // 10.0.1.0/24 belongs to the machine's bridge, and the other block is a corporate route.
  expect(await choose('10.16.0.0/12')).toEqual({ pools: ['10.32.0.0/12'], mesh: undefined });
});

test('refuses a machine whose Docker bridge overlaps a manager’s address, but accepts a LAN bridge', async () => {
  const check = (name: string) => {
    const interfaces = [{ name, address: '172.17.0.1', prefix: 16, mtu: 1500 }];
    const joiner = { node: async () => ({ interfaces, routes: ['172.17.0.0/16'] }) } as unknown as Pick<Swarm, 'node'>;
    const blocks = { used: [{ block: '10.0.0.0/24', by: 'ingress' }], pools: [], managerRoutes: [] };
    return checkRoutes(joiner, 'node9', blocks, ['172.31.0.5:2378', '172.17.3.5:2378']);
  };
  await expect(check('docker0')).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringMatching(/^node9 cannot reach the manager at 172.17.3.5, .* docker0 /),
  });
  expect(await check('br-lan')).toEqual([]);
});

test('refuses a machine with Tailscale only if the mesh is in 100.64.0.0/10', async () => {
  const interfaces = [{ name: 'tailscale0', address: '100.101.0.9', prefix: 32, mtu: 1280 }];
  const joiner = { node: async () => ({ interfaces, routes: [] }) } as unknown as Pick<Swarm, 'node'>;
  const check = (block: string) =>
    checkRoutes(joiner, 'node9', { used: [{ block, by: "the cluster's mesh" }], pools: [], managerRoutes: [] });
  await expect(check('100.70.0.0/16')).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringMatching(/^node9 runs Tailscale, which drops/),
  });
  expect(await check('10.82.0.0/16')).toEqual([]);
});

test('a mesh next to another VPN avoids overlay subnets and address pools', async () => {
  const access = (engine: typeof docker, pools?: string[]) => ({
    swarm: {
      ...swarmWithRoutes('100.101.0.9/32'),
      engine,
      cache: { bootstrapped: ['mg0'] },
      privateAddresses: () => [],
    } as never,
    cluster: { id: 'c', name: 'c', mesh: true, docker: pools && { pools } },
    signal: AbortSignal.timeout(180_000),
    limit: 5,
  });
  const { mesh = '' } = await chooseBlocks(access(docker));
  expect(mesh).toMatch(/^10\./);
  const next = mesh.replace(/^10\.(\d+)/, (_, second) => `10.${(Number(second) + 1) % 256}`);
  expect((await chooseBlocks(access(docker, [`${mesh} 24`]))).mesh).toBe(next);
  const having24 = async ({ path }: EngineRequest) =>
    path === '/swarm' ? { DefaultAddrPool: ['10.0.0.0/8'] } : [network('back', mesh.replace('/16', '/24'))];
  const pooled = async ({ path }: EngineRequest) => (path === '/swarm' ? { DefaultAddrPool: [mesh] } : []);
  for (const engine of [having24, pooled]) expect(await chooseMesh(access(engine))).toBe(next);
});
