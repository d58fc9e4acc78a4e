/** How belt recognizes its own firewall rules, which DigitalOcean cannot tag. */
import { expect, test } from 'vitest';

import { compareRules, type InboundRule, inboundRules } from '../../../drivers/digitalocean/rules.ts';
import { baseRules, DEFAULT_RULES, rulesOf } from '../../../src/planning/network/rules.ts';
import { placed } from '../../planning/network/places.ts';

const dataPathPort = 5789;
const settings = { ...DEFAULT_RULES, dataPathPort };
const scope = { tag: 'belt-c:1', dataPathPort, recorded: [], keepOperators: false };
const firewallWith = (rules: readonly InboundRule[]) => ({
  inbound_rules: rules.map(({ sources, ...rule }) => {
    return { ...rule, sources: { addresses: [...(sources.addresses ?? [])], tags: null } };
  }),
});

test('removes the rules for a former member of a peered network', () => {
  const [local, remote] = [placed('digitalocean:sgp1', 2), placed('generic:office', 5)];
  const [own, peer] = [local.network ?? '', remote.network ?? ''];
  const before = inboundRules(
    rulesOf(own, [local, remote], settings, [[own, peer]]).filter(({ set }) => set === 'peers'),
    [],
  );
  const { surplus, rules } = compareRules(firewallWith(before), [], { ...scope, isForPeers: true });
  expect([surplus.sort(), rules]).toEqual([
    ['tcp 2377 10.0.0.5/32', 'tcp 7946 10.0.0.5/32', 'udp 5789 10.0.0.5/32', 'udp 7946 10.0.0.5/32'],
    [],
  ]);
});

test('removes the rules for a deleted VPC and does not treat them as a user’s rules', () => {
  const base = (...networks: string[]) => inboundRules(baseRules(settings), networks);
  const userDefined = { protocol: 'tcp', ports: '7946', sources: { addresses: ['192.0.2.7'] } };
  const existing = firewallWith([...base('10.188.0.0/16', '10.125.0.0/16'), userDefined]);
  const { surplus, foreign } = compareRules(existing, base('10.188.0.0/16'), scope);
  expect(surplus).toHaveLength(6);
  expect(surplus).toEqual(surplus.map(() => expect.stringMatching(/ 10\.125\.0\.0\/16$/)));
  expect(foreign).toEqual(['tcp 7946 192.0.2.7/32']);
});

test('the managers’ firewall drops a member that has left, and keeps a user’s rules', () => {
  const agents = (...addresses: string[]) => ({ protocol: 'tcp', ports: '2378', sources: { addresses } });
  const userDefined = [
    agents('192.0.2.7/32'),
    { protocol: 'tcp', ports: '22', sources: { addresses: ['192.0.2.7/32'] } },
  ];
  const inbound_rules = [agents('10.188.0.0/16', '198.51.100.4/32'), ...userDefined];
  const wanted = [agents('10.188.0.0/16')];
  const { surplus, rules } = compareRules({ inbound_rules }, wanted, { ...scope, isForManagers: true });
  expect([surplus, rules]).toEqual([['tcp 2378 198.51.100.4/32'], [...wanted, ...userDefined]]);
});
