import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { restoredConfig } from '../../../src/operations/recovery/restore/cluster-from-backup.ts';

test.each([
  ['servers in one network', '', ['generic:a', 'generic:a'], false, undefined],
  ["the user's choice", 'network: private', ['generic:a'], false, 'private'],
  ['a setting that the swarm does not follow', 'network: mesh', ['generic:a'], false, 'private'],
  ['servers in two networks', '', ['generic:a', 'generic:b'], false, 'private'],
  ['cloud machines', '', ['hetzner:a'], false, 'private'],
  ['a mesh', '', ['generic:a'], true, 'mesh'],
])('the network setting of a recreated folder: %s', (_, config, networks, isMesh, expected) => {
  const machines = networks.map((network) => ({ network, driver: network.split(':')[0] }));
  expect(parse(restoredConfig(config, machines, { isMesh }))?.network).toBe(expected);
});
