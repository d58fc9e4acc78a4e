import { expect, test } from 'vitest';

import { RULE_LIMITS } from '../../../drivers/hetzner/rules.ts';
import { placeOf } from '../../../src/planning/network/place.ts';
import { planNetwork } from '../../../src/planning/network/plan.ts';
import { DEFAULT_RULES } from '../../../src/planning/network/rules.ts';
import { hetznerPasses } from '../../clouds/flow-models.ts';
import { CLUSTER, never } from '../order.ts';
import { hetznerFixture } from './fixture.ts';

const isManager = ({ name }) => name.startsWith('mg');

function planOf(machines, rules = {}) {
  const places = machines.map((one) => placeOf(one, isManager(one) ? 'manager' : 'worker', true));
  const settings = { ...DEFAULT_RULES, allowFrom: ['203.0.113.7'], ...rules };
  return planNetwork({ places, kind: 'mesh', rules: settings, peerings: [], limits: { hetzner: RULE_LIMITS } });
}

function apply({ firewalls }, machines, rules = {}) {
  const places = planOf(machines, rules).networks.map((network) => {
    const members = machines.filter((one) => one.network === network.network);
    return { ...network, machines: members, managers: members.filter(isManager), labelled: [] };
  });
  return firewalls.apply(CLUSTER, places, [], never);
}

test('a member in another network reaches the managers until it is removed', async () => {
  const fixture = await hetznerFixture();
  await fixture.create(['mg0', 'node1']);
  await fixture.create(['far'], 'sin', { type: 'cpx12' });
  const machines = await fixture.list();
  const named = Object.fromEntries(machines.map((one) => [one.name, one]));
  const reaches = (to, port = 2378, protocol = 'tcp') =>
    hetznerPasses(fixture.fake)({ source: named.far.publicIpv4, to: named[to].privateIpv4, protocol, port });
  fixture.fake.faults.add({ kind: 'lost-reply', on: 'POST /firewalls/{id}/actions/apply_to_resources' });
  await apply(fixture, machines);
  expect([reaches('mg0'), reaches('node1'), reaches('node1', 51_820, 'udp')]).toEqual([true, false, true]);
  expect(await apply(fixture, machines)).toMatchObject([{ added: [], removed: [] }]);
  expect(await apply(fixture, [named.mg0, named.node1])).toMatchObject([
    { removed: [named.mg0, named.far].map(({ publicIpv4 }) => `tcp 2378 ${publicIpv4}/32`) },
  ]);
  expect(reaches('mg0')).toBe(false);
});

test('the plan refuses more than 500 sources, and uses the MTU of the private network', async () => {
  const fixture = await hetznerFixture();
  await fixture.create(['mg0']);
  const [manager] = await fixture.list();
  const workers = (count) =>
    Array.from({ length: count }, (_, n) => ({
      ...manager,
      name: `node${n}`,
      network: 'hetzner:us-east',
      publicIpv4: `198.18.${n >> 8}.${n & 255}`,
    }));
  expect(planOf([manager, ...workers(501)]).refusals).toMatchObject([
    { next: expect.stringContaining('members_from') },
  ]);
  expect(planOf([manager, ...workers(500)])).toMatchObject({ refusals: [], mtu: { path: 1450, overlay: 1320 } });
  expect((await apply(fixture, [manager, ...workers(500)]))[0].added.length).toBeGreaterThan(500);
});

test("a user's rules stay, and doctor reports them", async () => {
  const fixture = await hetznerFixture();
  await fixture.create(['mg0']);
  const rule = { direction: 'in', protocol: 'tcp', port: '9100', source_ips: ['192.0.2.0/24'], destination_ips: [] };
  fixture.all('firewalls')[0].rules.push({ ...rule, description: 'metrics' });
  const changes = await apply(fixture, await fixture.list(), { allowFrom: ['198.51.100.77/24'] });
  expect(changes).toMatchObject([{ foreign: ['tcp 9100 192.0.2.0/24'] }]);
  expect(fixture.all('firewalls')[0].rules).toContainEqual({ ...rule, description: 'metrics' });
  expect((await fixture.parts.find(CLUSTER, never)).parts.map(({ state }) => state)).toEqual(['incomplete', 'altered']);
});

test('machines without a public address get no firewall', async () => {
  const fixture = await hetznerFixture({}, { public_addresses: false });
  await fixture.create(['mg0']);
  expect(await fixture.list()).toMatchObject([{ status: 'active', publicIpv4: null }]);
  await apply(fixture, await fixture.list());
  expect(await fixture.parts.find(CLUSTER, never)).toEqual({ parts: [], down: [] });
});

test.each([
  ['missing', (fixture) => fixture.fake.project.of('firewalls').clear()],
  ['incomplete', (fixture) => void (fixture.all('firewalls')[0].applied_to = [])],
  ['incomplete', (fixture) => fixture.all('firewalls')[0].rules.pop()],
])('doctor repairs a firewall that is %s', async (state, damage) => {
  const fixture = await hetznerFixture();
  await fixture.create(['mg0']);
  damage(fixture);
  const { parts } = await fixture.parts.find(CLUSTER, never);
  expect(parts).toMatchObject([{ kind: 'firewall', state }]);
  await fixture.parts.mend(CLUSTER, parts, never);
  expect((await fixture.parts.find(CLUSTER, never)).parts).toEqual([]);
});

test('doctor removes what a failed first create has left', async () => {
  const fixture = await hetznerFixture({ servers: 0 });
  await fixture.create(['mg0']);
  await fixture.parts.mend(CLUSTER, (await fixture.parts.find(CLUSTER, never)).parts, never);
  expect(fixture.left()).toEqual([]);
});
