import { expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import type { SwarmAccess } from '../../../src/swarm/client/access.ts';
import { recordNodeAddresses } from '../../../src/swarm/network/update-endpoints.ts';

const place = (node: string, publicIpv4: string, privateIpv4: string, network = 'generic:office') => ({
  node,
  address: `${publicIpv4}:2378`,
  publicIpv4,
  privateIpv4,
  network,
});
type Place = ReturnType<typeof place>;

test('records a changed public address, private address or network, for nodes only', async () => {
  const before = [1, 2, 3, 4].map((n) => place(`h${n}`, `203.0.113.${n}`, `10.0.0.${n}`));
  const written = new Map(before.map((one) => [one.node, one]));
  const renewed: string[] = [];
  const swarm = {
    forgetSurvey: () => undefined,
    survey: async () => ({ voters: ['h1'], reachable: ['h1'], leader: 'h1' }),
    node: async (name: string) => void renewed.push(name),
    async cluster(call: string, reported: Place) {
      if (call === 'cluster.nodes') return { nodes: before.map(({ node, address }) => ({ name: node, address })) };
      const changed = JSON.stringify(written.get(reported.node)) !== JSON.stringify(reported);
      written.set(reported.node, reported);
      return { changed };
    },
  };
  const now = [
    place('h1', '203.0.113.1', '10.0.0.1'),
    place('h2', '203.0.113.2', '10.0.9.2'),
    place('h3', '198.51.100.3', '10.0.0.3'),
    place('h4', '203.0.113.4', '10.0.0.4', 'generic:lab'),
  ];
  const machines = [...now, place('spare', '203.0.113.5', '10.0.0.5')].map(
    ({ node, publicIpv4, privateIpv4, network }) => ({ name: node, publicIpv4, privateIpv4, network }) as Machine,
  );
  const access = { swarm, signal: new AbortController().signal, limit: 8 } as unknown as SwarmAccess;
  expect(await recordNodeAddresses(access, machines)).toEqual(['h2', 'h3', 'h4']);
  expect([[...written.values()], renewed.sort()]).toEqual([now, ['h2', 'h3', 'h4']]);
});
