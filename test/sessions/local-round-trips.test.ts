/** The commands that build a swarm reach their machines together, so more machines take no more round trips. */
import { writeFileSync } from 'node:fs';
import { afterAll, expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { withTimeouts } from '../e2e/timeouts.ts';
import { atNight } from '../nightly.ts';
import { countRoundTrips, expectAtMost } from '../round-trips/count.ts';

const site = new CrashSite();
afterAll(() => site.end());

function traceOf(on, command) {
  return countRoundTrips(async (preload) => {
    const { code, stderr } = await on.belt(command.split(' '), preload);
    expect(code, stderr).toBe(0);
  }, on.env);
}

async function count(command) {
  await site.done('swarm status');
  return traceOf(site, command);
}

/** Leaves out the round trips that only SSH uses. A busy machine delays their responses, which splits a round. */
async function countCalls(on, command) {
  const { rounds, connections } = await traceOf(on, command);
  const isSsh = (request) => / data$|:2222$/.test(request);
  return { rounds: rounds.filter((requests) => !requests.every(isSsh)), connections };
}

function newSite() {
  const own = new CrashSite();
  onTestFinished(() => own.end(), 120_000);
  return own;
}

function declare(on, { managers, workers }) {
  const groups = {
    managers: { role: 'manager', topology: `${managers}/1`, size: '512mb', names: 'mg[0:9]' },
    workers: { count: workers, size: '512mb', names: 'node[1:9]' },
  };
  writeFileSync(`${on.folder}/belt.cluster.yml`, JSON.stringify({ driver: 'local', groups }));
}

test('create and join take as many round trips for six machines as for one', { timeout: 600_000 }, async () => {
  await site.done('create 512mb mg0');
  await site.done('swarm form 1/1 mg0');

  const created = [await count('create 512mb one1'), await count('create 512mb node[1:6]')];
  for (const trace of created) expectAtMost(trace, { rounds: 15, connections: 1 });

  await site.done('bootstrap one1 node[1:6]');
  const [one, six] = [await count('swarm join mg0 one1'), await count('swarm join mg0 node[1:6]')];
  expectAtMost(one, { rounds: 25, connections: 3 });
  expect(six.rounds.length).toBeLessThanOrEqual(one.rounds.length);
});

test('a join of a new machine overlaps its calls, and a paused manager causes a timeout', {
  timeout: 600_000,
}, async () => {
  const own = newSite();
  await own.done('create 512mb mg[0:2] node2');
  await own.done('swarm form 3/1 mg[0:2]');

  expectAtMost(await countCalls(own, 'swarm join mg0 node2'), { rounds: 21, connections: 5 });

  await own.done('pause mg2');
  const { timeouts } = await withTimeouts((variables) => own.belt(['swarm', 'status'], variables), own.env);
  expect(timeouts).not.toEqual([]);
  await own.done('unpause mg2');
});

test('apply plans and takes the lease within a few round trips', { timeout: 600_000 }, async () => {
  declare(site, { managers: 1, workers: 6 });
  await site.done('apply --yes');

  expectAtMost(await count('plan'), { rounds: 4, connections: 1 });
  const { rounds } = await count('apply --yes');
  const untilLeased = rounds.findIndex((requests) => requests.includes('#1 notes.write lease')) + 1;
  expect(untilLeased).toBeGreaterThan(0);
  expect(untilLeased).toBeLessThanOrEqual(5);
});

/** The counts are 26, 64, 39 and 56 at any size. The margin is for an election, which a busy machine can cause. */
const LIMITS = {
  form: { rounds: 32, connections: 40 },
  newSwarm: { rounds: 72, connections: 75 },
  addWorkers: { rounds: 47, connections: 20 },
  addManagers: { rounds: 64, connections: 25 },
};

test('form joins its managers together', { timeout: 600_000 }, async () => {
  const own = newSite();
  await own.done('create 512mb mg[0:4]');

  expectAtMost(await countCalls(own, 'swarm form 5/1 mg[0:4]'), LIMITS.form);
});

test.for([{ managers: 1, workers: 1, added: 2 }, ...atNight({ managers: 3, workers: 5, added: 4 })])(
  'apply stays within the same limits for $managers + $workers nodes, and $added more of each role',
  { timeout: 600_000 },
  async ({ managers, workers, added }) => {
    const own = newSite();
    // A worker that finished its bootstrap after the managers' joins would get a round of its own.
    await own.done(`create 512mb node[1:${workers}]`);
    await own.done(`bootstrap node[1:${workers}]`);
    declare(own, { managers, workers });
    expectAtMost(await countCalls(own, 'apply --yes'), LIMITS.newSwarm);

    declare(own, { managers, workers: workers + added });
    expectAtMost(await countCalls(own, 'apply --yes'), LIMITS.addWorkers);

    declare(own, { managers: managers + added, workers: workers + added });
    expectAtMost(await countCalls(own, 'apply --yes'), LIMITS.addManagers);
    expect((await own.done('swarm nodes --json')).match(/"role": ?"manager"/g)).toHaveLength(managers + added);
  },
);
