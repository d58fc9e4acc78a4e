/** Read-only commands find machines that were created or replaced from another directory, as by `belt keep`. */
import { cpSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const mine = new CrashSite();
const controller = new CrashSite(mine);
const early = new CrashSite(mine);
afterAll(async () => {
  await controller.belt(['cluster', 'rm', 'default', '--yes', '--force']);
  for (const site of [mine, controller, early]) site.remove();
});

const copy = (from: CrashSite, to: CrashSite): void => {
  const [source, target] = [from, to].map(({ folder }) => path.join(folder, '.belt')) as [string, string];
  rmSync(target, { recursive: true, force: true });
  cpSync(source, target, { recursive: true });
};

test('finds the current addresses and all machines, whichever directory created them', async () => {
  await mine.done('create 512mb a b');
  await mine.done('exec a b -- true');
  for (const site of [controller, early]) copy(mine, site);
  await controller.done('rm a --yes');
  await controller.done('create 512mb c a');
  const address = (await controller.done('ip a')).trim();

  expect(await mine.quick('exec a -- true')).toMatchObject({ code: 0 });
  for (const [command, expected] of [
    ['ip a', address],
    ['ssh-config', `Host a a.default\n  HostName ${address}\n`],
    ['ssh-config', 'Host c c.default\n'],
    ['inventory', '"c"'],
    ['exec @driver=local -- echo is', 'c  is\n'],
  ] as const) {
    copy(early, mine);
    expect([command, await mine.quick(command)]).toEqual([
      command,
      expect.objectContaining({ code: 0, stdout: expect.stringContaining(expected) as string }),
    ]);
  }
});
