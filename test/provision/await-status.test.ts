import { describe, expect, test } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import { awaitStatus } from '../../src/provision/await-status.ts';
import { ListedInPart } from '../../src/provision/driver.ts';
import { InstantPace } from '../clock.ts';
import { MemoryCloud, memoryDriver } from './memory-driver.ts';

const tag = { cluster: 'default', clusterId: 'c' };
const signal = new AbortController().signal;

describe('waiting for machines', () => {
  test('asks for one list a poll, however many they are', async () => {
    const cloud = new MemoryCloud();
    cloud.bootsSlowly = true;
    const names = Array.from({ length: 5000 }, (_, at) => cloud.add({ name: `n${at}`, clusterId: 'c' }).name);
    const outcomes = await awaitStatus({
      driver: memoryDriver(cloud),
      tag,
      names,
      wanted: 'active',
      timeoutMs: 600_000,
      signal,
      pace: new InstantPace(),
    });
    expect(outcomes.every((outcome) => outcome.ok)).toBe(true);
    expect(cloud.calls).toEqual(['list', 'list']);
  });

  test('goes on when a list fails, gives up on an error status, and says who is late', async () => {
    const cloud = new MemoryCloud();
    cloud.failingLists = 2;
    cloud.add({ name: 'good', clusterId: 'c' });
    cloud.add({ name: 'broken', clusterId: 'c', status: 'error' });
    const outcomes = await awaitStatus({
      driver: memoryDriver(cloud),
      tag,
      names: ['good', 'broken', 'absent'],
      wanted: 'active',
      timeoutMs: 10_000,
      signal,
      pace: new InstantPace(),
    });
    expect(outcomes.map((outcome) => (outcome.ok ? 'ok' : outcome.error.code))).toEqual(['ok', 'driver', 'timeout']);
  });

  test('gives up on a machine that its cloud ended while it started, and not on one of a region that is silent', async () => {
    const cloud = new MemoryCloud();
    cloud.add({ name: 'good', clusterId: 'c' });
    const options = { tag, names: ['good', 'gone'], wanted: 'active', timeoutMs: 600_000, signal } as const;
    const pace = new InstantPace();
    const outcomes = await awaitStatus({ ...options, driver: memoryDriver(cloud), pace });
    expect(outcomes[1]).toMatchObject({
      ok: false,
      error: { code: 'driver', next: expect.stringMatching(/^belt rm gone; .*create it again/) },
    });
    expect(pace.now()).toBeLessThan(100_000);
    const silent = new Map([['elsewhere', new BeltError('driver_unavailable', 'down')]]);
    const driver = {
      ...memoryDriver(cloud),
      list: async () => Promise.reject(new ListedInPart([...cloud.machines.values()], silent)),
    };
    const waited = await awaitStatus({ ...options, driver, pace: new InstantPace() });
    expect(waited[1]).toMatchObject({ ok: false, error: { code: 'timeout' } });
  });
});
