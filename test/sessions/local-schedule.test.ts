/** Managers write scheduled backups to a third-party S3 implementation. Then all managers are lost. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, describe, expect, test } from 'vitest';

import { ObjectStore } from '../../src/files/object-store.ts';
import { CrashSite } from '../crash/crash.ts';
import { motoFound, startMoto } from '../fakes/moto.ts';
import { startStoreProxy } from '../fakes/unavailable-store.ts';
import { MAIN } from '../program.ts';

const KEY = { id: 'AKIAFAKE', secret: 'x' };
const OWN_KEY = { AWS_ACCESS_KEY_ID: KEY.id, AWS_SECRET_ACCESS_KEY: KEY.secret };

describe.skipIf(!motoFound)('a schedule', { timeout: 300_000 }, () => {
  const site = new CrashSite();
  afterAll(() => site.end());

  test('outlives every manager', async () => {
    const moto = await startMoto();
    const flakyStore = await startStoreProxy(moto.url);
    try {
      const store = new ObjectStore(
        { bucket: 'backups', endpoint: moto.url, region: 'us-east-1' },
        KEY,
        AbortSignal.timeout(300_000),
      );
      await store.put('', new Uint8Array());
      await site.done('create 512mb mg[0:3]');
      await site.done('swarm form 3/1 mg[0:2]');
      const command = `swarm backup --every 1h --keep 2 --to s3://backups/prod --to node:mg[0:2] --endpoint ${flakyStore.url} --store-key`;
      // The proxy that returns 503 runs in this process, so nothing here may block.
      const scheduling = promisify(execFile)(process.execPath, [MAIN, ...command.split(' ')], {
        cwd: site.folder,
        env: site.env,
      });
      scheduling.child.stdin?.end(`${KEY.id}\n${KEY.secret}\n`);
      expect((await scheduling).stderr).toContain('"s3:PutObject"');
      const first = await store.list('prod/');
      expect(first).toHaveLength(1);
      expect(await site.done('swarm status')).toMatch(
        /Last backup: \w+ ago, \d+ KB, by mg\d; every 60m to s3:\/\/backups\/prod and node/,
      );

      // Rotating a token outdates earlier backups. The last good backup is kept while the store is down.
      flakyStore.isDown = true;
      await site.done('swarm token --rotate worker');
      const problem = async (): Promise<string | null> =>
        (JSON.parse(await site.done('swarm status --json')) as { backup: { problem: string | null } }).backup.problem;
      await expect.poll(problem, { timeout: 60_000 }).toMatch(/mg\d: .*SlowDown/);
      expect(await store.list('prod/')).toEqual(first);
      flakyStore.isDown = false;
      await expect.poll(() => store.list('prod/'), { timeout: 60_000 }).toHaveLength(2);
      await site.done('rm --yes --force mg[0:2]');
      const lost = await site.belt(['swarm', 'restore', '--yes', 'latest', 'mg3']);
      expect([lost.code, lost.stderr]).toEqual([
        2,
        expect.stringMatching(/Failed to list s3:\/\/backups\/prod[\s\S]*No backup/),
      ]);
      const { code, stdout } = await site.belt(['swarm', 'restore', '--yes', 'latest', 'mg3'], OWN_KEY);
      const [newest = ''] = (await store.list('prod/')).slice(-1);
      expect([code, stdout]).toEqual([0, expect.stringMatching(`^Restored s3://backups/${newest} .* on mg3`)]);
      // A rerun must resume a killed restore, although the restore revoked the manager that signed the backup.
      const rerun = await site.belt(['swarm', 'restore', '--yes', 'latest', 'mg3'], OWN_KEY);
      expect([rerun.code, rerun.stdout, rerun.stderr]).toEqual([
        0,
        expect.stringContaining('This backup is already restored on mg3'),
        expect.any(String),
      ]);
      // A restored cluster does not write to the original cluster's backup destinations.
      expect(JSON.parse(await site.done('swarm status --json'))).toMatchObject({ backup: null });
      expect(path.basename(newest)).toMatch(/^\d{4}-/);
    } finally {
      flakyStore.close();
      await moto.close();
    }
  });
});
