import { expect, test, vi } from 'vitest';

import { createLoadBalancers } from '../../../drivers/azure/load-balancers.ts';
import { createParts } from '../../../drivers/azure/parts.ts';
import { controllerPolicy } from '../../../src/operations/groups/controller-policy.ts';
import { balancerCalls, checkBalancers, killedWhileDraining } from '../../conformance/load-balancers.ts';
import { allows } from '../../fakes/azure/load-balancers.ts';
import { azureFixture, CLUSTER, signal } from '../azure-fixture.ts';

vi.setConfig({ testTimeout: 180_000 });
const KEY = { name: 'web', region: 'swedencentral' };

async function createFixture() {
  const on = await azureFixture();
  const machines = (await on.create(['web1', 'web2'])).made.toSorted((a, b) => a.name.localeCompare(b.name));
  const cloud = createLoadBalancers(on.options(), on.ports);
  const findings = () => createParts(on.options(), on.ports).find(CLUSTER, signal);
  return { ...on, ...balancerCalls(cloud, CLUSTER, KEY), cloud, machines, ids: machines.map(({ id }) => id), findings };
}

test('conforms although replies are lost, and leaves nothing', async () => {
  const on = await createFixture();
  for (const kind of ['loadBalancers', 'backendAddressPools', 'publicIPAddresses'])
    on.fake.faults.add({ kind: 'lost-reply', on: `PUT ${kind}` });
  await checkBalancers(on.cloud, CLUSTER, on.machines);
  expect(JSON.stringify([...on.fake.subscription.resources.values()])).not.toMatch(/belt-lb|belt_/);
  expect(on.fake.violations).toEqual([]);
});

test("the controller's role opens the ports on members only, and other firewall changes keep them open", async () => {
  const on = await createFixture();
  on.fake.settings.role = JSON.parse(controllerPolicy('azure')).Actions;
  await on.put();
  await on.add(on.machines);
  expect(await on.findings()).toEqual({ parts: [], down: [] });
  await on.firewalls().apply(CLUSTER, [{ ...KEY, rules: [], managers: [], labelled: [] }], [], signal);
  on.fake.settings.unhealthy.add(on.machines[1].privateIpv4);
  expect([...(await on.read()).members.values()]).toEqual(['healthy', 'unhealthy']);
  await on.drop([on.ids[1]]);
  const open = ({ privateIpv4 }) =>
    [80, 443, 8080].filter((port) => allows(on.fake.subscription, KEY.region, ['Internet'], privateIpv4, port));
  expect([on.machines.map(open), on.fake.denied]).toEqual([[[80, 443], []], []]);
});

test('the address outlives all machines, and a recreated machine is not taken for its predecessor', async () => {
  const on = await createFixture();
  await on.put();
  await on.add([on.machines[0]]);
  const { address } = await on.read();
  await on.driver().destroy(on.ids, signal);
  expect(await on.findings()).toEqual({ parts: [], down: [] });
  const { made } = await on.create(['web1'], { id: 'c'.repeat(32) });
  expect([made[0].id, (await on.read()).members.has(made[0].id)]).toEqual([on.ids[0], false]);
  await on.add(made);
  expect(await on.read()).toMatchObject({ address, members: new Map([[on.ids[0], 'healthy']]) });
});

test('a member that a killed command left draining can be added again or removed', async () => {
  const on = await createFixture();
  await on.put();
  await on.add(on.machines);
  const killed = createLoadBalancers(on.options(), { ...on.ports, pace: killedWhileDraining(on.pace) });
  await expect(killed.removeMembers(CLUSTER, KEY, on.ids, signal)).rejects.toThrow('killed');
  await on.add([on.machines[0]]);
  await on.drop([...(await on.read()).members.keys()].filter((id) => !on.ids.includes(id)));
  expect((await on.read()).members).toEqual(new Map([[on.ids[0], 'healthy']]));
});
