import { expect, test } from 'vitest';

import { hetznerPasses } from '../../clouds/flow-models.ts';
import { CLUSTER, never } from '../order.ts';
import { hetznerStage, range } from './fixture.ts';
import { checkBalancers } from '../../conformance/load-balancers.ts';

const KEY = { name: 'edge', region: 'fsn1' };
const SETTINGS = { ports: [80, 443], health: { port: 80, path: '/ping' }, proxyProtocol: false };

async function withBalancer(count: number) {
  const on = await hetznerStage();
  await on.create(range('web', count));
  const machines = await on.list();
  const put = (settings, members = []) => on.balancers.put(CLUSTER, { ...KEY, settings }, members, never);
  const read = async () => (await on.balancers.list(CLUSTER, never))[0];
  return { ...on, machines, put, read, add: (members) => on.balancers.addMembers(CLUSTER, KEY, members, never) };
}

test('a balancer keeps its address and members through an update, although every first reply is lost', async () => {
  const on = await withBalancer(2);
  const commands = ['add_target', 'remove_target', 'add_service', 'delete_service', 'update_service'];
  for (const path of ['', ...commands.map((command) => `/{id}/actions/${command}`)])
    on.fake.faults.add({ kind: 'lost-reply', on: `POST /load_balancers${path}` });
  const [first, second] = on.machines.map(({ id }) => id);
  on.fake.settings.unhealthy = [Number(second)];
  await on.put(SETTINGS, on.machines);
  await on.add(on.machines);
  expect((await on.read()).members.get(second)).toBe('starting');
  await on.pace.sleep(20_000, never);
  const before = await on.read();
  expect(before).toMatchObject({ ...KEY, settings: SETTINGS });
  expect(Object.fromEntries(before.members)).toEqual({ [first]: 'healthy', [second]: 'unhealthy' });
  expect(on.all('load_balancers')).toMatchObject([{ targets: [{ use_private_ip: true }, { use_private_ip: true }] }]);
  const settings = { ports: [443, 8080], health: { port: 8080, path: null }, proxyProtocol: true };
  await on.put(settings);
  expect(await on.read()).toEqual({ ...before, settings });
  await on.balancers.removeMembers(CLUSTER, KEY, [first], never);
  expect([...(await on.read()).members.keys()]).toEqual([second]);
});

test('a balancer grows when its type is too small', async () => {
  const on = await withBalancer(26);
  await on.put(SETTINGS);
  expect(on.all('load_balancers')[0].load_balancer_type.name).toBe('lb11');
  await on.add(on.machines);
  expect([on.all('load_balancers')[0].load_balancer_type.name, (await on.read()).members.size]).toEqual(['lb21', 26]);
});

test('members outside its network admit only the balancer, and removal leaves nothing', async () => {
  const on = await withBalancer(101);
  const member = on.machines.find(({ network }) => network === 'hetzner:eu-central');
  await on.put(SETTINGS, [member]);
  await on.add([member]);
  const { address } = await on.read();
  const passes = (source, port) => hetznerPasses(on.fake)({ source, to: member.privateIpv4, protocol: 'tcp', port });
  expect([passes(address, 443), passes(address, 22), passes('198.51.100.9', 443)]).toEqual([true, false, false]);
  await on.put({ ...SETTINGS, ports: [8443] });
  expect([passes(address, 443), passes(address, 8443)]).toEqual([false, true]);
  for (const _ of [1, 2]) await on.balancers.remove(CLUSTER, KEY, never);
  await on.driver.destroy(
    on.machines.map(({ id }) => id),
    never,
  );
  expect(on.left()).toEqual([]);
});

test('the price is that of the dearest location', async () => {
  const { balancers } = await hetznerStage();
  expect(await balancers.priceIn(['fsn1', 'sin'], never)).toBe(0.024);
});

test('conforms to the interface', async () => {
  const on = await withBalancer(2);
  await checkBalancers(on.balancers, CLUSTER, on.machines);
});
