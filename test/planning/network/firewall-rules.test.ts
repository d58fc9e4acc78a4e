import { expect, test } from 'vitest';

import { mayAdmit } from '../../../src/planning/network/firewall-rules.ts';

const NONE = { iptables: [], ip6tables: [], zone: [] };
const DROP = '-P INPUT DROP';

test.each([
  ['no rules', [], true],
  ['a policy that drops', [DROP, '-A INPUT -p tcp -m tcp --dport 22 -j ACCEPT'], false],
  [
    'replies and loopback',
    [DROP, '-A INPUT -i lo -j ACCEPT', '-A INPUT -m state --state ESTABLISHED -j ACCEPT'],
    false,
  ],
  ['the port for everyone', [DROP, '-N u', '-A INPUT -j u', '-A u -p udp -m udp --dport 4789 -j ACCEPT'], true],
  ['a range', [DROP, '-A INPUT -p udp -m multiport --dports 53,4000:5000 -j ACCEPT'], true],
  ['the other protocol', [DROP, '-A INPUT -p tcp -m tcp --dport 4789 -j ACCEPT'], false],
  ['the port for a peer', [DROP, '-A INPUT -s 10.0.0.2/32 -p udp -m udp --dport 4789 -j ACCEPT'], false],
  ['everyone but one', [DROP, '-A INPUT ! -s 10.0.0.2/32 -j ACCEPT'], true],
  ['an interface', [DROP, '-A INPUT -i eth0 -j ACCEPT'], true],
  ['a drop of the port', ['-A INPUT ! -i lo -p udp -m multiport --dports 4789,7946 -j DROP'], false],
  ['a final reject', ['-A INPUT -j LOG', '-A INPUT -j REJECT --reject-with icmp-host-prohibited'], false],
  ['a drop for one network', ['-A INPUT -p udp -m udp --dport 4789 -m u32 --u32 "0x0>>0x16=0x100100" -j DROP'], true],
  ['a drop after a possible return', ['-A INPUT -j u', '-A u -m limit --limit 3/min -j RETURN', '-A u -j DROP'], true],
  ['a comment that looks like a rule', [DROP, '-A INPUT -m comment --comment "x -j ACCEPT" -j LOG'], false],
  ['a loop', [DROP, '-A INPUT -j u', '-A u -j u'], true],
])('iptables with %s', (_title, iptables, expected) => {
  expect(mayAdmit({ ...NONE, iptables }, '4789/udp', 'ipv4')).toBe(expected);
});

test('IPv6 has rules of its own', () => {
  expect(mayAdmit({ ...NONE, iptables: [DROP] }, '7946/tcp', 'ipv6')).toBe(true);
});

test.each([
  [['  services: ssh', '  ports: 80/tcp 7946/udp'], false],
  [['  ports: 7000-8000/tcp'], true],
  [['  services: ssh docker-swarm'], true],
  [['  target: ACCEPT'], true],
  [['rule family="ipv4" source address="10.0.0.2" port port="7946" protocol="tcp" accept'], false],
  [['rule family="ipv4" port port="7946" protocol="tcp" accept'], true],
])('the firewalld zone %j', (lines, expected) => {
  expect(mayAdmit({ ...NONE, zone: ['public (active)', ...lines] }, '7946/tcp', 'ipv4')).toBe(expected);
});
