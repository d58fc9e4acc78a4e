/** An engine that waits for its turn to join Docker's swarm. */
import { expect, test } from 'vitest';

import type { Engine } from '../../../src/swarm-agent/engine/engine.ts';
import { EngineFollower } from '../../../src/swarm-agent/engine/follower.ts';
import type { Assignment, EngineReport } from '../../../src/swarm-agent/protocol/engine-report.ts';
import { ManualClock } from '../../clock.ts';
import { EngineWorld } from '../../fakes/engine-swarm.ts';

/** Starts a follower that sends the engine's reports to `report`. */
function startFollower(
  clock: ManualClock,
  engine: Engine,
  report: (report: EngineReport) => Promise<Assignment>,
): EngineFollower {
  const self = () => ({ cluster: 'c', node: 'n' });
  return new EngineFollower({ engine, advertise: () => '10.0.0.1', clock, log: () => undefined, self, report });
}

test('polls the engine every few seconds while waiting, and immediately after an assignment', async () => {
  const clock = new ManualClock();
  const engine = new EngineWorld().engine('node1');
  let polls = 0;
  const info = engine.info.bind(engine);
  engine.info = () => ((polls += 1), info());
  const reports: EngineReport[] = [];
  let next: Assignment = { act: 'none', settled: false };
  const follower = startFollower(clock, engine, (report) => {
    reports.push(report);
    const reported = next;
    if (reported.act !== 'none') next = { act: 'none', settled: true };
    return Promise.resolve(reported);
  });
  // The first reports follow each other closely: at 0, 50, 100, 200 and 400 ms.
  await clock.pass(450);
  expect([reports.length, polls]).toEqual([5, 1]);
  await clock.pass(3_950);
  expect([reports.length, polls]).toEqual([13, 1]);
  await clock.pass(2_000);
  expect([reports.length, polls]).toEqual([17, 2]);
  next = { act: 'init', pools: [] };
  await clock.pass(600);
  expect(reports.at(-1)).toMatchObject({ swarm: 'active', isManager: true });
  await follower.stop();
});

test('stops immediately during a pending report, and ignores the late assignment', async () => {
  const clock = new ManualClock();
  const engine = new EngineWorld().engine('node1');
  const resolvers: ((assignment: Assignment) => void)[] = [];
  const follower = startFollower(clock, engine, () => new Promise((resolve) => resolvers.push(resolve)));
  await clock.pass(100);
  let rounds = 0;
  const countNextRound = (): void => void follower.turned(60_000).then(() => (rounds += 1));
  countNextRound();
  resolvers.pop()!({ act: 'none', settled: false });
  await clock.pass(600);
  expect([rounds, resolvers.length]).toEqual([1, 1]);
  countNextRound();
  await follower.stop();
  resolvers.pop()!({ act: 'init', pools: [] });
  await clock.pass(1_000);
  expect([rounds, resolvers.length, engine.swarm]).toEqual([2, 0, null]);
});
