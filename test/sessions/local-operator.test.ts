/** Stdin for several machines, dry runs beside another command, and what happens to backups over a cluster's life. */
import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { takeLock } from '../../src/state/lock.ts';
import { CrashSite, MAIN } from '../crash/crash.ts';
import { stateFileIn } from '../formats/old-writer.ts';

const site = new CrashSite();
const shell = async (line) =>
  (
    await promisify(execFile)('bash', ['-c', line.replace('belt', `"${process.execPath}" "${MAIN}"`)], {
      cwd: site.folder,
      env: site.env,
    })
  ).stdout;
const json = async (line) => JSON.parse(await site.done(`${line} --json`));

beforeAll(async () => {
  await site.done('create 512mb mg[0:2],node1 --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  await site.done('swarm join mg0 node1');
}, 120_000);
afterAll(() => site.end());

test('stdin reaches every machine of exec, and an input that nothing reads holds nothing up', async () => {
  const sizes = await shell("head -c 3000000 /dev/urandom | belt exec --concurrency 2 'mg[0:2]' -- wc -c");
  expect(sizes.trim().split('\n').sort()).toEqual(['mg0  3000000', 'mg1  3000000', 'mg2  3000000']);
  expect(JSON.parse(await shell('echo hi | belt exec --json node1 -- cat'))).toMatchObject([{ stdout: 'hi\n' }]);
  expect(await shell("yes | belt exec 'mg[0:1]' -- echo ok")).toMatch(/mg1 {2}ok/);
  // The pipe of `execFile` stays open and silent.
  expect(await shell('belt exec node1 -- echo ok')).toBe('ok\n');
}, 60_000);

test('dry runs work while another command holds the cluster', async () => {
  const lock = takeLock(path.join(site.folder, '.belt/default/lock'), 'swarm upgrade', Date.now());
  try {
    const acts = async (line) => (await json(`${line} --dry-run`)).steps.map((step) => step.do);
    expect(await acts('swarm replace mg1')).toEqual(expect.arrayContaining(['promote', 'leave']));
    expect([await acts('swarm promote node1'), await acts('restart node1')]).toEqual([['promote'], ['reboot']]);
    // Without engines there is nothing to drain, but the plan must be the rolling one.
    const { steps } = await json('restart node1 --drain --force --dry-run');
    expect(steps).toEqual((await json('restart node1 --drain --dry-run')).steps);
    expect(steps[0].why).not.toBe('all at once');
    expect(await acts('node promote node1')).toEqual(['promote']);
    for (const verb of ['stop', 'kill']) {
      expect([verb, (await site.quick(`${verb} mg[0:1] --dry-run`)).code]).toEqual([verb, 5]);
      expect([verb, (await site.quick(`${verb} mg[0:1] --dry-run --allow-quorum-loss`)).code]).toEqual([verb, 0]);
    }
  } finally {
    lock.release();
  }
});

test('rm gets to its confirmation only with consent to the loss of quorum', async () => {
  expect((await json('rm mg[0:1] --dry-run')).warnings.join()).toContain('quorum');
  const codeOf = async (flags) => (await site.quick(`rm mg[0:1] ${flags}`)).stderr.match(/"code":"(\w+)"/)[1];
  expect([await codeOf('--json'), await codeOf('--json --allow-quorum-loss')]).toEqual(['refused', 'protected']);
});

test('a rotation of the CA asks for a new backup, and a state file from before it requires --force', async () => {
  await site.done('swarm availability drain mg2');
  await stateFileIn(site);
  expect((await site.belt(['certs', 'rotate', '--yes'])).stderr).toMatch(/no longer accepted.*belt backup create/);
  expect(await site.quick('backup verify')).toMatchObject({ code: 5, stderr: expect.stringContaining('not trusted') });
  await site.done('backup verify latest --force');
  await site.done('backup create');
  expect(await json('doctor --strict')).toEqual([]);
}, 120_000);

test('a restore brings back the journal and the availability of managers', async () => {
  // A backup cannot contain its own entry.
  const before = (await json('swarm journal')).filter(({ action }) => action !== 'belt backup create');
  await site.done('rm --yes --force mg[0:2]');
  await site.done('backup restore latest --create --yes');
  expect((await json('swarm nodes')).filter(({ availability }) => availability === 'drain')).toMatchObject([
    { name: 'mg2' },
  ]);
  const after = await json('swarm journal');
  expect(before).toContainEqual(expect.objectContaining({ action: 'drain', subject: 'mg2' }));
  expect(after).toEqual(expect.arrayContaining([...before, expect.objectContaining({ action: 'swarm restore' })]));
}, 120_000);

test('the loss of a datacenter whose manager is already down costs nothing more', async () => {
  await site.done('kill mg0');
  await expect.poll(async () => (await json('swarm status')).reachable, { timeout: 30_000 }).toBe(2);
  expect((await json('swarm status')).tolerates.datacenters).toEqual(['local:a']);
}, 60_000);

test('cluster rm names the backups and keeps them with their key', async () => {
  expect((await site.belt(['cluster', 'rm', 'default'])).stderr).toMatch(/2 backups and the backup key will be kept/);
  await site.done('cluster rm default --yes');
  const kept = globSync('.belt/**/{*.age,backup.key,ca.key}', { cwd: site.folder });
  expect(kept.map((file) => path.extname(file)).sort()).toEqual(['.age', '.age', '.key']);
  expect(await json('cluster ls')).toEqual([]);
}, 60_000);
