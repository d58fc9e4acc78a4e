import { expect, onTestFinished, test, vi } from 'vitest';

import { createLoadBalancers } from '../../../drivers/openstack/load-balancers.ts';
import { createParts } from '../../../drivers/openstack/cluster-resources.ts';
import { controllerPolicy } from '../../../src/operations/groups/controller-policy.ts';
import { balancerCalls, checkBalancers, killedWhileDraining, SETTINGS } from '../../conformance/load-balancers.ts';
import { CLUSTER, resourceCounts, openStackFixture, signal } from '../openstack-fixture.ts';

vi.setConfig({ testTimeout: 180_000 });
const KEY = { name: 'web', region: 'RegionOne' };
const TCP = { ports: [80], health: { port: 80, path: null }, proxyProtocol: false };

async function createFixture(options = {}) {
  const on = await openStackFixture();
  onTestFinished(on.close);
  const empty = resourceCounts(on);
  await on.create(['web1', 'web2'], {}, on.driver(options));
  const machines = await on.driver().list(CLUSTER, signal);
  const cloud = createLoadBalancers(on.options(options), { pace: on.pace });
  const sourcesOf = ({ id }, port) => {
    const [{ security_groups: groups }] = on.region.portsOf(id.split('/')[1]);
    return [...on.region.of('security-group-rules').values()]
      .filter((rule) => groups.includes(rule.security_group_id) && rule.port_range_min === port)
      .map((rule) => rule.remote_ip_prefix);
  };
  const ids = machines.map(({ id }) => id);
  return { ...on, ...balancerCalls(cloud, CLUSTER, KEY), cloud, machines, ids, empty, sourcesOf };
}

test("conforms with the controller's access rules although replies are lost, and leaves nothing", async () => {
  const on = await createFixture();
  on.fake.settings.accessRules = JSON.parse(controllerPolicy('openstack')).application_credential.access_rules;
  for (const kind of ['loadbalancers', 'pools', 'healthmonitors', 'listeners', 'floatingips'])
    on.fake.faults.add({ kind: 'lost-reply', on: `POST ${kind}` });
  await checkBalancers(on.cloud, CLUSTER, on.machines, { ...SETTINGS, proxyProtocol: true });
  await on.driver().destroy(on.ids, signal);
  expect([resourceCounts(on), on.region.octavia.all.size, on.fake.denied]).toEqual([on.empty, 0, []]);
});

test('admits only its subnet to only its members, reports their health, and gives doctor no finding', async () => {
  const on = await createFixture();
  await on.put();
  await on.add(on.machines);
  expect([...(await on.read()).members.values()]).toEqual(['starting', 'starting']);
  on.region.octavia.unhealthy.add(on.machines[1].privateIpv4);
  await on.pace.sleep(20_000, signal);
  expect([...(await on.read()).members.values()]).toEqual(['healthy', 'unhealthy']);
  await on.drop([on.ids[1]]);
  expect(on.machines.map((one) => on.sourcesOf(one, 8080))).toEqual([[expect.stringMatching(/^10\..*\/16$/)], []]);
  expect(await createParts(on.options(), { pace: on.pace }).find(CLUSTER, signal)).toEqual({ parts: [], down: [] });
});

test('the address outlives a failed balancer and the loss of all machines', async () => {
  const on = await createFixture();
  await on.put(TCP);
  await on.add(on.machines);
  const { address } = await on.read();
  on.region.octavia.of('loadbalancers')[0].provisioning_status = 'ERROR';
  expect(await on.read()).toMatchObject({ address, settings: null });
  await on.put(TCP);
  expect([...(await on.read()).members.keys()]).toEqual(on.ids);
  await on.driver().destroy(on.ids, signal);
  expect(await on.read()).toMatchObject({ address, settings: TCP });
});

test('a member that a killed command left draining can be added again or removed', async () => {
  const on = await createFixture({ network: 'shared' });
  await on.put(TCP);
  await on.add(on.machines);
  const killed = createLoadBalancers(on.options({ network: 'shared' }), { pace: killedWhileDraining(on.pace) });
  await expect(killed.removeMembers(CLUSTER, KEY, on.ids, signal)).rejects.toThrow('killed');
  await on.add([on.machines[0]]);
  const others = [...(await on.read()).members.keys()].filter((id) => !on.ids.includes(id));
  await on.drop(others);
  expect(await on.read()).toMatchObject({
    address: expect.stringMatching(/^198\.18\./),
    members: new Map([[on.ids[0], 'healthy']]),
  });
});

test('ovn admits the clients themselves, and its limits are known in advance', async () => {
  const on = await createFixture();
  on.region.octavia.providers = ['ovn'];
  const reasons = await on.cloud.unsupported({ ...KEY, settings: { ...SETTINGS, proxyProtocol: true } }, signal);
  expect(reasons.join()).toMatch(/proxy_protocol.*health\.path.*health\.port/);
  await on.put({ ...TCP, ports: [80, 443] });
  await on.add(on.machines);
  await on.drop([on.ids[1]]);
  expect(on.machines.map((one) => on.sourcesOf(one, 443))).toEqual([['0.0.0.0/0'], []]);
});

test('a cloud without Octavia has no balancers, and refuses new ones', async () => {
  const on = await openStackFixture();
  onTestFinished(on.close);
  on.region.octavia.providers = [];
  const cloud = createLoadBalancers(on.options(), { pace: on.pace });
  expect(await cloud.list(CLUSTER, signal)).toEqual([]);
  expect(await cloud.unsupported({ ...KEY, settings: TCP }, signal)).toEqual([expect.stringContaining('Octavia')]);
});
