/** A manager is frozen during a CA rotation, and resumes without an agent restart. */
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();

afterAll(() => site.end());

test('a manager that was frozen during a CA rotation receives the new CA', {
  timeout: 300_000,
}, async () => {
  await site.done('create 512mb mg[0:2],node[1:2]');
  await site.done('swarm form 3/1 mg[0:2]');
  await site.done('swarm join mg0 node[1:2]');
  await site.done('pause mg1');
  // The command ends after Raft has marked the frozen manager as unreachable.
  const blocked = await site.belt('certs rotate --timeout 9s'.split(' '));
  expect(blocked.code).toBe(3);
  expect(blocked.stderr).toMatch(/^Rotating the CA: 4\/5, 1 failed \(\w+\)$/m);
  expect(blocked.stderr).toMatch(/^next: belt start mg1$/m);
  await site.done('start mg1');
  await site.done('certs rotate --timeout 30s');
  const { reachable } = JSON.parse(await site.done('swarm status --json')) as { reachable: number };
  expect(reachable).toBe(3);
  // Its outdated log must not make it sign itself another certificate with the previous CA.
  expect((await site.done('certs ls')).match(/^mg1 +manager .*CA replaced/gm)).toHaveLength(1);
});
