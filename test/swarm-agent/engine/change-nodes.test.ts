/** Measures the commit latency of Docker's leader from node updates. */
import { expect, test } from 'vitest';

import { changeDockerNodes } from '../../../src/swarm-agent/engine/change-nodes.ts';
import type { EngineAction } from '../../../src/swarm-agent/engine/reconcile.ts';
import { ManualClock } from '../../clock.ts';

test('reports commit latency without the time spent in the queue', async () => {
  const clock = new ManualClock();
  let last = Promise.resolve();
  const commit = (): Promise<void> => new Promise((resolve) => void clock.after(20, resolve));
  const engine = { updateNode: () => (last = last.then(commit)) };
  const change = (dockerId: string): EngineAction => ({
    do: 'engine',
    node: 'n',
    dockerId,
    change: { role: 'worker' },
  });
  const reported: number[] = [];
  const signal = new AbortController().signal;
  const all = Array.from({ length: 9 }, (_, at) => change(`d${at}`));
  const done = changeDockerNodes(engine, all, { clock, signal, committed: (ms) => void reported.push(ms) });
  for (let at = 0; at < 9; at += 1) await clock.pass(20);
  await done;
  expect(reported).toEqual([20, 20]);
});
