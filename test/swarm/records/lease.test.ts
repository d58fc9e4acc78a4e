/** The cluster lease, tested with an in-memory note and a manual clock. */
import { hostname } from 'node:os';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { LEASE, type LeaseOptions, acquireLease } from '../../../src/swarm/records/lease.ts';

/** A cluster with one note, and virtual time. */
function cluster() {
  const note = { text: null as string | null, revision: 0 };
  const time = {
    now: 0,
    sleeping: [] as { readonly at: number; readonly wake: () => void }[],
    unreachable: false,
    demoted: false,
  };
  /** Whether the original managers have all been replaced. */
  const isGone = { first: false };
  const call = (name: string, params: { text?: string; revision?: number }): Promise<unknown> => {
    if (time.unreachable) return Promise.reject(new BeltError('no_quorum', 'no manager is reachable'));
    if (time.demoted) {
      time.demoted = false;
      return Promise.reject(new BeltError('no_quorum', 'mg0 is no manager'));
    }
    if (name === 'notes.read') return Promise.resolve({ ...note, now: 1e6 + time.now });
    if (params.revision !== note.revision) return Promise.reject(new BeltError('refused', 'it has changed since'));
    Object.assign(note, { text: params.text, revision: note.revision + 1 });
    return Promise.resolve({ revision: note.revision });
  };
  const callFirst: typeof call = (name, params) =>
    isGone.first ? Promise.reject(new BeltError('no_quorum', 'no manager is reachable')) : call(name, params);
  const pace = {
    now: () => time.now,
    sleep: (ms: number, signal: AbortSignal): Promise<void> =>
      new Promise((resolve, reject) => {
        time.sleeping.push({ at: time.now + ms, wake: resolve });
        signal.addEventListener('abort', () => reject(new Error('ended')), { once: true });
      }),
  };
  const advance = async (ms: number): Promise<void> => {
    for (const end = time.now + ms; time.now < end;) {
      time.now += 500;
      for (const one of time.sleeping.filter(({ at }) => at <= time.now)) {
        time.sleeping.splice(time.sleeping.indexOf(one), 1);
        one.wake();
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const acquire = (options: Partial<LeaseOptions> = {}) =>
    acquireLease({ cluster: callFirst } as never, {
      who: 'bob',
      folder: 'b',
      command: 'apply',
      timeoutMs: 0,
      signal: new AbortController().signal,
      now: () => 0,
      reconnect: (operation) => operation({ cluster: call } as never),
      pace,
      ...options,
    });
  return { note, time, advance, acquire, isGone };
}

test('has one holder at a time, and passes to the next after release', async () => {
  const { acquire } = cluster();
  const first = await acquire();
  await expect(acquire()).rejects.toMatchObject({
    code: 'locked',
    message: expect.stringContaining('belt apply') as string,
  });
  await first?.release();
  const second = await acquire({ folder: 'c' });
  expect([first?.previousFolder, second?.previousFolder, second?.lost.aborted]).toEqual([null, 'b', false]);
  await second?.release();
});

test('is renewed while held, and lost if renewal fails', async () => {
  const { acquire, advance, time, note } = cluster();
  const lease = await acquire();
  await advance(3 * LEASE.takeMs);
  expect([lease?.lost.aborted, note.revision > 10]).toEqual([false, true]);
  time.unreachable = true;
  await advance(LEASE.stopMs + LEASE.renewMs + 1_000);
  expect(lease?.lost.aborted).toBe(true);
});

test('is taken over when a remote holder has not renewed it in time, measured by the local clock', async () => {
  const { acquire, advance, note } = cluster();
  const dead = { who: 'ann', command: 'keep', since: '', hostname: 'elsewhere', pid: 1, startTime: '1', free: false };
  Object.assign(note, { text: JSON.stringify(dead), revision: 7 });
  const waits: string[] = [];
  const taken = acquire({ timeoutMs: 1e9, onWait: (message) => waits.push(message) });
  await advance(LEASE.takeMs - 5_000);
  expect([note.revision, waits[0]]).toEqual([7, expect.stringContaining('ann is changing the cluster from elsewhere')]);
  await advance(10_000);
  const lease = await taken;
  expect(note.revision).toBe(8);
  await lease?.release();
});

test('a command that waits only briefly for a live holder takes over from one that is overdue', async () => {
  const { acquire, advance, note } = cluster();
  const live = await acquire();
  await advance(LEASE.takeMs);
  await expect(acquire()).rejects.toMatchObject({ code: 'locked' });
  const dead = JSON.stringify({ ...JSON.parse(note.text ?? ''), computer: 'another' });
  await live?.release();
  note.text = dead;
  await advance(2 * LEASE.renewMs);
  const taken = acquire();
  await advance(LEASE.takeMs - 5_000);
  expect(note.text).toBe(dead);
  await advance(10_000);
  await (await taken)?.release();
  expect(note.text).not.toBe(dead);
});

test('is renewed after all managers that granted it have been replaced', async () => {
  const { acquire, advance, note, isGone } = cluster();
  const lease = await acquire();
  isGone.first = true;
  await advance(3 * LEASE.takeMs);
  expect([lease?.lost.aborted, note.revision > 10]).toEqual([false, true]);
  await lease?.release();
  expect(JSON.parse(note.text ?? '{}')).toMatchObject({ free: true });
});

test('is released even if the manager that granted it was demoted', async () => {
  const { note, time, acquire } = cluster();
  const lease = await acquire();
  time.demoted = true;
  await lease?.release();
  expect(JSON.parse(note.text ?? '{}')).toMatchObject({ free: true });
});

test('is not taken from another computer with the same host name', async () => {
  const { note, acquire } = cluster();
  const held = { who: 'bob', command: 'apply', since: '', hostname: hostname(), pid: 4_000_000, startTime: '1' };
  Object.assign(note, { text: JSON.stringify({ ...held, computer: 'another one', free: false }), revision: 1 });
  await expect(acquire()).rejects.toMatchObject({ code: 'locked', message: expect.stringContaining('bob') as string });
});

test('stops retrying if the managers report it as free but never grant it', async () => {
  let writes = 0;
  const call = (name: string): Promise<unknown> => {
    if (name === 'notes.read') return Promise.resolve({ text: null, revision: writes });
    writes += 1;
    return Promise.reject(new BeltError(writes < 1_000 ? 'refused' : 'failed', 'it has changed since'));
  };
  const options = { who: 'bob', folder: 'b', command: 'apply', timeoutMs: 0, now: () => 0 };
  const acquiring = acquireLease(
    { cluster: call } as never,
    { ...options, signal: new AbortController().signal } as LeaseOptions,
  );
  await expect(acquiring).rejects.toMatchObject({ code: 'locked' });
});

test('a waiter that loses the managers still reports the holder that it has seen', async () => {
  const { acquire, time, advance } = cluster();
  const lease = await acquire({ who: 'ann' });
  const waiting = acquire({ timeoutMs: 10_000 }).catch((error) => error);
  await advance(1_000);
  time.unreachable = true;
  await advance(2_000);
  expect(await waiting).toMatchObject({ code: 'locked', message: expect.stringContaining('ann') });
  time.unreachable = false;
  await lease?.release();
});

test('a program takes over the lease that it failed to release', async () => {
  const { acquire, time } = cluster();
  const first = await acquire({ folder: 'abandoning' });
  time.unreachable = true;
  await first?.release();
  time.unreachable = false;
  const second = await acquire({ folder: 'abandoning', now: () => 1 });
  expect(second?.previousFolder).toBe('abandoning');
  await second?.release();
});
