/** Which disk a manager reports when its data is spread over several. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { parse } from 'valibot';
import { expect, onTestFinished, test, vi } from 'vitest';

import { systemClock } from '../../../src/concurrency/clock.ts';
import { isUnderPressure } from '../../../src/planning/images/disk-space.ts';
import { Storage } from '../../../src/schemas/shapes.ts';
import { StorageWatch, storageWarnings } from '../../../src/swarm-agent/engine/storage-watch.ts';

const disks = vi.hoisted(() => new Map());
vi.mock('node:fs/promises', async (original) => ({
  ...(await original()),
  statfs: async (folder) => {
    const [bavail, blocks, ffree = 0, files = 0] = disks.get(folder);
    return { bavail, blocks, ffree, files, bsize: 2 ** 30 };
  },
}));
vi.mock('../../../src/swarm-agent/engine/host-mounts.ts', async (original) => ({
  ...(await original()),
  realFolders: (folders) => folders.filter((folder) => disks.has(folder)),
  hostMounts: () => [{ mountpoint: '/' }, { mountpoint: '/read-only', isReadOnly: true }],
}));

// Free and total gigabytes by folder.
test.each([
  [{ '/data/docker': [400, 500], '/state': [0.5, 10] }, 0.5, 1],
  [{ '/data/docker': [400, 500], '/state': [8, 10], '/var/lib/containerd': [1, 50] }, 1, 1],
  [{ '/data/docker': [1.9, 500], '/state': [1.5, 10] }, 1.9, 1],
  [{ '/data/docker': [400, 500], '/state': [8, 10] }, 8, 0],
])('of %j, %d GB are reported as free', async (folders, free, warnings) => {
  disks.clear();
  for (const [folder, disk] of Object.entries(folders)) disks.set(folder, disk);
  const measurement = await new StorageWatch(systemClock, () => '/data/docker', '/state').measure();
  expect([measurement.free / 2 ** 30, storageWarnings(measurement).length]).toEqual([free, warnings]);
});

test.each([
  [0.5, 30],
  [8, undefined],
])('with %d GB free, the size of container logs is %s', async (free, logs) => {
  const root = mkdtempSync(`${tmpdir()}/belt-storage-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(`${root}/containers/a/local-logs`, { recursive: true });
  for (const file of ['a-json.log', 'a-json.log.1', 'local-logs/container.log.2.gz', 'config.v2.json'])
    writeFileSync(`${root}/containers/a/${file}`, Buffer.alloc(10));
  disks.clear();
  disks.set('/state', [free, 10]);

  expect((await new StorageWatch(systemClock, () => root, '/state').measure()).logs).toBe(logs);
});

// The last two figures of a disk are its free and total inodes.
test.each([
  ['has no inodes left', '/docker', [40, 50, 0, 2000], ['low-disk-space'], true],
  ['is short of inodes', '/docker', [40, 50, 240, 2000], [], true],
  ['has a small share of very many inodes', '/docker', [40, 50, 1e6, 1e8], [], false],
  ['has no limit on inodes', '/docker', [4, 5, 2 ** 64, 2 ** 64], [], false],
  ['is read-only', '/read-only/docker', [40, 50], ['read-only-disk'], false],
])('Docker’s disk %s', async (_, root, disk, kinds, isPruned) => {
  disks.clear();
  disks.set('/state', [8, 10]).set(root, disk);
  const sample = await new StorageWatch(systemClock, () => root, '/state').measure();

  expect(storageWarnings(sample).map(({ kind }) => kind)).toEqual(kinds);
  expect(isUnderPressure(parse(Storage, sample))).toBe(isPruned);
});
