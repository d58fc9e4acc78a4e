/** A cluster of d74d8bfe gets its facts from its folders and its schedule. */
import { copyFileSync, existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ObjectStore } from '../../src/files/object-store.ts';
import { readBackupState } from '../../src/swarm/backups/record.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { CrashSite } from '../crash/crash.ts';
import { motoFound, startMoto } from '../fakes/moto.ts';
import { clusterFile, copyOf, run, setting, storedFacts, workspaceIn } from '../sessions/folders.ts';
import { releasedBelt } from './released-agent.ts';

const WAIT = { timeout: 240_000, interval: 500 };

describe.skipIf(!motoFound)('facts after an upgrade', { timeout: 900_000 }, () => {
  const site = new CrashSite();
  const empty = new CrashSite(site);
  const keyOf = ({ folder }) => `${folder}/.belt/default/backup.key`;
  const schedule = (name) => `backup: { to: s3://backups/${name}, every: 1h }`;
  const read = (act, ws = workspaceIn(site)) => withSwarm(ws, ws.cluster(), act);
  const awaitBackupIn = (name) =>
    expect.poll(async () => (await read(readBackupState)).lastComplete?.to, WAIT).toBe(`s3://backups/${name}`);
  let moto, old, stale;

  beforeAll(async () => {
    moto = await startMoto();
    const key = { id: 'testing', secret: 'testing' };
    const bucket = { bucket: 'backups', endpoint: moto.url, region: 'us-east-1' };
    await new ObjectStore(bucket, key, AbortSignal.timeout(60_000)).put('', new Uint8Array());
    site.env.BELT_BACKUP_ENDPOINT = moto.url;
    site.env.BELT_BACKUP_ACCESS_KEY_ID = key.id;
    site.env.BELT_BACKUP_SECRET_ACCESS_KEY = key.secret;

    old = releasedBelt(site, 'd74d8bfe');
    clusterFile(site, 'protected: false');
    await old('apply --yes');
    stale = copyOf(site);
    clusterFile(site, `protected: true\n${schedule('first')}`);
    await old('apply --yes');
    await site.done('bootstrap mg0');
  }, 900_000);
  afterAll(async () => {
    for (const one of [empty, site]) await one.quick('cluster rm default --yes --force', { BELT_PROTECTED: 'false' });
    for (const one of [site, empty, stale]) one?.remove();
    await moto?.close();
  }, 300_000);

  test('the schedule supplies the key and the destination, and the stricter protection wins', async () => {
    await awaitBackupIn('first');
    const second = await stale.quick('backup schedule --every 1h --to s3://backups/other --yes');
    expect(second).toMatchObject({ code: 5, stderr: expect.stringContaining('already has a backup key') });
    expect(existsSync(keyOf(stale))).toBe(false);

    for (const folder of [stale, site]) await run(folder, 'swarm activate mg0');
    expect(await storedFacts(site)).toMatchObject({
      protected: true,
      'backup-key': { scheduledTo: 's3://backups/first' },
      'backup-destination': { to: 's3://backups/first' },
    });
    expect(await setting(stale, 'protected')).toBe(true);
  });

  test('an old cluster file neither ends the schedule nor moves it back', async () => {
    clusterFile(stale, schedule('first'));
    await run(stale, 'apply --yes');
    clusterFile(site, schedule('second'));
    await run(site, 'apply --yes');
    await awaitBackupIn('second');

    for (const keys of [schedule('first'), 'protected: false']) {
      clusterFile(stale, keys);
      expect(JSON.parse((await run(stale, 'apply --yes --json')).stdout).configuration).toEqual([]);
    }
    expect((await read(readBackupState)).schedule.entry.to).toBe('s3://backups/second');
  });

  test("latest follows the schedule, and the controller's backup restores the facts in an empty directory", async () => {
    // Other files were applied after the last backup.
    const before = { ...(await storedFacts(site)), 'cluster-file': expect.any(String) };
    await run(site, 'rm mg0 --yes --force', { BELT_PROTECTED: 'false' });
    copyFileSync(keyOf(site), keyOf(stale));
    expect((await run(stale, 'backup ls --json')).stdout).toBe((await run(site, 'backup ls --json')).stdout);

    const preview = `backup restore --from s3://backups/first --identity ${keyOf(site)} --create --dry-run`;
    expect((await run(empty, preview)).stderr).toContain('in s3://backups/second');
    const restore = `backup restore latest --from s3://backups/first --identity ${keyOf(site)} --create --yes`;
    expect((await run(empty, restore)).stderr).toContain('newer backup in s3://backups/second');
    expect(await storedFacts(empty)).toMatchObject(before);
  });

  test('backup: off ends the schedule, which status and doctor report', async () => {
    clusterFile(empty, 'backup: off');
    await run(empty, 'apply --yes');
    for (const command of ['swarm status', 'doctor'])
      expect((await empty.quick(`${command} --json`)).stdout).toContain('Scheduled backups are off');
  });

  test('the facts outlive a CA rotation', async () => {
    const before = await storedFacts(empty);
    await run(empty, 'certs rotate --yes');
    expect(await storedFacts(empty)).toEqual(before);
  });
});
