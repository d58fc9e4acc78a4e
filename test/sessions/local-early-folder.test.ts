/** A folder that was copied before the swarm was formed, and the creator's folder after a colleague's CA rotation. */
import { cpSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';

import { ownRecipient } from '../../src/operations/cluster/share-cluster.ts';
import { CrashSite } from '../crash/crash.ts';
import { copyOf, importedFrom, run, setting, workspaceIn } from './folders.ts';

const site = new CrashSite();
const early = {};

function temporary(folder) {
  onTestFinished(() => folder.remove());
  return folder;
}

beforeAll(async () => {
  await run(site, 'create 512mb s1 s2');
  early.without = copyOf(site);
  await run(site, 'exec s1 s2 -- true');
  early.with = copyOf(site);
  await site.done('swarm init s1');
  await run(site, 'cluster update protected=true');
});

afterAll(async () => {
  await site.quick('cluster rm default --yes --force', { BELT_PROTECTED: 'false' });
  for (const one of [site, ...Object.values(early)]) one.remove();
});

test.each(['without', 'with'])('a folder %s pinned keys finds the swarm and its rules', async (keys) => {
  const inCopy = (command) => temporary(copyOf(early[keys])).quick(command);
  for (const command of ['cluster rm default', 'cluster detach', 'rm s2', 'stop s1', 'swarm init s2'])
    expect(await inCopy(`${command} --yes`), command).toMatchObject({ code: 5 });
  expect((await inCopy('rm s2 --dry-run')).stderr).toContain('is protected');

  await inCopy(`cluster update region=${keys}`);
  expect(await setting(site, 'region')).toBe(keys);
});

test("the creator follows belt's advice after a colleague has rotated the CA", async () => {
  const colleague = temporary(await importedFrom(site, 'bob'));
  await colleague.done('certs rotate --yes');
  expect((await site.quick('swarm status')).stderr).toContain('next: belt cluster import');
  await run(temporary(new CrashSite(site)), 'swarm status --cluster default');

  const recipient = await ownRecipient(workspaceIn(site));
  await run(colleague, `cluster export ${site.folder}/carol.age --to ${recipient} --with-keys --yes`);
  await run(site, 'cluster import carol.age --yes');
  await run(site, 'swarm status');
});

test('a restore keeps the key file that it was given out of builds', async () => {
  const checkout = temporary(new CrashSite(site));
  await run(site, `backup create --to ${site.folder}/store`);
  cpSync(`${site.folder}/.belt/default/backup.key`, `${checkout.folder}/safe.txt`);
  await run(checkout, `backup restore --from ${site.folder}/store --identity safe.txt --folder-only`);
  expect(readFileSync(`${checkout.folder}/.dockerignore`, 'utf8')).toContain('safe.txt');
});
