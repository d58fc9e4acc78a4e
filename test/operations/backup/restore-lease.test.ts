/** The races of the lease. The simulator's stories cover a running and a crashed restore. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { directoryFiles } from '../../../src/files/file-store.ts';
import { RestoreLease } from '../../../src/operations/backup-store/restore-lease.ts';

function openDestination() {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-restore-lease-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { signal } = new AbortController();
  const store = directoryFiles(folder, signal);
  const ws = { home: { folder }, clusterName: 'default', signal, ports: { now: Date.now }, tell: () => undefined };
  return { store, newLease: () => new RestoreLease(ws, { store, keys: { secret: 'secret' }, to: folder }) };
}

test('at most one of several simultaneous restores gets the lease', async () => {
  const { store, newLease } = openDestination();
  const results = [];
  const finished = Promise.withResolvers();
  async function restore() {
    await using lease = newLease();
    const failure = await lease.acquire().catch((error) => error);
    results.push(failure?.code ?? 'held');
    if (results.length === 3) finished.resolve();
    if (failure === undefined) await finished.promise;
  }

  await Promise.all([restore(), restore(), restore()]);
  expect(results.sort()).toEqual(['held', 'locked', 'locked']);
  expect(await store.list('restoring')).toEqual([]);
});

test('a claim that cannot be read counts as held', async () => {
  const { store, newLease } = openDestination();
  await store.put(`restoring/${'0'.repeat(16)}.json`, Buffer.from('{"version":2}'));

  await using lease = newLease();
  await expect(lease.acquire()).rejects.toMatchObject({ code: 'locked' });
});
