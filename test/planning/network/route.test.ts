import { describe, expect, test } from 'vitest';

import {
  describeClosed,
  joinFlows,
  nodePorts,
  plannedMachine,
  meshProbes,
} from '../../../src/planning/network/join-ports.ts';
import { addressBehindNat } from '../../../src/planning/network/reach.ts';
import { machineAt, routeTo } from '../../../src/planning/network/route.ts';

const host = (name, address, more = {}) => plannedMachine({ name, address, ...more }, address, 'default');
const a = host('a', '203.0.113.1', { private_address: '10.0.0.1' });
const b = host('b', '203.0.113.2', { private_address: '10.0.0.2' });
const far = host('far', '203.0.113.3', { private_address: '10.0.0.1', network: 'other' });
const cloud = { ...host('cloud', '203.0.113.4', { private_address: '10.0.0.4' }), driver: 'ec2', id: 'i-4' };
const hidden = { ...cloud, name: 'hidden', id: 'i-5', publicIpv4: null };
const simulated = { ...host('mg0', '127.0.3.1'), driver: 'local' };

const operator = (tunnel = null) => ({ kind: 'operator', tunnel });
const through = (machine, isNamed = false) => operator({ machine, isNamed });
const controller = (machine) => ({ kind: 'controller', machine });

describe('routeTo', () => {
  test.each([
    ['an operator dials the public address', operator(), a, '203.0.113.1'],
    ['a tunnel reaches its own server on loopback', through(a), a, 'tunnel 127.0.0.1'],
    ['a tunnel reaches a neighbor privately', through(a), b, 'tunnel 10.0.0.2'],
    ['the same private address in another network is another machine', through(a), far, 'tunnel 203.0.113.3'],
    ['a foreign bastion dials the listed address', through(null), b, 'tunnel 203.0.113.2'],
    ['a named bastion is not behind itself', through(a, true), a, '203.0.113.1'],
    ["a cloud's public machine requires no tunnel", through(null), cloud, '203.0.113.4'],
    ["a cloud's private machine does", through(null), hidden, 'tunnel 10.0.0.4'],
    ['a controller reaches its own server on loopback', controller(a), a, '127.0.0.1'],
    ['also by an outdated record', controller({ ...a, privateIpv4: null }), a, '127.0.0.1'],
    ['also in a cloud', controller(cloud), cloud, '127.0.0.1'],
    ['a successor with the same name is another machine', controller(cloud), { ...cloud, id: 'i-9' }, '203.0.113.4'],
    ['a simulated machine keeps its address', controller(simulated), simulated, '127.0.3.1'],
    ['a controller reaches a neighbor privately', controller(a), b, '10.0.0.2'],
    ["a controller uses the address that a cloud's rules admit", controller(hidden), cloud, '203.0.113.4'],
    ['an agent reaches a neighbor privately', { kind: 'agent', machine: b }, a, '10.0.0.1'],
    ['an agent reaches another network publicly', { kind: 'agent', machine: far }, b, '203.0.113.2'],
  ])('%s', (_title, caller, target, expected) => {
    const route = routeTo(caller, target, []);
    expect(`${route.isTunneled ? 'tunnel ' : ''}${route.host}`).toBe(expected);
  });
});

test('an SSH endpoint identifies an existing host, and no other server behind its router', () => {
  const named = { ...a, id: 'a.example.test:22' };
  expect(machineAt([named, b], 'a.example.test', 22)).toBe(named);
  expect(machineAt([named, b], '203.0.113.1', 22)).toBe(named);
  expect(machineAt([named, b], '203.0.113.1', 2222)).toBeUndefined();
  expect(machineAt([cloud], '203.0.113.4', 22)).toBeUndefined();
});

test.each([
  ['behind NAT', '203.0.113.1', ['172.31.0.5', '172.17.0.1'], '172.31.0.5', '172.31.0.5'],
  ['with the address on an interface', '203.0.113.1', ['203.0.113.1', '10.0.0.1'], '203.0.113.1', undefined],
  ['reached over IPv6', '2001:db8::1', ['172.31.0.5'], '172.31.0.5', undefined],
  ['that reports no interfaces', '203.0.113.1', [], '', undefined],
])('the private address of a host %s', (_title, dialed, addresses, outbound, expected) => {
  expect(addressBehindNat(dialed, { addresses, outbound })).toBe(expected);
});

describe('joinFlows', () => {
  const layout = { newcomers: [b], areManagers: false, operators: [], peerings: [] };

  test('has the ports of Docker, the agents and the tunnel, at the private addresses', () => {
    const flows = joinFlows({ ...layout, managers: [{ machine: a, dockerAddress: '10.0.0.1' }], operators: ['a'] });
    expect(describeClosed(flows)).toEqual([
      'b cannot reach a at 10.0.0.1 on 2377/tcp, 2378/tcp',
      'a cannot reach b at 10.0.0.2 on 22/tcp, 2376/tcp, 2377/tcp, 2378/tcp',
    ]);
  });

  test('uses the public address that an engine advertises', () => {
    const flows = joinFlows({ ...layout, managers: [{ machine: a, dockerAddress: '203.0.113.1' }] });
    const toManager = flows.filter(({ to }) => to === a);
    expect(toManager.map((flow) => [flow.host, flow.port])).toEqual([
      ['10.0.0.1', 2378],
      ['203.0.113.1', 2377],
    ]);
  });

  test("probes the mesh's port in both directions, except towards a machine behind NAT", () => {
    const hub = { ...a, privateIpv4: null };
    const hostsOf = (other) => meshProbes(hub, [other], []).map(({ host }) => host);
    expect(hostsOf({ ...b, privateIpv4: null })).toEqual(['203.0.113.2', '203.0.113.1']);
    expect(hostsOf({ ...b, publicIpv4: null })).toEqual(['203.0.113.1']);
  });

  test("requires none of Docker's ports over the mesh", () => {
    const flows = joinFlows({ ...layout, managers: [{ machine: a, dockerAddress: null }] });
    expect(flows.map(({ port }) => port)).toEqual([2378]);
    expect(nodePorts({ mesh: true, dataPathPort: null })).toEqual(['2376/tcp', '2378/tcp', '51820/udp']);
  });
});
