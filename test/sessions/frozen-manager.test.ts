/** A manager is frozen during a command, and resumes without an agent restart. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { AGENT_PACE, untilStable } from '../until.ts';

const site = new CrashSite();

afterAll(() => site.end());

beforeAll(async () => {
  await site.done('create 512mb mg[0:2],node[1:2]');
  await site.done('swarm form 3/1 mg[0:2]');
  await site.done('swarm join mg0 node[1:2]');
}, 300_000);

test('a manager that was frozen during a CA rotation receives the new CA', {
  timeout: 300_000,
}, async () => {
  await site.done('pause mg1');
  // The command ends after Raft has marked the frozen manager as unreachable.
  const blocked = await site.belt('certs rotate --timeout 9s'.split(' '));
  expect(blocked.code).toBe(3);
  expect(blocked.stderr).toMatch(/^Rotating the CA: 4\/5, 1 failed \(\w+\)$/m);
  expect(blocked.stderr).toMatch(/^next: belt start mg1$/m);
  await site.done('start mg1');
  await site.done('certs rotate --timeout 30s');
  const isComplete = async () => JSON.parse(await site.done('swarm status --json')).reachable === 3;
  await untilStable('three managers are reachable', 30_000, isComplete, AGENT_PACE);
  // Its outdated log must not make it sign itself another certificate with the previous CA.
  expect((await site.done('certs ls')).match(/^mg1 +manager .*CA replaced/gm)).toHaveLength(1);
});

test('workers that have yet to find the new leader count as running', { timeout: 120_000 }, async () => {
  const { leader } = JSON.parse(await site.done('swarm status --json'));
  await site.done(`pause ${leader}`);

  // The workers keep their sessions with the frozen leader, so its successor lists them as unknown.
  const planning = site.quick('swarm remove --dry-run --json node1');
  const takeover = site.quick(`swarm join --dry-run ${leader === 'mg0' ? 'mg1' : 'mg0'} node2 --as node1`);
  await sleep(3000);
  expect(await site.quick(`start ${leader}`)).toMatchObject({ code: 0 });

  const { stdout, stderr } = await planning;
  expect(JSON.parse(stdout || '{}').steps, stderr).toMatchObject([{ do: 'drain' }, { do: 'leave' }]);
  expect(await takeover).toMatchObject({ code: 5, stderr: expect.stringContaining('because it is still ready') });
});
