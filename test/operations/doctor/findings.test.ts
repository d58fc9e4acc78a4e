/** Among machines with the same name, one that may be the swarm node is never destroyed. */
import { expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { machineFindings } from '../../../src/operations/doctor/findings.ts';

const machine = (id: string, publicIpv4: string): Machine =>
  ({ name: 'web1', driver: 'ec2', id, region: 'a', publicIpv4, privateIpv4: null }) as Machine;
const fleet = {
  machines: [machine('a', '192.0.2.1')],
  doubles: [machine('b', '192.0.2.2')],
  strangers: [],
  missing: [],
  down: [],
};

test.each<[string | null, string, string]>([
  ['192.0.2.1', 'double', 'belt doctor --remove'],
  ['192.0.2.2', 'member', 'belt doctor --adopt b # this machine is the node with that name'],
  [
    '192.0.2.9',
    'member',
    'belt doctor --adopt b # if this machine is the node with that name; the node has another address',
  ],
  [null, 'double', 'belt doctor --remove'],
])('with the node address %s', (address, about, next) => {
  const nodes = new Map(address === null ? [] : [['web1', address]]);
  expect(machineFindings(fleet, nodes)).toMatchObject([{ about, document: { next } }]);
});
