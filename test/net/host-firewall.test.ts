import { expect, test } from 'vitest';

import { openPortsCommand } from '../../src/net/host-firewall.ts';

test.each([
  ['ufw', 'ufw allow 51820/udp && ufw allow in on belt0'],
  [
    'firewalld',
    'firewall-cmd --permanent --add-port=51820/udp && firewall-cmd --permanent --zone=trusted --add-interface=belt0 && firewall-cmd --reload',
  ],
  [null, 'iptables -I INPUT -p udp --dport 51820 -j ACCEPT && iptables -I INPUT -i belt0 -j ACCEPT'],
] as const)('%s: the command that allows mesh traffic', (firewall, command) => {
  expect(openPortsCommand(firewall, ['51820/udp'], 'belt0')).toBe(command);
});
