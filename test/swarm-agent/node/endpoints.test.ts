/** After a cloud changes all addresses, the cluster recovers once it is given the managers' new addresses. */
import { afterAll, expect, test } from 'vitest';

import { readText, writeText } from '../../../src/swarm-agent/identity/files.ts';
import { Harness, leaderOf, type TestMachine, until } from './harness.ts';
import { freePort } from './ports.ts';

const harness = new Harness();
afterAll(() => harness.close());

/** Restarts the machine at another address, without the new addresses of the others. */
async function move(machine: TestMachine, to?: string): Promise<TestMachine> {
  const { config } = machine.files.paths;
  const listen = to ?? `127.0.0.1:${await freePort()}`;
  writeText(config, JSON.stringify({ ...(JSON.parse(readText(config) ?? '') as object), listen }));
  const moved = { ...machine, endpoint: { ...machine.endpoint, address: listen } };
  harness.machines.set(machine.name, moved);
  await harness.start(moved);
  return moved;
}

test('managers and workers reconnect at the addresses that the operator provides', async () => {
  const { managers, workers } = await harness.cluster(3, 1);
  const ids = new Map(managers.map(({ name, files }) => [name, files.node()?.id ?? '']));
  for (const machine of [...managers, ...workers]) await harness.stop(machine);
  const moved: TestMachine[] = [];
  for (const machine of [...managers, ...workers]) moved.push(await move(machine));
  const movedManagers = moved.slice(0, 3);
  const reported = movedManagers.map(({ name, endpoint }) => ({
    id: ids.get(name) ?? '',
    address: endpoint.address,
    privateIpv4: null,
  }));
  for (const { endpoint } of moved) {
    const params = { address: endpoint.address, publicIpv4: '127.0.0.1', managers: reported };
    expect(await harness.client.call(endpoint, 'node.endpoints', params)).toEqual({ changed: true });
    expect(await harness.client.call(endpoint, 'node.endpoints', params)).toEqual({ changed: false });
  }
  await until(() => leaderOf(movedManagers), 'a leader at the new addresses');
  for (const { name, endpoint } of moved)
    await until(
      () =>
        harness.client.cluster([movedManagers[0]!.endpoint], 'nodes.place', {
          node: name,
          address: endpoint.address,
          publicIpv4: '127.0.0.1',
          privateIpv4: null,
        }),
      `the address of ${name} is recorded`,
    );
  const nodes = await until(async () => {
    const rows = await harness.nodes(movedManagers[0]!);
    return rows.every(({ status }) => status === 'ready') && rows;
  }, 'all nodes are ready');
  expect(nodes).toHaveLength(4);
  const { raft } = await harness.client.call(movedManagers[1]!.endpoint, 'node.health', {});
  expect(raft?.members.map(({ address }) => address).sort()).toEqual(reported.map(({ address }) => address).sort());
  // The new addresses survive an agent restart.
  const [restarted] = movedManagers as [TestMachine];
  await harness.stop(restarted);
  await harness.start(restarted);
  await until(() => restarted.agent?.manager?.group.status().leader, 'the restarted manager finds its leader');
});

test('a worker finds its manager at a new private address if the public one is unchanged', async () => {
  const place = { network: 'generic:office', privateIpv4: '127.0.0.1' };
  const [first, worker] = [await harness.machine('office0', place), await harness.machine('office1', place)];
  await harness.init(first);
  await harness.join(worker, 'worker', first);
  await harness.stop(first);
  const { address } = first.endpoint;
  const manager = await move(first, address.replace('127.0.0.1', '127.0.0.2'));
  const managers = [{ id: first.files.node()?.id ?? '', address, privateIpv4: '127.0.0.2' }];
  const reported = { address: worker.endpoint.address, publicIpv4: '127.0.0.1', managers };
  await harness.client.call(worker.endpoint, 'node.endpoints', reported);
  const near = (): string | undefined => worker.agent?.identity.managers[0]?.near?.address;
  expect(near()).toBe(manager.endpoint.address);
  await until(() => worker.agent?.session?.current(), 'the worker has a session again');
  // Later updates from the cluster override the operator's addresses.
  const later = { node: 'office0', address, publicIpv4: '127.0.0.1', privateIpv4: '127.0.0.3' };
  await harness.client.cluster([manager.endpoint], 'nodes.place', later);
  await until(() => near()?.startsWith('127.0.0.3:'), 'the worker follows the cluster');
  await harness.client.cluster([manager.endpoint], 'nodes.place', { ...later, network: 'generic:lab' });
  await until(
    () => worker.agent?.identity.managers[0]?.near?.network === 'generic:lab',
    'the worker learns the network',
  );
  const index = (): number | undefined => manager.agent?.manager?.group.state.index;
  const written = index();
  // The CLI of the previous release sends no network.
  expect(await harness.client.cluster([manager.endpoint], 'nodes.place', later)).toEqual({ changed: false });
  // `network apply` sends every node's address, so an unchanged address must not cause a write.
  expect([typeof written, index()]).toEqual(['number', written]);
});
