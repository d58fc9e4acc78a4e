/** `templates/firewall/detect.sh` on the listings of nft and iptables. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

import { renderShell } from '../../src/files/template.ts';

function detect({ nft = '', iptables = '', call = 'denying_iptables; denying_nftables' }) {
  const programs = `
    nft() { printf '%s\\n' "$NFT"; }
    iptables() { if [ "$1" = -V ]; then echo 'iptables v1.8.11 (nf_tables)'; else printf '%s\\n' "$IPTABLES"; fi; }
  `;
  const env = { PATH: process.env.PATH, NFT: nft, IPTABLES: iptables };
  const output = execFileSync('sh', ['-c', `${programs}${renderShell('firewall/detect.sh')}${call}`], { env });
  return String(output).split('\n').filter(Boolean);
}

const chain = (name, hook, policy, ...rules) =>
  [`\tchain ${name} {`, hook && `\t\ttype filter hook ${hook} priority filter; policy ${policy};`, ...rules, '\t}']
    .filter(Boolean)
    .join('\n');
const table = (name, ...chains) => [`table ${name} {`, ...chains, '}'].join('\n');
const input = (policy, ...rules) => table('inet filter', chain('input', 'input', policy, ...rules));

test.each([
  ["Debian's default", input('accept'), []],
  ['a policy', input('drop', 'tcp dport 22 accept'), ['input inet filter input policy']],
  ['a last rule', input('accept', 'counter reject with icmpx admin-prohibited'), ['input inet filter input rule']],
  [
    'a chain for one interface',
    table('ip fw', chain('in', 'input', 'accept', 'iifname vmap { "eth0" : jump wan }'), chain('wan', '', '', 'drop')),
    ['input ip fw in rule'],
  ],
  ['banned addresses', input('accept', 'ip saddr @banned drop', 'ct state invalid drop'), []],
  ['a comment', input('accept', 'accept comment "never drop"'), []],
  ['the chains of iptables', table('ip filter', chain('FORWARD', 'forward', 'drop')), []],
  ["the mesh's table", table('inet belt', chain('input', 'input', 'accept', 'drop')), []],
])('nftables with %s', (_what, nft, chains) => {
  expect(detect({ nft })).toEqual(chains.map((one) => `nftables ${one}`));
});

test('a rule for single ports only counts for the command that opens them', () => {
  const nft = input('accept', 'udp dport 4789 drop');
  expect(detect({ nft })).toEqual([]);
  expect(detect({ nft, call: 'denying_nftables ports' })).toEqual(['nftables input inet filter input rule']);
});

test.each([
  ['a policy', '-P INPUT DROP', ['INPUT']],
  ['a last rule', '-A INPUT -j REJECT --reject-with icmp-host-prohibited', ['INPUT']],
  ["the owner's chain", '-A OUTPUT -j mine\n-A mine -j DROP', ['OUTPUT']],
  ['Docker', '-P FORWARD DROP\n-A DOCKER-ISOLATION-STAGE-2 -o docker0 -j DROP', []],
  ['fail2ban', '-A INPUT -p tcp -j f2b-sshd\n-A f2b-sshd -s 192.0.2.1/32 -j REJECT', []],
])('iptables with %s', (_what, iptables, chains) => {
  expect(detect({ iptables })).toEqual(chains.map((one) => `iptables ${one}`));
});
