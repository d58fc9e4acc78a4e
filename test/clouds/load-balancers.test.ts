/** The commands that show and remove load balancers, on the DigitalOcean fake. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { createLoadBalancers } from '../../drivers/digitalocean/load-balancers.ts';
import { DigitalOceanOptions } from '../../drivers/digitalocean/options.ts';
import { viewCluster } from '../../src/state/cluster.ts';
import { cloudFixture } from '../cli/cloud-fixture.ts';
import { never } from '../drivers/order.ts';
import { scaledPace } from '../drivers/scaled-pace.ts';
import { INSTANT_DIGITALOCEAN, startDigitalOcean } from '../fakes/digitalocean/service.ts';

const FILE = `groups:
  mg: { role: manager, topology: 1/1, regions: [nyc3], size: 1gb }
  web: { count: 2, regions: [nyc3, fra1], size: 1gb }
load_balancers:
  edge: { group: web, ports: [443], health: { port: 80, path: /ping } }
`;
vi.setConfig({ testTimeout: 600_000 });
const pace = scaledPace(100);
let [fake, on] = [];
const belt = (command) => on.belt(...command.split(' '));
const json = async (command) => JSON.parse((await belt(`${command} --json`)).stdout);

/** A balancer that no declaration knows, with the cluster's droplets as members. */
async function addBalancer() {
  const login = { token: 'dop_v1_fake', api_url: fake.apiUrl, allow_from: ['203.0.113.7'] };
  const cloud = await createLoadBalancers(v.parse(DigitalOceanOptions, login), { pace });
  const { cluster, machines } = viewCluster({ folder: path.join(on.folder, '.belt'), projectFile: null }, 'default');
  const tag = { cluster: cluster.name, clusterId: cluster.id };
  const settings = { ports: [80], health: { port: 80, path: null }, proxyProtocol: false };
  const balancer = { name: 'old', region: 'nyc3', settings };
  await cloud.put(tag, balancer, [], never);
  await cloud.addMembers(tag, balancer, Object.values(machines), never);
}

beforeAll(async () => {
  fake = await startDigitalOcean({ ...INSTANT_DIGITALOCEAN, clock: pace.now });
  on = cloudFixture('driver: digitalocean\nregion: nyc3\nallow_from: [203.0.113.7]\n', {
    DIGITALOCEAN_ACCESS_TOKEN: 'dop_v1_fake',
    DIGITALOCEAN_API_URL: fake.apiUrl,
  });
  writeFileSync(path.join(on.folder, 'belt.cluster.yml'), FILE);
});
afterAll(async () => {
  on[Symbol.dispose]();
  await fake.close();
  expect(fake.violations).toEqual([]);
});

test('the plan has a balancer for each region, with its price and the ports that the firewall opens', async () => {
  const { loadBalancers, price } = await json('plan');
  const created = { name: 'edge', change: 'create', opens: [443, 80] };
  expect(loadBalancers).toMatchObject(['nyc3', 'fra1'].map((region) => ({ ...created, region })));
  expect(price.after).toBeCloseTo((3 * 6 + 2 * 12) / 672, 4);
  expect((await belt('plan')).stdout).toMatch(/edge in fra1: create.*0\.018 per hour.*443, 80/);
});

test.each(['local', 'generic'])('driver %s refuses load_balancers before anything else', async (driver) => {
  const { exit, stderr } = await belt(`apply --yes -d ${driver}`);
  expect([exit, stderr]).toEqual([2, expect.stringMatching(`${driver} does not support load_balancers`)]);
});

test('lb ls shows a balancer that nothing declares, and doctor removes it', async () => {
  expect(await belt('create 1gb web1')).toMatchObject({ exit: 0 });
  await addBalancer();
  expect(await json('lb ls')).toMatchObject([
    { name: 'old', address: '192.0.2.1', group: null, status: 'active', members: [{ name: 'web1' }] },
  ]);
  expect(await json('doctor')).toMatchObject([{ finding: 'orphaned load balancer', name: 'old', region: 'nyc3' }]);
  expect(await belt('doctor --remove --yes')).toMatchObject({ exit: 0 });
  expect([await json('lb ls'), await json('doctor')]).toMatchObject([[], [{ finding: 'drift' }]]);
});

test('cluster rm names the balancer in its question, and leaves nothing', async () => {
  await addBalancer();
  expect((await belt('cluster rm default')).stderr).toContain('its load balancer');
  expect(await belt('cluster rm --yes default')).toMatchObject({ exit: 0 });
  const vpcs = [...fake.account.vpcs.values()].filter(({ name }) => name.startsWith('belt-'));
  expect([fake.balancers.all.size, fake.account.firewalls.size, vpcs]).toEqual([0, 0, []]);
});
