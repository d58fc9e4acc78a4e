/** Recovery from folders that have missed a restore or a rotation, and from empty directories. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, test, vi } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { BELT } from '../program.ts';

vi.setConfig({ testTimeout: 240_000 });

const site = new CrashSite();
const folders = [];
const backups = path.join(site.folder, 'store');
const key = path.join(site.folder, '.belt/default/backup.key');
const FROM = `--from ${backups} --identity ${key}`;
const FILE = 'belt.cluster.yml';

afterAll(async () => {
  await site.end();
  for (const folder of folders) folder.remove();
}, 60_000);

function newFolder({ from = undefined } = {}) {
  const folder = new CrashSite();
  folders.push(folder);
  if (from) cpSync(path.join(from.folder, '.belt'), path.join(folder.folder, '.belt'), { recursive: true });
  return folder;
}

async function run(folder, command) {
  const { code, stdout, stderr } = await folder.quick(command, site.env);
  expect(code, `belt ${command}: ${stdout}${stderr}`).toBe(0);
  return stdout;
}

const reachable = async (folder) => JSON.parse(await run(folder, 'swarm status --json')).reachable;

/** Destroys machines from a copy of the folder, so that the others do not learn of it. */
const lose = (folder, names) => run(newFolder({ from: folder }), `rm ${names} --yes --force`);

let script;
async function runScript() {
  const empty = newFolder();
  const options = { cwd: empty.folder, env: site.env };
  await promisify(execFile)('sh', ['-c', `belt() { "${BELT}" "$@"; }\n${script}`, 'sh', backups, key], options);
  return empty;
}

test('a folder that has missed a restore recovers from the next loss of quorum', async () => {
  const groups = "mg: { role: manager, topology: 3/1, size: 512mb, names: 'mg[0:9]' }";
  writeFileSync(path.join(site.folder, FILE), `cluster: default\ndriver: local\ngroups:\n  ${groups}\n`);
  await run(site, 'apply --yes');
  await run(site, `backup create --to ${backups} --yes`);
  script = await run(site, 'backup script');

  await lose(site, 'mg[0:2]');
  const pipeline = newFolder();
  await run(pipeline, `backup restore latest ${FROM} --create --yes`);
  await lose(pipeline, 'mg[1:2]');

  await run(site, 'recover --yes');
  expect(await reachable(site)).toBe(3);
});

test('the script recovers from an empty directory, and writes the cluster file', async () => {
  await lose(site, 'mg[0:1]');
  const empty = await runScript();
  expect(await reachable(empty)).toBe(3);
  expect(existsSync(path.join(empty.folder, FILE))).toBe(true);
  await run(empty, 'apply --yes');
  // The original of the written file is no earlier version.
  await run(site, 'apply --yes');
});

test('the script changes nothing in a healthy cluster', async () => {
  const before = await run(site, 'ls --json');
  expect(await run(await runScript(), 'ls --json')).toBe(before);
});

test('a folder from a backup with a retired CA is refused, and doctor reports that backup', async () => {
  const problems = async () => (await site.quick('doctor --json')).stdout;
  await run(site, `backup create --to ${backups} --yes`);
  await run(site, 'certs rotate --yes');
  expect(await problems()).toContain('backup/retired-ca');

  const outdated = newFolder();
  await run(outdated, `backup restore latest ${FROM} --folder-only`);
  cpSync(path.join(site.folder, FILE), path.join(outdated.folder, FILE));
  for (const command of ['swarm status', 'plan', 'apply --yes', 'recover --yes --allow-data-loss']) {
    const { code, stderr } = await outdated.quick(command, site.env);
    expect.soft([code === 0, stderr], command).toEqual([false, expect.stringContaining('rotated the CA')]);
  }

  await run(site, `backup create --to ${backups} --yes`);
  expect(await problems()).not.toContain('backup/retired-ca');
});
