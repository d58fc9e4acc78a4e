/** Retention covers the backups of a key that was replaced. */
import { readdirSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

test('backup rm and prune remove the backups of former keys', { timeout: 180_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  const listed = async () => JSON.parse(await site.done('backup ls --json')).map(({ id }) => id);
  await site.done('create 512mb mg0');
  await site.done('swarm form 1/1 mg0');
  for (const flags of ['--to safe', '--to safe', '--new-key --yes', '--new-key --yes'])
    await site.done(`backup create ${flags}`);
  const [newest, second, third, oldest] = await listed();

  await site.done(`backup rm ${third} --yes`);
  expect(await listed()).toEqual([newest, second, oldest]);

  expect(await site.done('backup prune --keep 1 --yes')).toContain('Removed 2 backups, kept 1');
  expect(await listed()).toEqual([newest]);
  expect(
    readdirSync(`${site.folder}/safe`, { recursive: true }).filter((name) => /\/state\/./.test(name)),
  ).toHaveLength(1);
  await site.done('backup verify');
});
