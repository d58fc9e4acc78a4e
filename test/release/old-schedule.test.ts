/** The managers of 0.8.0 write scheduled backups to a third-party S3 implementation, and are then upgraded or lost. */
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { ObjectStore } from '../../src/files/object-store.ts';
import { CrashSite } from '../crash/crash.ts';
import { motoFound, startMoto } from '../fakes/moto.ts';
import { releasedBelt } from './released-agent.ts';

const COMMIT = '2b548d29';
const KEY = { id: 'AKIAFAKE', secret: 'x' };
const OWN_KEY = { AWS_ACCESS_KEY_ID: KEY.id, AWS_SECRET_ACCESS_KEY: KEY.secret };

describe.skipIf(!motoFound)('a schedule of 0.8.0', { timeout: 300_000 }, () => {
  let moto;
  let store;
  beforeAll(async () => {
    moto = await startMoto();
    store = new ObjectStore(
      { bucket: 'backups', endpoint: moto.url, region: 'us-east-1' },
      KEY,
      AbortSignal.timeout(900_000),
    );
    await store.put('', new Uint8Array());
  }, 120_000);
  afterAll(() => moto.close());

  async function scheduledCluster(prefix, commit = COMMIT) {
    const site = new CrashSite();
    onTestFinished(() => site.end(), 60_000);
    const old = releasedBelt(site, commit);
    for (const command of ['create 512mb mg0', 'swarm init mg0', 'swarm label mg0 tier=db']) await old(command);

    const command = `swarm backup --every 90m --keep 2 --to s3://backups/${prefix} --to node:mg0 --endpoint ${moto.url} --store-key`;
    const main = path.join(site.folder, `belt-${commit}/src/cli/main.ts`);
    const scheduling = promisify(execFile)(process.execPath, [main, ...command.split(' ')], {
      cwd: site.folder,
      env: site.env,
    });
    scheduling.child.stdin.end(`${KEY.id}\n${KEY.secret}\n`);
    await scheduling;
    return site;
  }

  const problemsOf = async (site) => JSON.parse(await site.done('swarm status --json')).problems.map(({ id }) => id);

  // The agents of the other two are below the minimum version.
  test.each([COMMIT, '6212358b', '623212b7'])(
    'stops an upgrade of %s, until the printed command has replaced it',
    async (commit) => {
      const site = await scheduledCluster(`upgraded-${commit}`, commit);

      const refusal = await site.quick('swarm upgrade --agent mg0 --yes --force');
      const command = `backup schedule --every 90m --to s3://backups/upgraded-${commit} --keep 2 --endpoint ${moto.url} --region us-east-1`;
      expect(refusal).toMatchObject({ code: 5, stderr: expect.stringContaining(`next: belt ${command}`) });

      Object.assign(site.env, OWN_KEY);
      expect(await site.done(`${command} --yes`)).toMatch(/First backup: \d/);
      await site.done('swarm upgrade --agent mg0 --yes --force');
      expect(JSON.parse(await site.done('swarm journal --json'))).toContainEqual(
        expect.objectContaining({ action: 'swarm upgrade', state: 'done' }),
      );
      expect(await problemsOf(site)).not.toContain('backup/old-schedule');
    },
  );

  test("is reported after a bootstrap, and a colleague can still read the manager's file", async () => {
    const site = await scheduledCluster('bootstrapped');
    await site.done('bootstrap mg0');
    await expect.poll(() => problemsOf(site), { timeout: 60_000 }).toContain('backup/old-schedule');
    expect(await site.quick('doctor --strict')).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('every 90m'),
    });

    const colleague = new CrashSite(site);
    onTestFinished(() => colleague.remove());
    const filter = (file) => !file.endsWith('backups.json');
    cpSync(path.join(site.folder, '.belt'), path.join(colleague.folder, '.belt'), { recursive: true, filter });
    expect(JSON.parse(await colleague.done('backup show --json')).location).toMatch(/^mg0:/);

    await site.done('backup schedule --every off');
    expect(await problemsOf(site)).not.toContain('backup/old-schedule');
  });

  test('outlives every manager, and is reported after the restore', async () => {
    const site = await scheduledCluster('lost');
    await releasedBelt(site, COMMIT)('rm --yes --force mg0');
    const restore = 'backup restore latest --create --yes';
    expect(await site.quick(restore)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/Failed to list s3:\/\/backups\/lost[\s\S]*No backup/),
    });

    Object.assign(site.env, OWN_KEY);
    const [name] = await store.list('lost/');
    await store.put('mine', await store.get(name));
    const verified = await site.done(`backup verify --from s3://backups/mine --endpoint ${moto.url} --json`);
    expect(JSON.parse(verified)).toMatchObject({ nodes: 1 });

    expect(await site.done(restore)).toMatch(/^Restored cluster/);
    // A rerun must resume a killed restore, although the restore revoked the manager that signed the backup.
    expect(await site.done(restore)).toMatch(/^Continued the restore/);
    expect(JSON.parse(await site.done('swarm nodes --json'))).toMatchObject([{ labels: { tier: 'db' } }]);
    expect(await problemsOf(site)).toContain('backup/old-schedule');
  });
});
