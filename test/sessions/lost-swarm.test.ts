/** Behavior after the last manager was removed, and when belt looks for its machines in the wrong account. */
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();

afterAll(() => site.end());

test('reachable machines are not reported as missing, and a lost swarm can be reset', {
  timeout: 150_000,
}, async () => {
  await site.done('create 512mb a[1:3]');
  await site.done('swarm init a1');
  await site.done('swarm join a1 a2');
  // Simulate another cloud account, where only belt's records refer to the machines.
  const otherAccount = { BELT_LOCAL_HOME: `${site.folder}/other` };
  const found = await site.belt(['doctor', '--remove', '--yes', '--json'], otherAccount);
  expect((JSON.parse(found.stdout) as { finding: string }[]).map(({ finding }) => finding)).toEqual(
    Array.from({ length: 3 }, () => 'unlisted machine'),
  );
  expect(await site.done('ls')).toMatch(/a1 .*active\na2 .*active\na3 .*active/);

  await site.done('rm --yes --force a1');
  const hints = 'next: belt recover\n  or: ';
  for (const [command, reset] of [
    ['swarm status', 'swarm init --reset a2'],
    ['swarm init a3', 'swarm init a3 --reset'],
    ['swarm form 1/1 a3', 'swarm form 1/1 a3 --reset'],
    ['swarm nodes', 'swarm init --reset a2'],
  ] as const)
    expect(await site.belt(command.split(' '))).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(
        `The swarm has no managers left: a1 was removed\n(No manager answers.*\n)?${hints}belt ${reset}\n`,
      ),
    });
  // A new machine with the same name is not mistaken for a stopped manager.
  await site.done('create 512mb a1');
  expect((await site.belt(['swarm', 'form', '1/1', 'a1'])).stderr).toContain('no managers left: a1 was removed\n');
  await site.done('swarm init --reset --yes a3');
  expect(await site.done('swarm join a3 a2')).toContain('a2: This node joined a swarm as a worker.');
  expect(await site.belt(['swarm', 'init', '--reset', '--yes', 'a2'])).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('still has managers (a3)') as string,
  });

  // Without machines, nothing can be reset.
  await site.done('rm --yes --force a[1:3]');
  expect((await site.belt(['swarm', 'status'])).stderr).toMatch(
    /removed\n.*a3 no longer exists\.\nnext: belt recover\n$/,
  );
});
