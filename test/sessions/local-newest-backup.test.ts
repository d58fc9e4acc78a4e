/** belt's advice leads to the newest backup, whether that is a state file of an earlier release or a full one. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { stateFileIn } from '../formats/old-writer.ts';

const LIMIT = { timeout: 300_000 };
const site = new CrashSite();
const empty = new CrashSite(site);

const label = async () => JSON.parse(await site.done('swarm nodes --json'))[0].labels.since;
const suggested = ({ stderr }) => /^next: belt (.*)$/m.exec(stderr)[1];

beforeAll(async () => {
  for (const command of ['create 512mb mg0', 'swarm init mg0']) await site.done(command);
  await stateFileIn(site);
}, LIMIT.timeout);
afterAll(async () => {
  await site.end();
  empty.remove();
});

test('the hint of swarm status restores a backup that is newer than the file', LIMIT, async () => {
  await site.done('swarm label mg0 since=backup');
  const { id } = JSON.parse(await site.done('backup create --json'));
  await site.done('rm mg0 --force --yes');
  const namesBackup = { code: 0, stderr: expect.stringContaining(`Using backup ${id}`) };

  expect(await site.done('backup ls')).toMatch(new RegExp(`${id}.*\\n.*state file`));

  // The example scripts pass a directory, and have no cluster folder.
  const folder = `${site.folder}/.belt/default`;
  const scripted = `backup restore --from ${folder}/backups --identity ${folder}/backup.key`;
  expect(await empty.quick(`${scripted} --create --dry-run`)).toMatchObject(namesBackup);
  expect(JSON.parse(await empty.done(`${scripted} --folder-only --json`))).toEqual({ cluster: 'default' });

  const hint = suggested(await site.quick('swarm status'));
  expect(await site.done(`${hint} --dry-run`)).toContain(`Using backup ${id}`);
  await site.done(`${hint} --allow-data-loss --yes`);
  expect(await label()).toBe('backup');
});

test('backup restore names a newer file, and its hint restores that file', LIMIT, async () => {
  await site.done('swarm label mg0 since=file');
  await stateFileIn(site);
  await site.done('rm mg0 --force --yes');
  const stderr = expect.stringContaining('Z.age has newer');

  expect((await site.quick('backup script')).stderr).toContain('Z.age has newer');

  const chosen = await site.quick('backup restore latest --from .belt/default/backups --create --dry-run');
  expect(chosen).toMatchObject({ code: 0, stderr });

  const refused = await site.quick('backup restore latest --create --yes');
  expect(refused).toMatchObject({ code: 5, stderr });
  await site.done(suggested(refused).replace('--dry-run', '--yes'));
  expect(await label()).toBe('file');
});

test('the backup commands accept the ID of a file', LIMIT, async () => {
  const { id } = JSON.parse(await site.done('backup ls --json')).at(-1);
  expect(JSON.parse(await site.done(`backup verify ${id} --json`))).toMatchObject({ format: 'swarm backup', nodes: 1 });

  await site.done('rm mg0 --force --yes');
  await site.done(`backup restore ${id} --create --yes`);
  expect(await label()).toBeUndefined();

  expect(await site.quick(`backup rm ${id} --yes`)).toMatchObject({ code: 5 });
  await site.done(`backup rm ${id} --yes --allow-data-loss`);
  expect(await site.done('backup ls')).not.toContain(id);
});

test('a newer file in a default destination outside the folder counts too', LIMIT, async () => {
  await site.done('backup create --to safe');
  await stateFileIn(site, { folder: 'safe' });
  await site.done('rm mg0 --force --yes');

  const refused = await site.quick('backup restore latest --create --dry-run');
  expect(refused).toMatchObject({ code: 5, stderr: expect.stringMatching(/safe\/\S+Z\.age has newer/) });
  expect(await site.quick(suggested(refused))).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('Using safe/'),
  });
});
