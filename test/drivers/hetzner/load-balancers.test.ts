import { expect, test } from 'vitest';

import { hetznerPasses } from '../../clouds/flow-models.ts';
import { CLUSTER, never } from '../order.ts';
import { hetznerFixture, range } from './fixture.ts';
import { checkBalancers } from '../../conformance/load-balancers.ts';

const KEY = { name: 'edge', region: 'fsn1' };
const SETTINGS = { ports: [80, 443], health: { port: 80, path: '/ping' }, proxyProtocol: false };

async function withBalancer(count: number) {
  const fixture = await hetznerFixture();
  await fixture.create(range('web', count));
  const machines = await fixture.list();
  const put = (settings, members = []) => fixture.balancers.put(CLUSTER, { ...KEY, settings }, members, never);
  const read = async () => (await fixture.balancers.list(CLUSTER, never))[0];
  return {
    ...fixture,
    machines,
    put,
    read,
    add: (members) => fixture.balancers.addMembers(CLUSTER, KEY, members, never),
  };
}

test('a balancer keeps its address and members through an update, although every first reply is lost', async () => {
  const fixture = await withBalancer(2);
  const commands = ['add_target', 'remove_target', 'add_service', 'delete_service', 'update_service'];
  for (const path of ['', ...commands.map((command) => `/{id}/actions/${command}`)])
    fixture.fake.faults.add({ kind: 'lost-reply', on: `POST /load_balancers${path}` });
  const [first, second] = fixture.machines.map(({ id }) => id);
  fixture.fake.settings.unhealthy = [Number(second)];
  await fixture.put(SETTINGS, fixture.machines);
  await fixture.add(fixture.machines);
  expect((await fixture.read()).members.get(second)).toBe('starting');
  await fixture.pace.sleep(20_000, never);
  const before = await fixture.read();
  expect(before).toMatchObject({ ...KEY, settings: SETTINGS });
  expect(Object.fromEntries(before.members)).toEqual({ [first]: 'healthy', [second]: 'unhealthy' });
  expect(fixture.all('load_balancers')).toMatchObject([
    { targets: [{ use_private_ip: true }, { use_private_ip: true }] },
  ]);
  const settings = { ports: [443, 8080], health: { port: 8080, path: null }, proxyProtocol: true };
  await fixture.put(settings);
  expect(await fixture.read()).toEqual({ ...before, settings });
  await fixture.balancers.removeMembers(CLUSTER, KEY, [first], never);
  expect([...(await fixture.read()).members.keys()]).toEqual([second]);
});

test('a balancer grows when its type is too small', async () => {
  const fixture = await withBalancer(26);
  await fixture.put(SETTINGS);
  expect(fixture.all('load_balancers')[0].load_balancer_type.name).toBe('lb11');
  await fixture.add(fixture.machines);
  expect([fixture.all('load_balancers')[0].load_balancer_type.name, (await fixture.read()).members.size]).toEqual([
    'lb21',
    26,
  ]);
});

test('members outside its network admit only the balancer, and removal leaves nothing', async () => {
  const fixture = await withBalancer(101);
  const member = fixture.machines.find(({ network }) => network === 'hetzner:eu-central');
  await fixture.put(SETTINGS, [member]);
  await fixture.add([member]);
  const { address } = await fixture.read();
  const passes = (source, port) =>
    hetznerPasses(fixture.fake)({ source, to: member.privateIpv4, protocol: 'tcp', port });
  expect([passes(address, 443), passes(address, 22), passes('198.51.100.9', 443)]).toEqual([true, false, false]);
  await fixture.put({ ...SETTINGS, ports: [8443] });
  expect([passes(address, 443), passes(address, 8443)]).toEqual([false, true]);
  for (const _ of [1, 2]) await fixture.balancers.remove(CLUSTER, KEY, never);
  await fixture.driver.destroy(
    fixture.machines.map(({ id }) => id),
    never,
  );
  expect(fixture.left()).toEqual([]);
});

test('the price is that of the dearest location', async () => {
  const { balancers } = await hetznerFixture();
  expect(await balancers.priceIn(['fsn1', 'sin'], never)).toBe(0.024);
});

test('conforms to the interface', async () => {
  const fixture = await withBalancer(2);
  await checkBalancers(fixture.balancers, CLUSTER, fixture.machines);
});
