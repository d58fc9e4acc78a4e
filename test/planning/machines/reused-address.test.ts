import { expect, test } from 'vitest';

import { hasVacatedAddress, newerAtAddress } from '../../../src/planning/machines/reused-address.ts';

const HOST = '192.0.2.1';
const mg0 = { name: 'mg0', driver: 'ec2', status: 'active', publicIpv4: HOST, privateIpv4: '10.0.0.1' };
const other = { ...mg0, name: 'new0' };
const remembered = { ...mg0, status: 'unknown' };
const down = [{ driver: 'ec2', region: null }];

test.each([
  ['is missing from its cloud', { machines: [remembered], missing: [mg0] }, true],
  ['is neither listed nor recorded', { machines: [other] }, true],
  ['lost its public address when it stopped', { machines: [{ ...mg0, status: 'off', publicIpv4: null }] }, true],
  ['has another address', { machines: [{ ...mg0, publicIpv4: '192.0.2.2' }] }, true],
  ['still has the address', { machines: [mg0] }, false],
  ['has it as its private address', { machines: [{ ...mg0, publicIpv4: null, privateIpv4: HOST }] }, false],
  ['has it as its host name', { machines: [{ ...mg0, publicIpv4: null, hostName: HOST }] }, false],
  ['is on an unreachable cloud', { machines: [{ ...remembered, publicIpv4: null }], down }, false],
  ['may be on an unreachable cloud', { machines: [other], down }, false],
  ["may be a colleague's existing host", { machines: [{ ...other, driver: 'generic' }] }, false],
])('a manager that %s', (_, listing, isVacated) => {
  expect(hasVacatedAddress({ missing: [], down: [], ...listing }, 'mg0', HOST)).toBe(isVacated);
});

const old = { ...mg0, sshPort: 22, network: 'a', createdAt: '2026-01-01T00:00:00Z' };
const later = { name: 'new0', createdAt: '2026-01-02T00:00:00Z' };

test.each([
  ['the same public address', {}, { ...later, network: 'b' }, 'new0'],
  ['the same private address in one network', { publicIpv4: null }, later, 'new0'],
  ['the same private address in another network', { publicIpv4: null }, { ...later, network: 'b' }, undefined],
  ['another SSH port', {}, { ...later, sshPort: 2222 }, undefined],
  ['an earlier creation time', {}, { ...later, createdAt: '2025-01-01T00:00:00Z' }, undefined],
  ['no creation time', {}, { ...later, createdAt: null }, undefined],
])('looking for a newer machine, given one with %s', (_, both, changes, found) => {
  const machine = { ...old, ...both };
  expect(newerAtAddress([machine, { ...machine, ...changes }])(machine)?.name).toBe(found);
});
