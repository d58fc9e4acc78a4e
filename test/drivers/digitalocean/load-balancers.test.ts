import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';

import { createDriver } from '../../../drivers/digitalocean/driver.ts';
import { createLoadBalancers } from '../../../drivers/digitalocean/load-balancers.ts';
import { DigitalOceanOptions } from '../../../drivers/digitalocean/options.ts';
import { createParts } from '../../../drivers/digitalocean/parts.ts';
import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';
import { startDigitalOcean } from '../../fakes/digitalocean/service.ts';
import { CLUSTER, never, order } from '../order.ts';
import { virtualPace } from '../virtual-pace.ts';
import { healthIn } from '../../../drivers/digitalocean/load-balancer-body.ts';

const SETTINGS = { ports: [80, 443], health: { port: 8080, path: '/ping' }, proxyProtocol: true };
const WEB = { name: 'my-web', region: 'nyc3', settings: SETTINGS };

async function account(more = {}) {
  const pace = virtualPace();
  const fake = await startDigitalOcean({ clock: pace.now, bootMs: 20_000, partLagMs: 3_000 });
  onTestFinished(async () => {
    pace.close();
    await fake.close();
    expect(fake.violations).toEqual([]);
  });
  const login = { token: 'dop_v1_fake', api_url: fake.apiUrl, allow_from: ['203.0.113.7'] };
  const options = v.parse(DigitalOceanOptions, { ...login, ...more });
  const [driver, cloud] = [createDriver(options, { pace }), await createLoadBalancers(options, { pace })];
  const droplets = async (count) => {
    await order(driver, 'nyc3', 's-1vcpu-1gb', count);
    await pace.sleep(40_000, never);
    return driver.list(CLUSTER, never);
  };
  const listed = async () => {
    await pace.sleep(5_000, never);
    return cloud.list(CLUSTER, never);
  };
  const firewalls = () => [...fake.account.firewalls.values()].filter(({ name }) => name.includes('-lb-'));
  return { fake, pace, driver, cloud, droplets, listed, firewalls, parts: createParts(options, { pace }) };
}

test("the controller's token creates a balancer, admits only it to the droplets, and reads their health", async () => {
  const { fake, pace, cloud, droplets, listed, firewalls, parts } = await account();
  const [one, two] = await droplets(2);
  fake.settings.scopes = JSON.parse(controllerPolicy('digitalocean')).token_scopes;
  await cloud.put(CLUSTER, WEB, [], never);
  await cloud.addMembers(CLUSTER, WEB, [one, two], never);
  expect(await listed()).toMatchObject([{ ...WEB, address: '192.0.2.1' }]);
  const sources = { load_balancer_uids: [...fake.balancers.all.keys()] };
  expect(firewalls()).toMatchObject([{ inbound_rules: ['80', '443', '8080'].map((ports) => ({ ports, sources })) }]);
  expect((await parts.find(CLUSTER, never)).parts).toEqual([]);

  const health = async () => Object.fromEntries((await listed())[0].members);
  expect(await health()).toEqual({ [one.id]: 'starting', [two.id]: 'starting' });
  fake.balancers.failing.add(Number(two.id));
  await pace.sleep(120_000, never);
  expect(await health()).toEqual({ [one.id]: 'healthy', [two.id]: 'unhealthy' });
  await cloud.removeMembers(CLUSTER, WEB, [two.id, '1'], never);
  expect(await health()).toEqual({ [one.id]: 'healthy' });
});

test('a returning droplet is not judged by a sample from before its return', () => {
  const health = (at) =>
    healthIn(
      [7],
      { data: { result: [{ metric: { server: 'node-7' }, values: [[at, '100']] }] } },
      new Map([[7, 1_000]]),
    ).get('7');
  expect([health(720), health(1_080)]).toEqual(['starting', 'healthy']);
});

test('an update keeps the address, the members and the fields that belt does not manage', async () => {
  const { fake, cloud, droplets, listed, firewalls } = await account();
  const [one] = await droplets(1);
  await cloud.put(CLUSTER, WEB, [], never);
  await cloud.addMembers(CLUSTER, WEB, [one], never);
  const [balancer] = fake.balancers.all.values();
  balancer.fields.size_unit = 3;
  const settings = { ports: [5432], health: { port: 5432, path: null }, proxyProtocol: false };
  await cloud.put(CLUSTER, { ...WEB, settings }, [], never);
  const [now] = await listed();
  expect([now.address, now.settings, [...now.members.keys()]]).toEqual(['192.0.2.1', settings, [one.id]]);
  expect(balancer.fields.size_unit).toBe(3);
  expect(firewalls()).toMatchObject([{ inbound_rules: [{ ports: '5432' }] }]);
  await cloud.removeMembers(CLUSTER, WEB, [one.id], never);
  expect((await listed())[0].members.size).toBe(0);
});

test('lost replies create no second balancer or firewall', async () => {
  const { fake, cloud, listed, firewalls } = await account();
  for (const on of ['loadBalancers_create', 'firewalls_create']) fake.faults.add({ kind: 'lost-reply', on });
  await cloud.put(CLUSTER, WEB, [], never);
  expect(await listed()).toMatchObject([WEB]);
  expect([fake.balancers.all.size, firewalls().length]).toEqual([1, 1]);
});

test('a balancer outlives all droplets, and takes their replacements at the same address', async () => {
  const { driver, cloud, droplets, listed } = await account();
  const [old] = await droplets(1);
  await cloud.put(CLUSTER, WEB, [], never);
  await cloud.addMembers(CLUSTER, WEB, [old], never);
  await driver.destroy([old.id], never);
  expect(await listed()).toMatchObject([{ settings: null }]);
  const [replacement] = await droplets(1);
  await cloud.put(CLUSTER, WEB, [], never);
  await cloud.addMembers(CLUSTER, WEB, [replacement], never);
  const [now] = await listed();
  expect([now.address, now.settings, [...now.members.keys()]]).toEqual(['192.0.2.1', SETTINGS, [replacement.id]]);
});

test('removing the balancer and then the droplets leaves nothing', async () => {
  const { fake, driver, cloud, droplets, listed } = await account();
  const before = fake.account.vpcs.size;
  const [one] = await droplets(1);
  await cloud.put(CLUSTER, WEB, [], never);
  await listed();
  await cloud.remove(CLUSTER, WEB, never);
  await cloud.remove(CLUSTER, WEB, never);
  await driver.destroy([one.id], never);
  expect([fake.balancers.all.size, fake.account.firewalls.size, fake.account.vpcs.size]).toEqual([0, 0, before]);
});

test('with firewall: false no firewall is added, because it would close every other port', async () => {
  const { fake, cloud, listed } = await account({ firewall: false });
  await cloud.put(CLUSTER, WEB, [], never);
  expect(await listed()).toMatchObject([WEB]);
  expect(fake.account.firewalls.size).toBe(0);
});
