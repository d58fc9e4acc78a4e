import { expect, test } from 'vitest';

import { memberAddress, namedFirst } from '../../../src/swarm-agent/protocol/endpoint.ts';

const PUBLIC = '198.51.100.12:2378';
const MOVED = '198.51.100.77:2378';
const near = { network: 'ec2:vpc-1', address: '172.31.0.12:2378' };
const voter = { id: 'b', name: 'mg1', address: PUBLIC, near };
const record = { address: PUBLIC, network: 'ec2:vpc-1', privateIpv4: '172.31.0.12' };

test.each([
  ['a manager of the same network', ['ec2:vpc-1'], [voter], undefined, near.address],
  ['a manager of another network', ['ec2:vpc-2'], [voter], undefined, PUBLIC],
  ['a joining manager that is not a voter yet', ['ec2:vpc-1'], [], record, near.address],
  ['the same from another network', ['ec2:vpc-2'], [], record, PUBLIC],
  ['a manager without a record yet', ['ec2:vpc-1'], [], undefined, PUBLIC],
  ['one that has moved', ['ec2:vpc-2'], [{ ...voter, address: MOVED, was: PUBLIC }], record, MOVED],
])('%s', (_who, networks, managers, node, dialed) => {
  expect(memberAddress(networks, managers, { id: 'b', address: PUBLIC }, node)).toBe(dialed);
});

test('resolves a private address to the manager in the caller’s network', () => {
  const known = ['a', 'b', 'c'].map((network, at) => ({
    id: `id${at}`,
    name: `mg${at}`,
    address: `198.51.100.${at}:2378`,
    near: { network, address: '172.31.0.11:2378' },
  }));
  const names = (networks: readonly string[], hint: string): string[] =>
    namedFirst(known, [hint], { address: '198.51.100.9:2378', networks }).map(({ name }) => name);
  expect(names(['b'], '172.31.0.11:2378')).toEqual(['mg1', 'mg0', 'mg2']);
  expect(names(['d'], '172.31.0.11:2378')).toEqual(['172.31.0.11:2378', 'mg0', 'mg1', 'mg2']);
  expect(names(['b'], '198.51.100.2:2378')).toEqual(['mg2', 'mg0', 'mg1']);
  expect(names(['b'], '198.51.100.9:2378')).toEqual(['mg0', 'mg1', 'mg2']);
});
