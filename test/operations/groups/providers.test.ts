/** Plans of cluster files that span providers, list sizes or contradict themselves. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { collectSecrets } from '../../../src/operations/controller/collect-secrets.ts';
import { openContext } from '../../../src/operations/apply/open-context.ts';
import { policyInUse } from '../../../src/operations/controller/controller-policy.ts';
import { GroupState } from '../../../src/operations/declaration/group-state.ts';
import { observe } from '../../../src/operations/groups/observe.ts';
import { orderForGroup } from '../../../src/operations/groups/order-machines.ts';
import { planGroups } from '../../../src/operations/apply/plan-groups.ts';
import { outdatedReason } from '../../../src/planning/groups/regions.ts';
import { GroupEntry } from '../../../src/planning/groups/specification.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { newCluster } from '../../../src/workspace/new-cluster.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { MemoryCloud, memoryDriver } from '../../provision/memory-driver.ts';
import { applyRules, planCluster } from '../../../src/workspace/network/network-plan.ts';
import { balancersOf } from '../../../src/operations/load-balancers/lifecycle.ts';

const TYPES = [
  { name: 'small', memoryMb: 1024, vcpus: 1, pricePerHour: 1, regions: null },
  { name: 'large', memoryMb: 4096, vcpus: 2, pricePerHour: 3, regions: null },
  { name: 'arm', memoryMb: 4096, vcpus: 2, pricePerHour: 2, regions: null, isArm: true },
];
const MANAGERS =
  "role: manager, topology: 3/3, size: 1gb, regions: ['hetzner:fsn1', 'hetzner:nbg1', 'ec2:eu-central-1']";

/** The group `web` is on line 3, and `more` starts on line 4. `failures` has an error code for each size. */
function project(failures = {}) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-providers-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const cloud = new MemoryCloud();
  const driverOf = (name) => ({
    ...memoryDriver(cloud, name),
    types: async () => TYPES,
    async *create(order, signal) {
      const code = failures[order.type];
      if (code === undefined) yield* memoryDriver(cloud, name).create(order, signal);
      else yield* order.machines.map((one) => ({ failed: one.name, error: new BeltError(code, 'refused') }));
    },
  });
  const drivers = { hetzner: driverOf('hetzner'), ec2: driverOf('ec2'), generic: driverOf('generic') };
  const env = { HOME: cwd, HCLOUD_TOKEN: 'h', AWS_ACCESS_KEY_ID: 'AKIAFAKE', AWS_SECRET_ACCESS_KEY: 'a' };
  const ports = { cwd, env, now: Date.now, signal: new AbortController().signal, drivers };
  const events = [];
  const declare = (web, more = '', managers = MANAGERS) => {
    writeFileSync(path.join(cwd, 'belt.cluster.yml'), `groups:\n  mg: { ${managers} }\n  web: { ${web} }\n${more}\n`);
    return new Workspace(ports, { ...SILENT, tell: ({ message }) => events.push(message) }, {}, 'plan');
  };
  return { cloud, events, declare };
}

const WEB = 'driver: ec2, count: 2, size: small';
const SCALED = 'driver: ec2, size: [small, large], autoscale: { min: 2, max: 10 }';
const BOTH = "count: 2, regions: ['ec2:eu-west-1', 'hetzner:fsn1']";
const BALANCER = 'load_balancers: { edge: { group: web, ports: [80] } }';
const HOSTS = 'generic: { hosts: [192.0.2.1] }';

test.each([
  [`${SCALED}, count: 3`, '', /:3:\d+: groups.web.count/],
  ['size: 1gb, autoscale: { min: 3, max: 2 }', '', /:3:\d+: groups.web.autoscale.min/],
  [`${SCALED}, role: none`, '', /:3:\d+: groups.web.autoscale/],
  [`${SCALED}, names: 'web[1:5]'`, '', /:3:\d+: .*5 names for 10/],
  [SCALED, 'limits: { machines: 4 }', /:4:\d+: limits.machines.*at least 5/],
  [SCALED, 'limits: { price: { EUR: 2, USD: 6 } }', /:4:\d+: limits.price.*minimum/],
  [WEB, 'limits: { price: 9 }', /:4:\d+: limits.price.*EUR: 9, USD: 9/],
  [WEB, 'limits: { price: { EUR: 9 } }', /:4:\d+: limits.price.*USD/],
  [WEB, 'network: private', /:4.*network: .*hetzner, ec2/],
  ['driver: aws, count: 1, size: 1gb', '', /:3:\d+: groups.web.driver.*ec2\?/],
  ['count: 1, size: 1gb', '', /:3:\d+: groups.web: driver is required/],
  ['driver: ec2, count: 1', '', /:3:\d+: groups.web.size/],
  [`${WEB}, regions: ['hetzner:fsn1']`, '', /:3:\d+: groups.web.driver/],
  [`${WEB}, regions: [eu-west-1, 'ec2:eu-west-1']`, '', /:3:\d+: .*same location/],
  ['driver: hetzner, count: 1, size: 1gb, spot: true', '', /:3:\d+: groups.web.spot/],
  [`${BOTH}, size: [small, small]`, '', /:3:\d+: groups.web.size/],
  [`${BOTH}, size: [small, arm]`, '', /:3:\d+: .*arm is Arm/],
  [`${BOTH}, size: ['ec2:small']`, '', /:3:\d+: .*no size for hetzner/],
  [`${BOTH}, size: [small, 'azure:large']`, '', /:3:\d+: groups.web.size: azure/],
  [`${BOTH}, size: small, image: debian`, '', /:3:\d+: groups.web.image/],
  [`${BOTH}, size: small, image: { azure: debian }`, '', /:3:\d+: groups.web.image: azure/],
  [`${BOTH}, size: small`, BALANCER, /:4:\d+: load_balancers.edge.group.*several/],
  ['driver: generic, count: 1', `${BALANCER}\n${HOSTS}`, /:4:\d+: load_balancers.edge.group.*generic/],
  ['driver: generic, count: 2', HOSTS, /:3:\d+: .*2 existing hosts/],
  ['driver: generic, count: 1, image: debian', HOSTS, /:3:\d+: groups.web.image/],
])('refuses { %s } %s with its line', async (web, more, message) => {
  await expect(planGroups(project().declare(web, more))).rejects.toMatchObject({
    code: 'config',
    message: expect.stringMatching(message),
  });
});

test('a plan has the quorum by provider, and prices by currency for the dearest size', async () => {
  const { declare } = project();
  expect(await planGroups(declare(SCALED))).toMatchObject({
    providers: [
      { driver: 'hetzner', managers: 2, keepsQuorum: false },
      { driver: 'ec2', managers: 1, keepsQuorum: true },
    ],
    price: null,
    prices: [
      { currency: 'EUR', after: 2, highest: 2 },
      { currency: 'USD', after: 7, highest: 31 },
    ],
  });
  const limited = await planGroups(declare(`${BOTH}, size: large`, 'limits: { price: { EUR: 4, USD: 4 } }'));
  expect(limited.prices.map(({ after }) => after)).toEqual([2, 4]);
  expect(limited.waits).toMatchObject([{ why: expect.stringContaining('4 EUR') }]);
});

test('workers on another provider select the mesh before they exist, and their balancers use that provider', async () => {
  const managers = 'role: manager, topology: 1/1, size: 1gb, driver: ec2, spot: true';
  const { declare, events } = project();
  const web = "count: 1, size: small, regions: ['hetzner:fsn1']";
  const { ws, sections, declared } = await openContext(declare(web, `${BALANCER}\nnetwork: auto`, managers));
  expect((await ws.settings()).top.network.value).toBe('mesh');
  const balancers = await balancersOf({ ws, sections, groups: declared.groups });
  expect(balancers.edge).toMatchObject({ driver: 'hetzner', regions: ['fsn1'] });
  await planGroups(declare(web, '', managers));
  expect(events).toContainEqual(expect.stringContaining('managers on spot machines'));
});

async function orderWeb(failures) {
  const created = project(failures);
  const ws = created.declare(SCALED);
  await newCluster(ws.home, ws.clusterName, 'plan', ws.ports);
  const ctx = await openContext(ws);
  await orderForGroup(ctx.ws, ctx.offers.get('web'), ['web1'], { web1: 'ec2:eu-central-1' });
  return { ...created, sizes: [...created.cloud.machines.values()].map(({ size }) => size) };
}

test.each([
  [undefined, ['small']],
  ['driver_capacity', ['large']],
  ['driver_quota', ['large']],
  ['outcome_unknown', []],
])('after %s for the first size, the cloud has %j', async (small, sizes) => {
  expect((await orderWeb({ small })).sizes).toEqual(sizes);
});

test('an interrupted order is resumed with its size, even if an earlier size is available again', async () => {
  const failures = { small: 'driver_capacity' };
  const { cloud, declare } = await orderWeb(failures);
  const { ws, offers } = await openContext(declare(SCALED));
  const order = () => orderForGroup(ws, offers.get('web'), ['web2'], { web2: 'ec2:eu-central-1' });
  cloud.dieAfter = 0;
  await order();
  const unlisted = [...cloud.machines.values()].at(-1);
  cloud.machines.delete(unlisted.id);
  const drivers = ws.ports.drivers;
  const { create } = drivers.ec2;
  drivers.ec2.create = (...all) => cloud.machines.set(unlisted.id, unlisted) && create(...all);
  failures.small = undefined;
  await order();
  expect(cloud.names()).toEqual(['web1', 'web2']);
});

test('a machine is up to date for as long as its size is listed', async () => {
  const { declare } = await orderWeb({ small: 'driver_capacity' });
  const isCurrent = async (size) => {
    const ctx = await openContext(declare(`driver: ec2, count: 1, size: ${size}`));
    const seen = (await observe(ctx)).observed.members.get('web1');
    return outdatedReason(ctx.desired.groups[1], seen) === null && seen.resizedFrom === undefined;
  };
  for (const size of ['[small, large]', '[large, small]', 'large']) expect(await isCurrent(size)).toBe(true);
  expect(await isCurrent('[small]')).toBe(false);
});

test("the policy includes Route 53 if the managers' role writes the records", async () => {
  const policy = (ec2) => policyInUse(project().declare(WEB, `ec2: ${ec2}\ndns: { provider: route53, zone: a.test }`));
  expect(await policy('{ manager_instance_profile: belt }')).toContain('route53:ChangeResourceRecordSets');
  expect(await policy('{ instance_profile: belt }')).not.toContain('route53');
});

test('the controller gets a policy and credentials for each cloud, and no instance profile off EC2', async () => {
  const fixture = project().declare('driver: generic, count: 1', `${HOSTS}\nec2: { instance_profile: belt }`);
  expect(Object.keys(JSON.parse(await policyInUse(fixture)))).toEqual(['hetzner', 'ec2']);
  expect(JSON.parse(await policyInUse(fixture.with({ driver: 'ec2' })))).toHaveProperty('Statement');
  const { ws, declared } = await openContext(fixture);
  const { env } = await collectSecrets(ws, { env: [], hook: null, groups: declared.groups });
  expect(env).toMatchObject({ BELT_HETZNER_TOKEN: 'h', BELT_EC2_SECRET_ACCESS_KEY: 'a' });
});

test.each([{}, { driver: 'ec2' }, { size: ['1gb'] }, { autoscale: { min: 1, max: 2 } }])(
  'a group with %j is stored in the newest format',
  async (keys) => {
    let text = null;
    const cluster = async (_call, params) => ({ text: (text = params.text ?? text), revision: 1 });
    const state = new GroupState();
    state.update({ groups: { web: v.parse(GroupEntry, { size: '1gb', ...keys }) } });
    await state.write({ cluster });
    expect(JSON.parse(text).version).toBe(4);
    expect((await GroupState.read({ cluster })).current.groups).toEqual(state.current.groups);
  },
);

test.each([
  [{ joining: ['web1'] }, 'driver_unavailable', 'warns'],
  [{ managers: ['web1'] }, 'driver_unavailable', 'warns'],
  [{ leaving: ['web1'] }, 'driver_unavailable', 'warns'],
  [{ joining: ['web1', 'mg1'] }, 'driver_unavailable', 'fails'],
  [{}, 'driver_unavailable', 'fails'],
  [{ joining: ['web1'] }, 'config', 'fails'],
])("a change of %j, with %s from another provider's firewall, %s", async (roles, code, outcome) => {
  const { declare, events } = project();
  const ws = declare(WEB);
  await newCluster(ws.home, ws.clusterName, 'plan', ws.ports);
  const machine = (name, driver) => ({ name, driver, region: 'a', network: null, publicIpv4: null, privateIpv4: null });
  const plannedMachines = [machine('mg1', 'hetzner'), machine('web1', 'ec2')];
  const firewalls = new Map([
    ['hetzner', { apply: () => Promise.reject(new BeltError(code, 'no response')) }],
    ['ec2', { apply: async () => ['opened'] }],
  ]);
  const applied = ws.change(async ({ store }) =>
    applyRules(ws, store, { ...(await planCluster(ws, store.state, { ...roles, plannedMachines })), firewalls }),
  );
  const message = code === 'config' ? 'no response' : 'Failed to update the firewall on hetzner: no response';
  if (outcome === 'fails') return expect(applied).rejects.toMatchObject({ code, message });
  expect(await applied).toEqual(['opened']);
  expect(events.at(-1)).toMatch(/firewall on hetzner.*belt network apply/);
});
