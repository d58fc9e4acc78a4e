/** On every cloud's fake, a guest that ignores its shutdown is off within the fence's time. */
import { describe, expect, test, vi } from 'vitest';

import { powerOffMachines } from '../../src/operations/deferred/power-off.ts';
import { KEY } from '../drivers/hetzner/fixture.ts';
import { CLUSTER, never, order } from '../drivers/order.ts';
import { DISK_CLOUDS } from './disk-clouds.ts';

const time = vi.hoisted(() => ({ pace: null }));

// The fence's limits expire by the fake's clock.
vi.mock('../../src/concurrency/clock.ts', async (original) => ({
  ...(await original()),
  within: (ms, signal) => AbortSignal.any([signal, limitOf(ms)]),
}));

function limitOf(ms) {
  const { pace } = time;
  const dueAt = pace.now() + ms;
  const limit = new AbortController();
  const { sleep } = pace;
  pace.sleep = async (forMs, signal) => {
    await sleep(limit.signal.aborted ? forMs : Math.min(forMs, Math.max(0, dueAt - pace.now())), signal);
    if (pace.now() >= dueAt) limit.abort();
    signal.throwIfAborted();
  };
  return limit.signal;
}

async function hungMachineOn(name: string) {
  const { driver, fake, pace, places, type } = await DISK_CLOUDS[name]();
  time.pace = pace;
  const [region, zone = null] = places[0].split('/');
  await order(driver, '', type, 0, { machines: [{ name: 'mg0', region, zone }], sshPublicKeys: [KEY] });
  await pace.sleep(30_000, never);

  const settings = { digitalocean: fake.account, plugin: fake }[name] ?? fake.settings;
  settings.ignoresShutdown = true;
  const read = async () => (await driver.list(CLUSTER, never))[0];
  const warnings = [];
  const ws = { signal: never, driver: async () => driver, tell: (_code, text) => warnings.push(text) };
  return { driver, fake, pace, ws, warnings, read, machine: await read() };
}

describe.each(Object.keys(DISK_CLOUDS))('a hung guest on %s', (name) => {
  test('is powered off by the fence', async () => {
    const { ws, machine, read, warnings } = await hungMachineOn(name);
    expect((await powerOffMachines(ws, [machine])).get(machine)).toMatchObject({ ok: true });
    expect(await read()).toMatchObject({ status: 'off' });
    expect(warnings).toEqual([]);
  });

  test('is killed within 90 s after an interrupted stop', async () => {
    const { driver, pace, machine, read } = await hungMachineOn(name);
    await driver.power([machine.id], 'stop', limitOf(5_000)).catch(() => null);

    const startedAt = pace.now();
    expect(await driver.power([machine.id], 'kill', never)).toMatchObject([{ ok: true }]);
    expect(pace.now() - startedAt).toBeLessThan(90_000);
    expect(await read()).toMatchObject({ status: 'off' });
  });
});

test('the fence deallocates an Azure machine, which is otherwise billed', async () => {
  const { ws, machine, fake } = await hungMachineOn('azure');
  await powerOffMachines(ws, [machine]);
  expect(fake.subscription.list(null, 'Microsoft.Compute/virtualMachines')).toMatchObject([{ power: 'deallocated' }]);
});

test('a cloud that never finishes is reported as a timeout', async () => {
  const { ws, machine } = await hungMachineOn('openstack');
  const { error } = (await powerOffMachines(ws, [machine], 10_000)).get(machine);
  expect(error).toMatchObject({ code: 'timeout', message: expect.stringContaining('mg0') });
});
