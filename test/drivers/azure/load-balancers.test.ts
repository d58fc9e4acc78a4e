import { expect, test, vi } from 'vitest';

import { createLoadBalancers } from '../../../drivers/azure/load-balancers.ts';
import { createParts } from '../../../drivers/azure/parts.ts';
import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';
import { balancerCalls, checkBalancers, killedWhileDraining } from '../../conformance/load-balancers.ts';
import { allows } from '../../fakes/azure/load-balancers.ts';
import { azureFixture, CLUSTER, signal } from '../azure-fixture.ts';

vi.setConfig({ testTimeout: 600_000 });
const KEY = { name: 'web', region: 'swedencentral' };

async function createFixture() {
  const fixture = await azureFixture();
  const machines = (await fixture.create(['web1', 'web2'])).made.toSorted((a, b) => a.name.localeCompare(b.name));
  const cloud = createLoadBalancers(fixture.options(), fixture.ports);
  const findings = () => createParts(fixture.options(), fixture.ports).find(CLUSTER, signal);
  return {
    ...fixture,
    ...balancerCalls(cloud, CLUSTER, KEY),
    cloud,
    machines,
    ids: machines.map(({ id }) => id),
    findings,
  };
}

test('conforms although replies are lost, and leaves nothing', async () => {
  const fixture = await createFixture();
  for (const kind of ['loadBalancers', 'backendAddressPools', 'publicIPAddresses'])
    fixture.fake.faults.add({ kind: 'lost-reply', on: `PUT ${kind}` });
  await checkBalancers(fixture.cloud, CLUSTER, fixture.machines);
  expect(JSON.stringify([...fixture.fake.subscription.resources.values()])).not.toMatch(/belt-lb|belt_/);
  expect(fixture.fake.violations).toEqual([]);
});

test("the controller's role opens the ports on members only, and other firewall changes keep them open", async () => {
  const fixture = await createFixture();
  fixture.fake.settings.role = JSON.parse(controllerPolicy('azure')).Actions;
  await fixture.put();
  await fixture.add(fixture.machines);
  expect(await fixture.findings()).toEqual({ parts: [], down: [] });
  await fixture.firewalls().apply(CLUSTER, [{ ...KEY, rules: [], managers: [], labelled: [] }], [], signal);
  fixture.fake.settings.unhealthy.add(fixture.machines[1].privateIpv4);
  expect([...(await fixture.read()).members.values()]).toEqual(['healthy', 'unhealthy']);
  await fixture.drop([fixture.ids[1]]);
  const open = ({ privateIpv4 }) =>
    [80, 443, 8080].filter((port) => allows(fixture.fake.subscription, KEY.region, ['Internet'], privateIpv4, port));
  expect([fixture.machines.map(open), fixture.fake.denied]).toEqual([[[80, 443], []], []]);
});

test('the address outlives all machines, and a recreated machine is not taken for its predecessor', async () => {
  const fixture = await createFixture();
  await fixture.put();
  await fixture.add([fixture.machines[0]]);
  const { address } = await fixture.read();
  await fixture.driver().destroy(fixture.ids, signal);
  expect(await fixture.findings()).toEqual({ parts: [], down: [] });
  const { made } = await fixture.create(['web1'], { id: 'c'.repeat(32) });
  expect([made[0].id, (await fixture.read()).members.has(made[0].id)]).toEqual([fixture.ids[0], false]);
  await fixture.add(made);
  expect(await fixture.read()).toMatchObject({ address, members: new Map([[fixture.ids[0], 'healthy']]) });
});

test('a member that a killed command left draining can be added again or removed', async () => {
  const fixture = await createFixture();
  await fixture.put();
  await fixture.add(fixture.machines);
  const killed = createLoadBalancers(fixture.options(), { ...fixture.ports, pace: killedWhileDraining(fixture.pace) });
  await expect(killed.removeMembers(CLUSTER, KEY, fixture.ids, signal)).rejects.toThrow('killed');
  await fixture.add([fixture.machines[0]]);
  await fixture.drop([...(await fixture.read()).members.keys()].filter((id) => !fixture.ids.includes(id)));
  expect((await fixture.read()).members).toEqual(new Map([[fixture.ids[0], 'healthy']]));
});
