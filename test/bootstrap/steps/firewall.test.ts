import { expect, test } from 'vitest';

import { hostWarnings } from '../../../src/bootstrap/preflight.ts';
import { firewall } from '../../../src/bootstrap/steps/firewall.ts';
import { hostFacts, unit } from '../host-lines.ts';

const OWN = { machine: 'mg0', asRoot: ['belt', 'exec', 'mg0', '--'], engine: { kind: 'docker' }, cluster: {} };
const CREATED = { ...OWN, created: { driver: 'hetzner', network: 'hetzner:1', privateIpv4: '10.40.0.2' } };

function rulesFor(wanted, routes = '10.40.0.0/16 172.17.0.0/16') {
  const { script } = firewall.act(hostFacts(['firewall ufw', `routes ${routes}`]), wanted);
  return /belt-ports\/rules '([^']*)'/.exec(script)[1].trim().split('\n');
}

test.each([
  ['ufw', ['firewall ufw']],
  ['firewalld', ['firewall firewalld']],
  ['iptables', ['firewall iptables INPUT']],
  ['a forward chain of nftables', ['firewall nftables forward inet filter forward policy']],
  ['nftables at the next boot', unit('nftables.service', 'loaded', 'inactive', 'enabled')],
])('opens the ports in %s, but only on a machine that belt has created', (_what, lines) => {
  expect(firewall.check(hostFacts(lines), CREATED)).toContain("open belt's ports");
  expect(hostWarnings(hostFacts(lines), CREATED)).toEqual([]);
  expect(firewall.check(hostFacts(lines), OWN)).toBeNull();
});

test('leaves a machine without a firewall alone, unless a flush has removed the rules of Docker', () => {
  expect(firewall.check(hostFacts(unit('nftables.service', 'loaded', 'inactive', 'disabled')), CREATED)).toBeNull();
  expect(firewall.check(hostFacts(['engine-rules missing']), CREATED)).toContain("Docker's firewall rules");
});

test("admits any source to the agent, and only the private network to Docker's ports", () => {
  expect(rulesFor(CREATED)).toEqual([
    'tcp 2372,2376,2378 any',
    'tcp 2373,2377,7946 10.40.0.0/16',
    'udp 4789,7946 10.40.0.0/16',
    'esp any 10.40.0.0/16',
  ]);
});

test('follows the mesh, NFS and data_path_port', () => {
  const cluster = { mesh: true, docker: { dataPathPort: 4790 } };
  expect(rulesFor({ ...CREATED, cluster, engine: { kind: 'docker', nfs: true } })).toEqual(
    expect.arrayContaining([
      'udp 51820 any',
      'interface belt0',
      'tcp 2049,2373,2377,7946 10.40.0.0/16',
      'udp 4790,7946 10.40.0.0/16',
    ]),
  );
});

test.each([
  ['the narrowest route', {}, {}, '10.0.0.0/8 10.40.0.0/24 10.40.0.2/32', ['10.40.0.0/24']],
  ['a VPC with its other zones', { driver: 'ec2' }, {}, '10.40.0.0/20', ['10.40.0.0/16']],
  ['no private address', { privateIpv4: null }, {}, '203.0.113.0/24', []],
  [
    'peered networks',
    {},
    { peers: () => ['hetzner:2'] },
    '10.40.0.0/16',
    ['10.40.0.0/16', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'],
  ],
])("the sources of Docker's ports: %s", (_what, machine, cluster, routes, sources) => {
  const rules = rulesFor({ ...CREATED, created: { ...CREATED.created, ...machine }, cluster }, routes);
  expect(rules.filter((rule) => rule.includes('2377')).map((rule) => rule.split(' ')[2])).toEqual(sources);
});
