/** Every `belt backup` command takes the same backup for `latest`, whichever formats a destination has. */
import { cpSync, mkdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { stateFileIn } from '../formats/old-writer.ts';

const LIMIT = { timeout: 300_000 };
const site = new CrashSite();
const empty = new CrashSite(site);
const ids = {};

/** Writes each backup to a directory of its own, oldest first. */
beforeAll(async () => {
  for (const command of ['create 512mb mg0', 'swarm init mg0']) await site.done(command);
  for (const name of ['oldFile', 'full', 'newFile']) {
    mkdirSync(`${site.folder}/${name}`);
    await (name === 'full' ? site.done(`backup create --to ${name}`) : stateFileIn(site, { folder: name }));
    ids[name] = (await site.done(`backup ls --quiet --from ${name}`)).trim();
  }
  await site.done('rm mg0 --force --yes');
}, LIMIT.timeout);
afterAll(async () => {
  await site.end();
  empty.remove();
});

test.each([
  { mix: ['oldFile'], latest: 'oldFile' },
  { mix: ['oldFile', 'newFile'], latest: 'newFile' },
  { mix: ['oldFile', 'full'], latest: 'full' },
  { mix: ['full', 'newFile'], latest: 'full' },
])('among $mix, latest is $latest', LIMIT, async ({ mix, latest }) => {
  const folder = `${site.folder}/${mix.join('-')}.mix`;
  for (const name of mix) cpSync(`${site.folder}/${name}`, folder, { recursive: true });
  const run = async (command) => {
    const result = await empty.quick(
      `backup ${command} --from ${folder} --identity ${site.folder}/.belt/default/backup.key`,
    );
    expect(result, command).toMatchObject({ code: 0, stderr: expect.not.stringContaining('No backup') });
    return result;
  };
  const json = async (command) => JSON.parse((await run(`${command} --json`)).stdout);

  const rows = await json('ls');
  expect(rows).toHaveLength(mix.length);
  expect({
    ls: rows.filter(({ isLatest }) => isLatest).map(({ id }) => id),
    show: (await json('show')).id,
    verify: (await json('verify')).id,
    drill: (await json('drill')).backup.id,
  }).toEqual({ ls: [ids[latest]], show: ids[latest], verify: ids[latest], drill: ids[latest] });
  expect((await run('restore --create --dry-run')).stderr).toMatch(new RegExp(`^Using .*${ids[latest]}`, 'm'));
});
