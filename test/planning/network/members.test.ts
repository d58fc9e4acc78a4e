import { expect, test } from 'vitest';

import { fixedDifferences } from '../../../src/planning/network/fixed-settings.ts';
import { dockerAddresses, memberList } from '../../../src/planning/network/members.ts';

test('the members are sorted, distinct and valid', () => {
  const given = [
    '10.0.0.9',
    '2001:db8::7',
    '10.0.0.10',
    '10.0.0.9',
    '0.0.0.0',
    '127.0.0.1',
    'db.example',
    '1.2.3.4 -j X',
  ];
  expect(memberList(given)).toEqual(['10.0.0.9', '10.0.0.10', '2001:db8::7']);
  expect(memberList([...given, '10.0.0.0/24'])).toEqual(['10.0.0.0/24', '2001:db8::7']);
});

test('a long list is merged without admitting another address', () => {
  const addresses = Array.from({ length: 1_024 }, (_, at) => `10.0.${at >> 8}.${at & 255}`);
  expect(memberList(addresses)).toEqual(['10.0.0.0/22']);
  expect(memberList(addresses.slice(128, 771))).toEqual([
    '10.0.0.128/25',
    '10.0.1.0/24',
    '10.0.2.0/24',
    '10.0.3.0/31',
    '10.0.3.2',
  ]);
});

test("Docker's nodes count unless belt has removed them", () => {
  const labels = { 'belt.driver': 'generic' };
  const nodes = [
    { id: 'node', address: '10.0.0.1', labels },
    { id: 'removed', address: '10.0.0.2', labels },
    { id: 'without an agent', address: '10.0.0.3', labels: {} },
  ];
  expect(dockerAddresses(nodes, new Set(['node']))).toEqual(['10.0.0.1', '10.0.0.3']);
});

test.each([
  [{}, []],
  [{ pools: ['10.0.0.0/8'], dataPathPort: 4789 }, []],
  [{ pools: ['10.0.0.0/8 26'] }, ['10.0.0.0/8']],
  [{ pools: ['10.0.0.0/8', '172.30.0.0/16'], dataPathPort: 4790 }, ['10.0.0.0/8', '4789']],
])("%j differs from Docker's defaults in %j", (settings, expected) => {
  const swarm = { DefaultAddrPool: ['10.0.0.0/8'], SubnetSize: 24, DataPathPort: 4789 };
  expect(fixedDifferences(settings, swarm).map(({ actual }) => actual)).toEqual(expected);
});
