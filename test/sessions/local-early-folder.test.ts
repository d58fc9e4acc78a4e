/** A folder that was copied before the swarm was formed, and the creator's folder after a colleague's CA rotation. */
import { cpSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';

import { ownRecipient } from '../../src/operations/keys/own-identity.ts';
import { CrashSite } from '../crash/crash.ts';
import { copyOf, importedFrom, run, setting, workspaceIn } from './folders.ts';
import { sampleMachines } from '../../src/workspace/inventory/search.ts';

const FILLERS = [...'abcdefghijklmnopqrst'].map((letter) => `a${letter}`).join(' ');
const site = new CrashSite();
const early = {};

function temporary(folder) {
  onTestFinished(() => folder.remove());
  return folder;
}

beforeAll(async () => {
  // Twenty ranges fill the sample that precedes every command.
  await run(site, `create 512mb ${FILLERS}`);
  await run(site, 'create 512mb s1 s2');
  early.beyondSample = copyOf(site);
  await run(site, `rm --yes ${FILLERS}`);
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

test('guards find a manager that is not among the first machines', async () => {
  expect(await sampleMachines(workspaceIn(early.beyondSample))).not.toContain('s1');
  for (const command of ['cluster rm default', 'rm s2', 'stop s1', 'swarm init s2'])
    expect(await temporary(copyOf(early.beyondSample)).quick(`${command} --yes`), command).toMatchObject({ code: 5 });
});

test('an unreachable machine causes a warning before the prompt, and one without an agent does not', async () => {
  const BLOCKED_HOSTS = (await run(site, 'ip s1')).stdout.trim();
  const preload = ['--import', import.meta.resolve('./block-hosts.ts')];
  const { stderr } = await temporary(copyOf(early.without)).belt(['rm', 's2'], { BLOCKED_HOSTS }, preload);
  expect(stderr).toMatch(/Cannot verify .* s1 did not answer\..*--yes/s);
});

test('a machine that was replaced without the managers is recognized', async () => {
  const colleague = temporary(copyOf(early.without));
  await run(site, 'bootstrap s2');
  const env = { BLOCKED_HOSTS: (await run(site, 'ip s1')).stdout.trim() };
  const preload = ['--import', import.meta.resolve('./block-hosts.ts')];
  for (const command of ['rm s2 --yes --force', 'create 512mb s2'])
    expect(await colleague.belt(command.split(' '), env, preload)).toMatchObject({ code: 0 });

  expect((await site.quick('bootstrap s2')).stderr).toContain('s2 was replaced');
  await run(site, 'bootstrap s2');
});

test("the creator follows belt's advice after a colleague has rotated the CA", async () => {
  const colleague = temporary(await importedFrom(site, 'bob'));
  await colleague.done('certs rotate --yes');
  expect((await site.quick('swarm status')).stderr).toContain('next: belt cluster import');
  const other = temporary(new CrashSite(site));
  await run(other, 'swarm status --cluster default');
  expect((await other.quick('swarm add 127.0.0.1 --cluster default')).stderr).toContain("in the cluster's project");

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
