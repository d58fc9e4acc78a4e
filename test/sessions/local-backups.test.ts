/** `belt backup` and its library functions, with real agents and a directory as the destination. */
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import * as belt from '../../src/library.ts';
import { ownIdentities, recipientsOf } from '../../src/swarm/recovery/backup-keys.ts';
import { CrashSite } from '../crash/crash.ts';

describe('belt backup', { timeout: 300_000 }, () => {
  const [site, other] = [new CrashSite(), new CrashSite()];
  const [place, empty] = [site, other].map(({ folder, env }) => ({ folder, env, listener: { ask: async () => true } }));
  const [from, identity] = [`${site.folder}/safe`, `${site.folder}/colleague.key`];
  const stored = (name) => `${from}/${readdirSync(from)[0]}/${name}`;
  const contents = () => readdirSync(from, { recursive: true }).sort();
  const codeOf = (call) =>
    call.then(
      () => 'resolved',
      ({ code }) => code,
    );
  const keysOf = ({ folder }) =>
    ['ca.crt', 'ssh_key'].map((name) => readFileSync(`${folder}/.belt/default/${name}`, 'utf8'));
  let first;

  beforeAll(async () => {
    await site.done('create 512mb mg0');
    await site.done('swarm form 1/1 mg0');
    first = await belt.createBackup(place, { to: from, recipients: await recipientsOf(await ownIdentities(identity)) });
  }, 300_000);
  afterAll(async () => {
    await other.end();
    await site.end();
  }, 300_000);

  test('a backup is listed and reported, and a recipient can drill it without the cluster', async () => {
    expect(await site.done('backup ls')).toMatch(new RegExp(`${first.id} .* complete`));
    expect([await belt.showBackup(place)]).toEqual(await belt.listBackups(empty, { from, identity }));
    expect((await belt.swarmStatus(place)).backups.lastComplete.id).toBe(first.id);
    expect(await site.done('metrics')).toMatch(/^belt_backup_complete_age_seconds \d/m);
    const before = contents();
    expect(await belt.drillBackup(empty, { from, identity })).toMatchObject({ problems: [], nodes: 1 });
    expect(contents()).toEqual(before);
  });

  test('the list fails if the directory of the last destination is missing', async () => {
    renameSync(from, `${from}.unmounted`);
    const listed = await site.quick('backup ls');
    renameSync(`${from}.unmounted`, from);

    expect(listed).toMatchObject({ code: 1, stderr: expect.stringContaining('the directory does not exist') });
  });

  test('a wrong key, a damaged file or a running manager stops a restore before any change', async () => {
    const before = contents();
    const restore = (more) => codeOf(belt.restoreBackup(empty, { from, identity, create: true, ...more }));
    expect(await restore({ identity: (await ownIdentities(`${site.folder}/wrong.key`)).file })).toBe('config');
    for (const file of [stored(`state/${first.id}.age`), stored(`catalog/${first.id}.json`)]) {
      const intact = readFileSync(file);
      writeFileSync(file, intact.with(70, intact[70] ^ 1));
      expect(await restore()).toBe('state_damaged');
      if (file.endsWith('.json')) expect(await codeOf(belt.checkBackup(place))).toBe('state_damaged');
      writeFileSync(file, intact);
    }
    expect(await codeOf(belt.restoreBackup(place, { create: true }))).toBe('refused');
    expect([existsSync(`${other.folder}/.belt`), contents()]).toEqual([false, before]);
  });

  test('a backup outlives a CA rotation, unless the store received it afterwards', async () => {
    await site.done('certs rotate');
    expect(await belt.checkBackup(place, { readData: true })).toMatchObject({ failure: null });
    const manifest = stored(`catalog/${first.id}.json`);
    const { mtime } = statSync(manifest);
    utimesSync(manifest, new Date(), new Date());
    expect(await codeOf(belt.checkBackup(place))).toBe('refused');
    utimesSync(manifest, mtime, mtime);
  });

  test('damage that verify finds counts for the listing and for retention, until the file is repaired', async () => {
    const { id } = await belt.createBackup(place);
    const statuses = async () => (await belt.listBackups(place)).map(({ status }) => status);
    const file = stored(`state/${id}.age`);
    const intact = readFileSync(file);
    writeFileSync(file, intact.with(70, intact[70] ^ 1));
    for (const readData of [false, true]) {
      await expect(belt.checkBackup(place, { readData })).rejects.toMatchObject({
        code: 'state_damaged',
        result: { status: 'damaged' },
      });
      expect(await statuses()).toEqual(['damaged', 'complete']);
    }
    expect(await site.done('swarm status --json')).toContain(first.id);
    expect(await codeOf(belt.removeBackups(place, { ids: first.id }))).toBe('refused');
    writeFileSync(file, intact);
    expect(await belt.checkBackup(place, { readData: true })).toMatchObject({ failure: null });
    expect(await statuses()).toEqual(['complete', 'complete']);
    expect(await site.done('swarm status --json')).not.toContain(first.id);
    writeFileSync(stored(`catalog/${id}.json`), '{');
    expect(await codeOf(belt.removeBackups(place, { ids: id }))).toBe('refused');
    await site.done(`backup rm ${id} --allow-data-loss --yes`);
  });

  test('the last backup is only removed with consent', async () => {
    await site.done('ssh-key rotate');
    const [second, third] = [await belt.createBackup(place), await belt.createBackup(place)];
    expect(await codeOf(belt.removeBackups(place, { ids: third.id }))).toBe('refused');
    expect(await belt.removeBackups(place, { ids: second.id })).toEqual({
      removed: [second.id],
      kept: [third.id, first.id],
      warnings: [],
    });
    expect(readdirSync(stored('state'))).toHaveLength(2);
  });

  test('an empty directory restores an old backup with the current keys, and shuts the original out', async () => {
    await site.done('stop --yes --force mg0');
    const { steps } = await belt.previewBackupRestore(empty, { from, identity, create: true });
    expect(steps.map((step) => step.do)).toContain('restore');
    copyFileSync(identity, `${other.folder}/backup.key`);
    await other.done(`backup restore ${first.id} --from ${from} --identity backup.key --create --yes`);
    expect(keysOf(other)).toEqual(keysOf(site));
    expect(await belt.createBackup(empty)).toMatchObject({ status: 'complete' });
    await other.done('rm --yes --force mg0');
    await site.done('start mg0');
    await expect.poll(() => codeOf(belt.swarmStatus(place)), { timeout: 120_000 }).toBe('resolved');
    const before = contents();
    expect([await codeOf(belt.createBackup(place)), await codeOf(belt.pruneBackups(place))]).toEqual([
      'refused',
      'refused',
    ]);
    expect(contents()).toEqual(before);
  });
});
