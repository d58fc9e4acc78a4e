/** A restore in an empty directory, of a cluster with a setting that requires approval. */
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
const empty = new CrashSite(site);

afterAll(async () => {
  await site.end();
  empty.remove();
});

test('a dry run without a terminal names the steps that approve the setting', { timeout: 300_000 }, async () => {
  await site.done('cluster new --driver local default');
  await site.done(`cluster update local.home=${site.env.BELT_LOCAL_HOME}`);
  delete site.env.BELT_LOCAL_HOME;
  for (const command of ['create 512mb mg0', 'swarm init mg0', 'backup create', 'rm mg0 --force --yes'])
    await site.done(command);

  const folder = `${site.folder}/.belt/default`;
  const restore = `backup restore latest --from ${folder}/backups --identity ${folder}/backup.key`;
  const refused = await empty.quick(`${restore} --create --dry-run`);
  expect(refused).toMatchObject({ code: 5, stderr: expect.stringMatching(/local\.home.*--folder-only.*--trust/s) });

  await empty.done(`${restore} --folder-only`);
  await empty.done('cluster config --trust --yes');
  expect(await empty.done(`${restore} --create --dry-run`)).toContain('mg0');
});
