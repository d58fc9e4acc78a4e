import { expect, test } from 'vitest';

import { formatCommand } from '../../../src/hint.ts';
import { blocksAgent } from '../../../src/operations/hosts/closed-agents.ts';
import { remediesFor } from '../../../src/operations/hosts/open-firewalls.ts';
import { inspectHost } from '../../../src/swarm/adoption/inspect-host.ts';

const host = (...facts) => inspectHost(async () => [...facts, 'end yes'].map((fact) => `belt: ${fact}\n`).join(''));
const NFTABLES = 'firewall nftables input inet filter input policy';
const FROM_OLD_ADDRESS = 'iptables -P INPUT DROP\t-A INPUT -s 192.0.2.1/32 -p tcp --dport 2378 -j ACCEPT';

test.each([
  ['a firewall without a rule for the port', ['agent running', NFTABLES], true],
  ['a rule for a former address', ['agent running', 'firewall ufw', 'agent-port named', FROM_OLD_ADDRESS], true],
  ['a rule that drops the port', ['agent running', 'iptables -A INPUT -p tcp --dport 2378 -j DROP'], true],
  ['a firewall that admits the port', ['agent running', NFTABLES, 'agent-port named'], false],
  ["belt's policy for firewalld", ['agent running', 'firewall firewalld', 'agent-port named', 'zone public'], false],
  ['a machine without an agent', [NFTABLES], false],
  ['no firewall', ['agent running'], false],
])('whether %s blocks the agent', async (_what, facts, isBlocked) => {
  expect(blocksAgent(await host(...facts))).toBe(isBlocked);
});

test.each([
  ['hetzner', ['firewall ufw', 'unopened yes'], 'belt bootstrap m1'],
  ['hetzner', [], 'iptables -I INPUT -p tcp --dport 2378 -j ACCEPT'],
  ['generic', ['firewall ufw', 'unopened yes'], "belt exec m1 -- 'ufw allow 2378/tcp'"],
  [
    'generic',
    ['firewall ufw', 'mesh yes'],
    '2376/tcp && ufw allow 2378/tcp && ufw allow 51820/udp && ufw allow in on belt0',
  ],
])('the remedy on a machine of %s with %j', async (driver, facts, command) => {
  const closed = { machine: { name: 'm1', driver, sshUser: 'root' }, ports: ['2378/tcp'], blocksMesh: false };
  expect(remediesFor([closed], [await host(...facts)]).map(formatCommand)).toEqual([expect.stringContaining(command)]);
});
