import { expect, onTestFinished, test, vi } from 'vitest';

import { createLoadBalancers } from '../../../drivers/openstack/load-balancers.ts';
import { createParts } from '../../../drivers/openstack/cluster-resources.ts';
import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';
import { balancerCalls, checkBalancers, killedWhileDraining, SETTINGS } from '../../conformance/load-balancers.ts';
import { CLUSTER, resourceCounts, openStackFixture, signal } from '../openstack-fixture.ts';

vi.setConfig({ testTimeout: 600_000 });
const KEY = { name: 'web', region: 'RegionOne' };
const TCP = { ports: [80], health: { port: 80, path: null }, proxyProtocol: false };

async function createFixture(options = {}) {
  const fixture = await openStackFixture();
  onTestFinished(fixture.close);
  const empty = resourceCounts(fixture);
  await fixture.create(['web1', 'web2'], {}, fixture.driver(options));
  const machines = await fixture.driver().list(CLUSTER, signal);
  const cloud = createLoadBalancers(fixture.options(options), { pace: fixture.pace });
  const sourcesOf = ({ id }, port) => {
    const [{ security_groups: groups }] = fixture.region.portsOf(id.split('/')[1]);
    return [...fixture.region.of('security-group-rules').values()]
      .filter((rule) => groups.includes(rule.security_group_id) && rule.port_range_min === port)
      .map((rule) => rule.remote_ip_prefix);
  };
  const ids = machines.map(({ id }) => id);
  return { ...fixture, ...balancerCalls(cloud, CLUSTER, KEY), cloud, machines, ids, empty, sourcesOf };
}

test("conforms with the controller's access rules although replies are lost, and leaves nothing", async () => {
  const fixture = await createFixture();
  fixture.fake.settings.accessRules = JSON.parse(controllerPolicy('openstack')).application_credential.access_rules;
  for (const kind of ['loadbalancers', 'pools', 'healthmonitors', 'listeners', 'floatingips'])
    fixture.fake.faults.add({ kind: 'lost-reply', on: `POST ${kind}` });
  await checkBalancers(fixture.cloud, CLUSTER, fixture.machines, { ...SETTINGS, proxyProtocol: true });
  await fixture.driver().destroy(fixture.ids, signal);
  expect([resourceCounts(fixture), fixture.region.octavia.all.size, fixture.fake.denied]).toEqual([
    fixture.empty,
    0,
    [],
  ]);
});

test('admits only its subnet to only its members, reports their health, and gives doctor no finding', async () => {
  const fixture = await createFixture();
  await fixture.put();
  await fixture.add(fixture.machines);
  expect([...(await fixture.read()).members.values()]).toEqual(['starting', 'starting']);
  fixture.region.octavia.unhealthy.add(fixture.machines[1].privateIpv4);
  await fixture.pace.sleep(20_000, signal);
  expect([...(await fixture.read()).members.values()]).toEqual(['healthy', 'unhealthy']);
  await fixture.drop([fixture.ids[1]]);
  expect(fixture.machines.map((one) => fixture.sourcesOf(one, 8080))).toEqual([
    [expect.stringMatching(/^10\..*\/16$/)],
    [],
  ]);
  expect(await createParts(fixture.options(), { pace: fixture.pace }).find(CLUSTER, signal)).toEqual({
    parts: [],
    down: [],
  });
});

test('the address outlives a failed balancer and the loss of all machines', async () => {
  const fixture = await createFixture();
  await fixture.put(TCP);
  await fixture.add(fixture.machines);
  const { address } = await fixture.read();
  fixture.region.octavia.of('loadbalancers')[0].provisioning_status = 'ERROR';
  expect(await fixture.read()).toMatchObject({ address, settings: null });
  await fixture.put(TCP);
  expect([...(await fixture.read()).members.keys()]).toEqual(fixture.ids);
  await fixture.driver().destroy(fixture.ids, signal);
  expect(await fixture.read()).toMatchObject({ address, settings: TCP });
});

test('a member that a killed command left draining can be added again or removed', async () => {
  const fixture = await createFixture({ network: 'shared' });
  await fixture.put(TCP);
  await fixture.add(fixture.machines);
  const killed = createLoadBalancers(fixture.options({ network: 'shared' }), {
    pace: killedWhileDraining(fixture.pace),
  });
  await expect(killed.removeMembers(CLUSTER, KEY, fixture.ids, signal)).rejects.toThrow('killed');
  await fixture.add([fixture.machines[0]]);
  const others = [...(await fixture.read()).members.keys()].filter((id) => !fixture.ids.includes(id));
  await fixture.drop(others);
  expect(await fixture.read()).toMatchObject({
    address: expect.stringMatching(/^198\.18\./),
    members: new Map([[fixture.ids[0], 'healthy']]),
  });
});

test('ovn admits the clients themselves, and its limits are known in advance', async () => {
  const fixture = await createFixture();
  fixture.region.octavia.providers = ['ovn'];
  const reasons = await fixture.cloud.unsupported({ ...KEY, settings: { ...SETTINGS, proxyProtocol: true } }, signal);
  expect(reasons.join()).toMatch(/proxy_protocol.*health\.path.*health\.port/);
  await fixture.put({ ...TCP, ports: [80, 443] });
  await fixture.add(fixture.machines);
  await fixture.drop([fixture.ids[1]]);
  expect(fixture.machines.map((one) => fixture.sourcesOf(one, 443))).toEqual([['0.0.0.0/0'], []]);
});

test('a cloud without Octavia has no balancers, and refuses new ones', async () => {
  const fixture = await openStackFixture();
  onTestFinished(fixture.close);
  fixture.region.octavia.providers = [];
  const cloud = createLoadBalancers(fixture.options(), { pace: fixture.pace });
  expect(await cloud.list(CLUSTER, signal)).toEqual([]);
  expect(await cloud.unsupported({ ...KEY, settings: TCP }, signal)).toEqual([expect.stringContaining('Octavia')]);
});

test('no HTTP check lacks the PROXY header, which Octavia omits for an explicit monitor port', async () => {
  const fixture = await createFixture();
  await fixture.put({ ports: [80, 443], health: { port: 80, path: '/ping' }, proxyProtocol: true });
  await fixture.add([fixture.machines[0]]);

  const { octavia } = fixture.region;
  expect(octavia.of('healthmonitors').map(({ type }) => type)).toEqual(['HTTP', 'TCP']);
  expect(octavia.of('pools').map(({ members }) => members[0].monitor_port)).toEqual([undefined, 80]);
});
