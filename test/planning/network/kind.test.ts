import { expect, test } from 'vitest';
import { chooseKind } from '../../../src/planning/network/kind.ts';

const at = (network: string | null, hasEngine = true, datacenter = 'azure:west') => {
  const [driver = ''] = datacenter.split(':');
  return { name: `in-${network}`, network, hasEngine, datacenter, driver };
};
const inZone = (zone: string) => at('ec2:a', true, `ec2:eu/${zone}`);

test.each([
  ['auto', [at('ec2:a'), at('ec2:a')], 'private', 'all machines can reach each other by private address'],
  ['auto', [at('ec2:a'), at('ec2:b')], 'mesh', 'ec2:a and ec2:b cannot reach each other by private address'],
  ['auto', [at('ec2:a'), at('vpn')], 'private', 'all machines can reach each other by private address'],
  [
    'auto',
    [at('ec2:a'), at(null)],
    'mesh',
    'ec2:a and in-null (no private network) cannot reach each other by private address',
  ],
  ['auto', [at('ec2:a', false), at('ec2:b', false)], 'private', 'no machine has an engine'],
  ['auto', [at(null)], 'private', 'all machines can reach each other by private address'],
  ['auto', [inZone('a'), inZone('a')], 'private', 'all machines can reach each other by private address'],
  [
    'auto',
    [inZone('a'), inZone('b')],
    'mesh',
    'the machines span several zones, and ec2 private addresses cannot move between zones',
  ],
  [
    'auto',
    [at('do:a', true, 'digitalocean:sgp1')],
    'mesh',
    'digitalocean assigns a new private address to a recreated machine',
  ],
  ['auto', [at('site', true, 'generic:site')], 'private', 'all machines can reach each other by private address'],
  ['mesh', [at('ec2:a')], 'mesh', 'network: mesh'],
  ['private', [at('ec2:a'), at('ec2:b')], 'private', 'network: private'],
] as const)('%s over %j: %s', (requested, places, kind, reason) => {
  expect(chooseKind(requested, places, [['ec2:a', 'vpn']])).toEqual({ kind, why: reason });
});
