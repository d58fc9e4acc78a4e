/** belt changes only its own rules in a network security group. */
import { expect, test } from 'vitest';

import { azureFixture } from '../azure-fixture.ts';

const rule = (name: string, priority: number, more = {}) => ({
  name,
  properties: {
    priority,
    protocol: 'Tcp',
    access: 'Allow',
    direction: 'Inbound',
    sourceAddressPrefix: '198.51.100.0/24',
    sourcePortRange: '*',
    destinationAddressPrefix: '*',
    destinationPortRange: '22',
    ...more,
  },
});

async function withGroup() {
  const fixture = await azureFixture();
  await fixture.create(['web1']);
  const [group] = fixture.all('Network/networkSecurityGroups');
  return {
    ...fixture,
    group,
    rules: () => group.body.properties.securityRules,
    change: () => fixture.create(['web1', 'web2'], {}, { allow_from: ['192.0.2.9'] }),
  };
}

test('foreign rules and tags are kept whole, whatever their names and fields', async () => {
  const { group, rules, change } = await withGroup();
  const foreign = [
    rule('docker', 110, { destinationPortRange: '5000' }),
    rule('operators', 200),
    rule('belt-vpn', 300, { description: 'office', futureField: { nested: [1] } }),
    rule('belt-base-tcp-443', 1000, { direction: 'Outbound' }),
    rule('block', 400, { access: 'Deny' }),
  ];
  rules().push(...structuredClone(foreign));
  group.body.tags.team = 'platform';
  await change();
  expect(rules()).toEqual(expect.arrayContaining(foreign));
  expect(group.body.tags.team).toBe('platform');
  expect(JSON.stringify(rules())).toContain('192.0.2.9');
  expect(JSON.stringify(rules())).not.toContain('203.0.113.7');
});

test('a rule of belt that the user moved behind a deny rule stays behind it', async () => {
  const { rules, change } = await withGroup();
  const ssh = () => rules().find(({ name }) => name === 'belt-base-tcp-22').properties;
  ssh().priority = 3000;
  rules().push(rule('block', 2000, { access: 'Deny' }));
  await change();
  expect(ssh()).toMatchObject({ priority: 3000, sourceAddressPrefix: '192.0.2.9/32' });
});

test('rules of early versions are replaced', async () => {
  const { rules, change } = await withGroup();
  const ports = (destinationPortRanges: string[]) => ({ destinationPortRange: undefined, destinationPortRanges });
  rules().push(rule('operators', 100, ports(['22', '2378'])), rule('docker', 110, ports(['2376'])));
  await change();
  expect(rules().filter(({ name }) => !name.startsWith('belt-'))).toEqual([]);
});

test('a rule that is added between the read and the write survives', async () => {
  const { fake, group, rules, change } = await withGroup();
  const late = rule('late', 500);
  const addOnce = ({ name }) => {
    if (name === 'PUT networkSecurityGroups' && group.etag !== 'changed') {
      rules().push(structuredClone(late));
      group.etag = 'changed';
      return true;
    }
    return false;
  };
  fake.faults.add({ kind: 'slow', delayMs: 1, on: addOnce });
  await change();
  expect(rules()).toContainEqual(late);
  expect(JSON.stringify(rules())).toContain('192.0.2.9');
});

test('a security group that the user attached to the subnet stays attached', async () => {
  const { all, change } = await withGroup();
  const subnet = () => all('Network/virtualNetworks')[0].body.properties.subnets[0].properties;
  subnet().networkSecurityGroup = { id: '/corporate' };
  await change();
  expect(subnet().networkSecurityGroup).toEqual({ id: '/corporate' });
});
