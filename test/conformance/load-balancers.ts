/** What every implementation of `LoadBalancers` must do. Each call is made twice, because all must be idempotent. */
import { expect } from 'vitest';

const { signal } = new AbortController();
export const SETTINGS = { ports: [80, 443], health: { port: 8080, path: '/ping' }, proxyProtocol: false };
const CHANGED = { ports: [443, 5432], health: { port: 443, path: null }, proxyProtocol: false };

/** The calls for one balancer. */
export function balancerCalls(cloud, cluster, key) {
  return {
    put: (settings = SETTINGS) => cloud.put(cluster, { ...key, settings }, [], signal),
    add: (machines) => cloud.addMembers(cluster, key, machines, signal),
    drop: (ids, until = signal) => cloud.removeMembers(cluster, key, ids, until),
    remove: () => cloud.remove(cluster, key, signal),
    read: async () => (await cloud.list(cluster, signal)).find(({ name }) => name === key.name),
  };
}

/** Takes a balancer through its life beside a second one. `machines` are two machines in one region. */
export async function checkBalancers(cloud, cluster, machines, settings = SETTINGS, changed = CHANGED) {
  const [{ region }] = machines;
  const ids = machines.map(({ id }) => id).sort();
  const [web, other] = ['web', 'web-2'].map((name) => balancerCalls(cloud, cluster, { name, region }));
  const twice = async (call) => {
    await call();
    await call();
  };
  const state = async (calls) => {
    const balancer = await calls.read();
    return { ...balancer, members: [...balancer.members.keys()].sort() };
  };
  expect(await cloud.list(cluster, signal)).toEqual([]);
  await other.put(changed);
  await other.add(machines);
  const untouched = await state(other);
  await twice(() => web.put(settings));
  await twice(() => web.add(machines));
  const created = await state(web);
  expect(created).toEqual({ name: 'web', region, address: expect.any(String), settings, members: ids });
  expect(await cloud.list({ ...cluster, clusterId: 'f'.repeat(32) }, signal)).toEqual([]);
  await twice(() => web.put(changed));
  expect(await state(web)).toEqual({ ...created, settings: changed });
  await twice(() => web.drop([ids[0]]));
  expect((await state(web)).members).toEqual([ids[1]]);
  await twice(web.remove);
  expect(await state(other)).toEqual(untouched);
  await other.remove();
  expect(await cloud.list(cluster, signal)).toEqual([]);
}

/** A pace that fails during the connection drain, as a killed command would. */
export const killedWhileDraining = (pace) => ({
  ...pace,
  sleep: (ms, until) => (ms === 30_000 ? Promise.reject(new Error('killed')) : pace.sleep(ms, until)),
});
