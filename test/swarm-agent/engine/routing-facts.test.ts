import { expect, test } from 'vitest';

import { routingFault } from '../../../src/swarm-agent/engine/routing-facts.ts';

const NAT = '-P PREROUTING ACCEPT\n-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\n';
const FILTER = '-P FORWARD DROP\n-A FORWARD -j DOCKER-USER\n';
const FLUSHED = ['-P PREROUTING ACCEPT\n', '-P FORWARD ACCEPT\n'];

test.each([
  ['intact rules', [NAT, FILTER], '1\n', '', null],
  ['flushed tables', FLUSHED, '1\n', '', 'no-rules'],
  ['a flushed filter table', [NAT, FLUSHED[1]], '1\n', '', 'no-rules'],
  ['unreadable rules', [null, null], null, '', null],
  ['iptables off in daemon.json', FLUSHED, '1\n', '{ "iptables": false }', null],
  ['iptables off by a flag', FLUSHED, '1\n', 'dockerd --iptables=false', null],
  ['only ip6tables off', FLUSHED, '1\n', '{ "ip6tables": false }', 'no-rules'],
  ['the nftables backend', FLUSHED, '1\n', '{ "firewall-backend": "nftables" }', null],
  ['forwarding off', [NAT, FILTER], '0\n', '', 'no-forwarding'],
  ['forwarding left to the operator', [NAT, FILTER], '0\n', '{"ip-forward":false}', null],
])('%s', (_name, chains, forwarding, settings, fault) => {
  expect(routingFault({ chains, forwarding }, settings)).toBe(fault);
});
