/** Scheduled backups: their timing, the choice of manager, and retention. */
import { beforeEach, describe, expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { BackupScheduler, type BackupSchedulerOptions } from '../../../src/swarm-agent/control/backup-scheduler.ts';
import type { CallParams } from '../../../src/swarm-agent/protocol/calls.ts';
import { backupStatus } from '../../../src/swarm-agent/store/backup-schedule.ts';
import type { Change } from '../../../src/swarm-agent/store/commands.ts';
import type { Tables } from '../../../src/swarm-agent/store/tables.ts';
import { ManualClock } from '../../clock.ts';

const HOUR = 3_600_000;
const NAMES = ['mg0', 'mg1', 'mg2'];
const SCHEDULE = {
  everyMs: HOUR,
  keep: 2,
  places: [{ to: 's3://b', nodes: [], endpoint: null, region: 'r' }],
  recipients: ['age1x'],
  left: '',
};

let clock: ManualClock;
let tokens: Map<string, { role: string; version: number }>;
let state: { index: number; tables: Tables };
let requests: { by: string; order: CallParams<'member.backup'> }[];
/** The managers' response: `done`, `failed`, `working`, or an empty string for unreachable. */
let respond: (by: string) => string;
let scheduler: BackupScheduler;

beforeEach(async () => {
  clock = new ManualClock();
  requests = [];
  respond = () => 'done';
  const settings = new Map<string, { value: string }>();
  const placed = { role: 'manager', network: null, privateIpv4: null, publicIpv4: null };
  const nodes = new Map(NAMES.map((name) => [name, { id: name, name, address: `${name}:1`, ...placed }]));
  tokens = new Map([['worker', { role: 'worker', version: 1 }]]);
  state = { index: 7, tables: { settings, nodes, tokens, authority: null, swarm: null } as unknown as Tables };
  const group = {
    id: 'mg0',
    state,
    status: () => ({ membership: { members: NAMES.map((id) => ({ id, address: `${id}:1`, voter: true })) } }),
    write: (_id: string, change: Change) => {
      for (const one of change.type === 'all' ? change.changes : [change])
        if (one.type === 'setting.set') settings.set(one.key, { value: one.value });
      return Promise.resolve(1);
    },
  };
  scheduler = new BackupScheduler({
    group,
    clock,
    log: () => undefined,
    engine: { kind: 'none' },
    sealer: { seal: (_purpose: string, text: string) => `sealed ${text.length}` },
    reachable: () => true,
    requestBackup: ({ name }: { name: string }, order: CallParams<'member.backup'>) => {
      requests.push({ by: name, order });
      const reply = respond(name);
      if (reply === '') return Promise.reject(new BeltError('unreachable', 'no response'));
      return Promise.resolve({ state: reply, bytes: 9, says: reply === 'failed' ? 'the store answers 503' : '' });
    },
  } as unknown as BackupSchedulerOptions);
  await scheduler.schedule({ schedule: SCHEDULE, key: null }, { request: 'r', deadline: 0, actor: 'operator a' });
});

/** Advances time by `ms`, and runs the scheduler every second. */
async function advance(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 1_000) {
    await scheduler.work();
    clock.time += 1_000;
  }
}
const runners = (): string[] => requests.map(({ by }) => by);

describe('a schedule', () => {
  test('starts immediately and runs hourly, rotating among the followers', async () => {
    await advance(2 * HOUR + 30_000);
    expect(runners()).toEqual(['mg1', 'mg2', 'mg1']);
    expect(backupStatus(state.tables)).toMatchObject({ kept: 2, outdated: 0, problem: null, last: { by: 'mg1' } });
    expect(requests.at(-1)?.order.drop).toEqual([requests[0]?.order.name]);
  });

  test('runs again after a token rotation, and marks the older backup as outdated', async () => {
    await advance(20_000);
    tokens.set('worker', { role: 'worker', version: 2 });
    await advance(30_000);
    expect(runners()).toHaveLength(2);
    expect(backupStatus(state.tables)).toMatchObject({ kept: 2, outdated: 1 });
  });

  test('keeps the last good backup during a store outage, and retries other managers with backoff', async () => {
    await advance(20_000);
    const [good] = requests;
    respond = () => 'failed';
    await advance(2 * HOUR);
    expect(new Set(runners().slice(1))).toEqual(new Set(['mg1', 'mg2']));
    expect(runners().length).toBeLessThan(15);
    expect(backupStatus(state.tables)).toMatchObject({
      kept: 1,
      last: { name: good?.order.name },
      problem: expect.stringContaining('the store answers 503') as string,
    });
    respond = () => 'done';
    await advance(HOUR / 2);
    expect(backupStatus(state.tables)).toMatchObject({ kept: 2, problem: null });
  });

  test('waits for a running backup, and moves on if its manager dies', async () => {
    respond = () => 'working';
    await advance(10_000);
    expect(new Set(requests.map(({ order }) => order.name)).size).toBe(1);
    respond = (by) => (by === 'mg1' ? '' : 'done');
    await advance(120_000);
    expect(runners().at(-1)).toBe('mg2');
    expect(backupStatus(state.tables)).toMatchObject({ kept: 1, last: { by: 'mg2' } });
  });

  test('runs immediately after a change, and clears the previous problem', async () => {
    await advance(20_000);
    respond = () => 'failed';
    await advance(HOUR);
    expect(backupStatus(state.tables)).toMatchObject({ first: false, problem: expect.any(String) as string });
    const places = [{ to: 's3://other', nodes: [], endpoint: null, region: 'r' }];
    requests = [];
    await scheduler.schedule(
      { schedule: { ...SCHEDULE, places }, key: null },
      { request: 's', deadline: 0, actor: 'o' },
    );
    expect(backupStatus(state.tables)).toMatchObject({ first: true, problem: null });
    respond = () => 'done';
    await advance(2_000);
    expect([requests.length, backupStatus(state.tables)]).toEqual([1, expect.objectContaining({ first: false })]);
  });

  test('passes the names of failed backups to later runs until one succeeds', async () => {
    respond = (by) => (by === 'mg1' ? 'failed' : 'done');
    await advance(HOUR + 60_000);
    const [failed, good, later] = requests;
    expect(good?.order.stray).toEqual([failed?.order.name]);
    expect(later?.order.stray).toEqual([]);
  });

  test('keeps names in chronological order after a clock that was a day ahead is corrected', async () => {
    const realNow = clock.now.bind(clock);
    clock.now = () => realNow() + 24 * HOUR;
    await advance(HOUR + 30_000);
    clock.now = realNow;
    await advance(3 * HOUR);
    const names = requests.map(({ order }) => order.name);
    expect(names.length).toBeGreaterThan(3);
    expect(names).toEqual(names.toSorted());
  });

  test('stops when it is removed', async () => {
    await scheduler.schedule({ schedule: null, key: null }, { request: 's', deadline: 0, actor: 'operator a' });
    await advance(HOUR);
    expect([requests, backupStatus(state.tables)]).toEqual([[], null]);
  });
});
