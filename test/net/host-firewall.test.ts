import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { openPortsCommand, parseFirewall } from '../../src/net/host-firewall.ts';

test.each([
  ['ufw', 'ufw allow 51820/udp && ufw allow in on belt0'],
  [
    'firewalld',
    'firewall-cmd --permanent --add-port=51820/udp && firewall-cmd --permanent --zone=trusted --add-interface=belt0 && firewall-cmd --reload',
  ],
] as const)('%s: the command that allows mesh traffic', (firewall, command) => {
  expect(openPortsCommand(firewall, ['51820/udp'], { trustedInterface: 'belt0' })).toBe(command);
});

test('plain iptables: the command changes the current rules, and the saved ones if there are any', () => {
  const etc = mkdtempSync(`${tmpdir()}/belt-etc-`);
  onTestFinished(() => rmSync(etc, { recursive: true }));
  const command = openPortsCommand(null, ['51820/udp'], { trustedInterface: 'belt0' }).replaceAll('/etc', etc);
  const run = () => execFileSync('sh', ['-c', `iptables() { echo "$*"; }; ${command}`], { encoding: 'utf8' });
  const rules = '-I INPUT -p udp --dport 51820 -j ACCEPT\n-I INPUT -i belt0 -j ACCEPT\n';
  expect(run()).toBe(rules);

  const saved = (added) => `*nat\nCOMMIT\n*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -j REJECT\n${added}COMMIT\n`;
  mkdirSync(`${etc}/iptables`);
  writeFileSync(`${etc}/iptables/rules.v4`, saved(''));
  run();
  expect(readFileSync(`${etc}/iptables/rules.v4`, 'utf8')).toBe(saved(rules));
});

test("nftables: the command changes the owner's chain, and the file that defines it", () => {
  const folder = mkdtempSync(`${tmpdir()}/belt-etc-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = `${folder}/nftables.conf`;
  writeFileSync(file, 'table inet filter {\n}');

  const command = openPortsCommand({ chains: ['inet filter input'], file }, ['2378/tcp', 'esp']);
  const rules = ['tcp dport 2378', 'meta l4proto esp'].map((match) => `insert rule inet filter input ${match} accept`);
  const output = execFileSync('sh', ['-c', `nft() { echo "$*"; }; ${command}`], { encoding: 'utf8' });
  expect(output).toBe(`${rules.join('; ')}\n`);
  expect(readFileSync(file, 'utf8')).toBe(`table inet filter {\n}\n${rules.join('\n')}\n`);
});

test("a machine's text becomes no part of a command", () => {
  expect(parseFirewall(["nftables input inet x';reboot;' input policy"])).toBeNull();
  expect(parseFirewall(['nftables input inet filter input policy', 'saved /etc/passwd'])).toEqual({
    chains: ['inet filter input'],
    file: null,
  });
});
