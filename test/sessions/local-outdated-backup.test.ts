/** A folder from a backup whose machines a recovery has replaced since, at other addresses. */
import { cpSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

test('a folder from an outdated backup finds the new managers', { timeout: 300_000 }, async () => {
  const site = new CrashSite();
  const recovered = new CrashSite(site);
  const empty = new CrashSite(site);
  onTestFinished(async () => {
    await recovered.end();
    await site.end();
    empty.remove();
  });

  const from = `--from ${site.folder}/safe --identity ${site.folder}/safe.key`;
  for (const command of ['create 512mb mg0', 'swarm init mg0', 'backup create --to safe']) await site.done(command);
  cpSync(`${site.folder}/.belt/default/backup.key`, `${site.folder}/safe.key`);
  const formerAddress = await site.done('ip mg0');
  // While the simulator has a machine, it does not start over with the first address.
  await site.done('create 512mb spare');
  await site.done('rm mg0 --force --yes');
  await recovered.done(`recover ${from} --allow-data-loss --yes`);
  expect(await recovered.done('ip mg0')).not.toBe(formerAddress);

  await empty.done(`backup restore ${from} --folder-only`);
  const stderr = expect.stringMatching(/The backup is older than mg0.*\nnext: belt swarm status\n/);
  expect(await empty.quick('swarm status')).toMatchObject({ code: 1, stderr });
  expect(await empty.done('swarm status')).toContain('Leader: mg0');
});
