import { afterEach, expect, test, vi } from 'vitest';

import { Usage } from '../../src/operations/dashboard/cluster/usage.ts';
import { backupOf } from '../../src/operations/dashboard/view/overview.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

afterEach(() => vi.useRealTimers());

test('a long pause between two readings is a gap in the chart', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const usage = new Usage();

  await new SimulatedCluster().session()(async (swarm) => {
    for (const pauseMs of [0, 5_000, 120_000]) {
      vi.setSystemTime(Date.now() + pauseMs);
      await usage.read(swarm, ['web1']);
    }
  });

  const gaps = usage.history({ kind: 'node', name: 'web1' }).map(([, , memory]) => memory === null);
  expect(gaps).toEqual([false, false, true, false]);
});

test('a backup counts as running until its claim expires', () => {
  const backups = { lastComplete: null, schedule: null, problem: null, run: { since: 1_000, until: 9_000 } };
  const observed = { schedule: { state: backups } };

  expect(backupOf(observed, 5_000)).toMatchObject({ at: null, runningSince: 1_000 });
  expect(backupOf(observed, 9_001).runningSince).toBeNull();
});
