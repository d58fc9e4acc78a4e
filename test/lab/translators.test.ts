/** The lab translates cloud firewall rules according to each cloud's documentation. */
import { expect, test } from 'vitest';

import { entriesOf as azureEntries } from './azure.ts';
import { portRules } from './rules.ts';
import type { Entry } from './model.ts';

const accept = (ports: number | null, from: string, protocol: Entry['protocol'] = 'tcp'): Entry => ({
  verdict: 'accept',
  protocol,
  ports: ports === null ? null : { first: ports, last: ports },
  from,
});

test('Azure: applies the machine’s rules by priority, then the default for the virtual network', () => {
  const rule = (priority: number, source: string, port: string, destination = '*', access = 'Allow') => ({
    properties: {
      priority,
      access,
      protocol: port === '*' ? '*' : 'Tcp',
      direction: 'Inbound',
      sourceAddressPrefix: source,
      destinationAddressPrefix: destination,
      destinationPortRange: port,
    },
  });
  const rules = [
    rule(4096, 'VirtualNetwork', '*', '*', 'Deny'),
    rule(1000, 'Internet', '22'),
    rule(1001, 'VirtualNetwork', '2378', '10.1.0.9'),
    rule(1002, 'VirtualNetwork', '2377', '10.1.0.4'),
  ];
  const block = '10.1.0.0/16';
  expect(azureEntries(rules, '10.1.0.4', block, true)).toEqual([
    accept(22, `!${block}`),
    accept(2377, block),
    { ...accept(null, block, 'any'), verdict: 'drop' },
    accept(null, block, 'any'),
  ]);
  expect(azureEntries([], '10.1.0.4', block, false)).toEqual([accept(null, '0.0.0.0/0', 'any')]);
});

test('a port applies NAT to a public address that is not on the machine, and denies by default', () => {
  const wiring = {
    name: 'm',
    network: 'n',
    privateIpv4: '172.31.0.4',
    publicIpv4: '198.51.100.9',
    publicOnInterface: false,
    inboundRules: [accept(22, '!172.31.0.0/16')],
  };
  const rules = portRules(wiring, { block: '172.31.0.0/16' }, false);
  expect(rules).toContain(':FORWARD DROP');
  expect(rules).toContain('-A FORWARD ! -s 172.31.0.0/16 -p tcp --dport 22:22 -j ACCEPT');
  expect(rules).toContain('-d 198.51.100.9 -j DNAT --to-destination 172.31.0.4');
  expect(portRules({ ...wiring, publicOnInterface: true }, { block: '172.31.0.0/16' }, false)).not.toContain('*nat');
});
