/** The commands that build a swarm reach their machines together, so more machines take no more round trips. */
import { writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { countRoundTrips, expectAtMost } from '../round-trips/count.ts';

const site = new CrashSite();
afterAll(() => site.end());

async function count(command) {
  await site.done('swarm status');
  return countRoundTrips(async (preload) => {
    const { code, stderr } = await site.belt(command.split(' '), preload);
    expect(code, stderr).toBe(0);
  }, site.env);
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

test('apply plans and takes the lease within a few round trips', { timeout: 600_000 }, async () => {
  const groups = {
    managers: { role: 'manager', topology: '1/1', size: '512mb', names: 'mg[0:9]' },
    workers: { count: 6, size: '512mb', names: 'node[1:9]' },
  };
  writeFileSync(`${site.folder}/belt.cluster.yml`, JSON.stringify({ driver: 'local', groups }));
  await site.done('apply --yes');

  expectAtMost(await count('plan'), { rounds: 4, connections: 1 });
  const { rounds } = await count('apply --yes');
  const untilLeased = rounds.findIndex((requests) => requests.includes('#1 notes.write lease')) + 1;
  expect(untilLeased).toBeGreaterThan(0);
  expect(untilLeased).toBeLessThanOrEqual(5);
});
