import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

test('backup restore names the workers that reject an SSH key from before a rotation', {
  timeout: 300_000,
}, async () => {
  const site = new CrashSite();
  const other = new CrashSite(site);
  onTestFinished(async () => {
    for (const one of [other, site]) {
      await one.belt(['cluster', 'rm', 'default', '--yes', '--force']);
      one.remove();
    }
  });
  await site.done('create 512mb mg0 node1');
  await site.done('swarm init mg0');
  await site.done('swarm join mg0 node1');
  await site.done(`backup create --to ${site.folder}/store`);
  await site.done('ssh-key rotate');
  // A newer belt's file is refused before anything is written.
  const remembered = `${site.folder}/.belt/default/backup-destination.json`;
  const original = readFileSync(remembered);
  writeFileSync(remembered, '{"version":99}');
  const refused = await site.belt(['backup', 'create', '--to', `${site.folder}/other`, '--json']);
  expect(refused.stdout + refused.stderr).toContain('state_newer');
  expect([readFileSync(remembered, 'utf8'), existsSync(`${site.folder}/other`)]).toEqual(['{"version":99}', false]);
  writeFileSync(remembered, original);
  await site.done('rm --yes --force mg0');
  copyFileSync(`${site.folder}/.belt/default/backup.key`, `${other.folder}/my.key`);
  const restore = `backup restore latest --from ${site.folder}/store --identity my.key --create --yes`;
  expect(await other.belt(restore.split(' '))).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/rejected by node1\..*docker service create.*ssh-ed25519 .*belt ssh-key rotate/s),
  });
});
