/** A drill by a user who cannot create everything that root has saved. The backup requires root. */
import { execSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { directoryFiles } from '../../../src/files/file-store.ts';
import { unpackLocally } from '../../../src/operations/backup/data/local-data.ts';
import { repositoryPassword, writerKeysOf } from '../../../src/swarm/backups/keys.ts';
import { ownIdentities } from '../../../src/swarm/recovery/backup-keys.ts';

describe.skipIf(process.getuid() !== 0)('unpacking without root', { timeout: 120_000 }, () => {
  const { signal } = new AbortController();
  let folder, destination, shell;

  beforeAll(async () => {
    folder = mkdtempSync(`${tmpdir()}/belt-local-data-`);
    const keys = await writerKeysOf((await ownIdentities(`${folder}/key`)).keys[0]);
    destination = { keys, store: directoryFiles(folder, signal) };
    const env = {
      ...process.env,
      RESTIC_REPOSITORY: 'restic/db',
      RESTIC_PASSWORD: repositoryPassword(keys, 'restic/db'),
    };
    shell = (script) => execSync(script, { cwd: folder, env });
    shell(
      'chmod 755 .; mkdir bin data; mknod data/null c 1 3; seq 9 >data/closed; chmod 0 data/closed; ln -s data link; restic init',
    );

    const asNobody = 'PATH=$REAL_PATH exec setpriv --reuid 65534 --regid 65534 --clear-groups /bin/sh "$@"';
    writeFileSync(`${folder}/bin/sh`, `#!/bin/sh\n${asNobody}`, { mode: 0o755 });
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  function unpack(source) {
    shell('rm -rf out; install -d -o 65534 out');
    const ws = { ports: { signal, env: { PATH: `${folder}/bin`, REAL_PATH: process.env.PATH } } };
    return unpackLocally(ws, { name: 'db', kb: 8, ...source }, `${folder}/out`, { report() {} });
  }

  function snapshotOf(entry) {
    shell(`rm -f restic/db/snapshots/*; restic --no-cache backup ${entry}`);
    const [snapshot] = readdirSync(`${folder}/restic/db/snapshots`);
    return { destination, snapshot: { repository: 'restic/db', snapshot } };
  }

  test('skips the device of a snapshot', async () => {
    await unpack(snapshotOf('data'));
    expect(readdirSync(`${folder}/out/data`)).toEqual(['closed']);
  });

  test('skips the device of an archive, but fails if that is truncated', async () => {
    const archive = shell('tar -cz -C data .');
    await unpack({ read: () => [archive] });
    expect(readdirSync(`${folder}/out`)).toEqual(['closed']);
    await expect(unpack({ read: () => [archive.subarray(0, -6)] })).rejects.toMatchObject({ code: 'remote_command' });
  });

  test('refuses data that does not fit on the disk', async () => {
    await expect(unpack({ kb: 2 ** 50, read: () => [] })).rejects.toMatchObject({ code: 'disk' });
  });

  test('fails for a snapshot of only a link, as a restore would', async () => {
    await expect(unpack(snapshotOf('link'))).rejects.toMatchObject({ code: 'state_damaged' });
  });
});
