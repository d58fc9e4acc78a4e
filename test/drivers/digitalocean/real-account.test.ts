/** What a real DigitalOcean account does beyond the happy path: late lists, failed actions, and rules of others. */
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';

import { DigitalOceanApi } from '../../../drivers/digitalocean/api.ts';
import { createDriver } from '../../../drivers/digitalocean/driver.ts';
import { DigitalOceanOptions } from '../../../drivers/digitalocean/options.ts';
import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';
import { startDigitalOcean } from '../../fakes/digitalocean/service.ts';
import { CLUSTER, never, order } from '../order.ts';
import { virtualPace } from '../virtual-pace.ts';

const SMALL = 's-1vcpu-1gb';

async function account(cloud = {}) {
  const pace = virtualPace();
  const fake = await startDigitalOcean({ clock: pace.now, bootMs: 20_000, addressLagMs: 10_000, ...cloud });
  onTestFinished(async () => {
    pace.close();
    await fake.close();
    expect(fake.violations).toEqual([]);
  });
  const options = (from = '203.0.113.7') =>
    v.parse(DigitalOceanOptions, { token: 'dop_v1_fake', api_url: fake.apiUrl, allow_from: [from] });
  const from = (address?: string) => createDriver(options(address), { pace });
  const driver = from();
  const running = async (count = 1) => {
    const { ids } = await order(driver, 'nyc3', SMALL, count);
    await pace.sleep(40_000, never);
    return ids;
  };
  const rules = () => [...fake.account.firewalls.values()][0].inbound_rules;
  return { fake, pace, options, driver, from, running, rules };
}

test.each([
  { protocol: 'tcp', ports: '5432', action: 'deny', sources: { addresses: ['0.0.0.0/0'] } },
  { protocol: 'tcp', ports: '22', action: 'deny', sources: { addresses: ['203.0.113.7/32', '198.51.100.1/32'] } },
  { protocol: 'tcp', ports: '22', action: 'allow', note: 'office', sources: { addresses: ['203.0.113.7/32'] } },
  { protocol: 'tcp', ports: '443', action: 'allow', sources: { addresses: ['192.0.2.1', '::/0'], droplet_ids: [7] } },
  { protocol: 'tcp', ports: '7946', action: 'allow', sources: { addresses: ['10.99.0.0/16'], vpc_ids: ['a'] } },
])('a change of allow_from keeps this rule whole: %j', async (rule) => {
  const { from, running, rules } = await account();
  await running();
  rules().push(structuredClone(rule));
  await order(from('198.51.100.1'), 'nyc3', SMALL);
  const same = rules().filter(({ ports }) => ports === rule.ports);
  expect(same).toContainEqual(rule);
  expect(rules().filter(({ ports, action, note }) => ports === '22' && action === 'allow' && !note)).toMatchObject([
    { sources: { addresses: ['198.51.100.1/32'] } },
  ]);
});

test('an address that a user added to belt’s SSH rule stays when belt’s own address goes', async () => {
  const { from, running, rules } = await account();
  await running();
  const ssh = () => rules().filter(({ ports }) => ports === '22');
  ssh()[0].sources.addresses.push('192.0.2.9');
  await order(from('198.51.100.1'), 'nyc3', SMALL);
  expect(ssh().flatMap(({ sources }) => sources.addresses)).toEqual(['198.51.100.1/32', '192.0.2.9']);
});

test('the firewall admits a VPC that is too new to be listed', async () => {
  const { fake, driver, rules } = await account({ partLagMs: 2_000 });
  await order(driver, 'nyc3', SMALL);
  const [{ ip_range }] = fake.account.vpcs.values();
  expect(rules().find(({ ports }) => ports === '2377')?.sources.addresses).toEqual([ip_range]);
  expect((await order(driver, 'nyc3', SMALL)).errors).toEqual([]);
  expect([fake.account.vpcs.size, fake.account.firewalls.size]).toEqual([1, 1]);
});

test('a droplet is not active before its public address is listed', async () => {
  const { driver, pace } = await account();
  await order(driver, 'nyc3', SMALL);
  await pace.sleep(25_000, never);
  expect(await driver.list(CLUSTER, never)).toMatchObject([{ status: 'new', publicIpv4: null }]);
});

test('a list whose page stays empty fails rather than hide droplets', async () => {
  const { fake, driver, running } = await account();
  await running();
  fake.settings.emptyEvery = 1;
  await expect(driver.list(CLUSTER, never)).rejects.toMatchObject({ code: 'driver_unavailable' });
});

test.each([
  ['resize', 1, (driver, ids) => driver.resize(ids, 's-1vcpu-2gb', never)],
  ['reboot', 1, (driver, ids) => driver.power(ids, 'reboot', never)],
  ['power_off', 12, (driver, ids) => driver.power(ids, 'kill', never)],
])('a %s action that fails later is reported, and the droplets run on', async (type, count, act) => {
  const { fake, driver, running } = await account();
  const ids = await running(count);
  fake.account.failing.add(type);
  expect(await act(driver, ids)).toMatchObject(
    ids.map(() => ({ ok: false, error: { message: expect.stringContaining(`${type} action failed`) } })),
  );
  expect(await driver.list(CLUSTER, never)).toMatchObject(ids.map(() => ({ status: 'active', size: SMALL })));
});

test('the 429 of a burst does not use up the hourly limit', async () => {
  const { fake, pace, options } = await account();
  const api = await DigitalOceanApi.open(options(), { pace });
  const headers = { 'ratelimit-remaining': '0', 'retry-after': '1' };
  fake.faults.add({ kind: 'answer', status: 429, headers, body: '{"id":"too_many_requests"}' });
  const start = pace.now();
  for (let call = 0; call < 100; call += 1) await api.account(never);
  // 4 calls a second by the limit per minute, against 1.4 by an exhausted hourly one.
  expect(pace.now() - start).toBeLessThan(45_000);
});

test('the controller’s scopes cover a droplet’s whole life', async () => {
  const { fake, driver, running } = await account();
  fake.settings.scopes = JSON.parse(controllerPolicy('digitalocean')).token_scopes;
  expect(await driver.validate(never)).toEqual([]);
  const ids = await running();
  expect(await driver.resize(ids, 's-1vcpu-2gb', never)).toMatchObject([{ ok: true }]);
  expect(await driver.power(ids, 'reboot', never)).toMatchObject([{ ok: true }]);
  expect(await driver.destroy(ids, never)).toEqual([{ name: ids[0], ok: true, value: undefined }]);
});
