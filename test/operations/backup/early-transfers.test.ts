import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';
import { EarlyTransfers } from '../../../src/operations/recovery/restore/early-transfers.ts';

async function transfers(...volumes) {
  const node = {
    isUp: true,
    staged: new Set(),
    describe: async (volume) => (node.isUp ? { hasData: volume === 'kept' } : Promise.reject(new Error('closed'))),
    discard: async (volume) => node.staged.delete(volume),
    [Symbol.asyncDispose]: async () => undefined,
  };
  const source = (volume) => ({
    source: volume,
    stage: async () => (volume === 'damaged' ? Promise.reject(new Error('damaged')) : node.staged.add(volume)),
  });
  const early = new EarlyTransfers(async () => node);
  onTestFinished(() => early[Symbol.asyncDispose]());
  const sources = volumes.map((volume) => ({ volume, node: 'node1', open: async () => source(volume) }));
  await early.sendVolumes(sources, () => undefined, new AbortController().signal);
  return { node, early, take: (volume) => early.take({ volume, node: 'node1' }) };
}

test('stages only missing volumes, and deletes the copies that the restore does not take', async () => {
  const { node, early, take } = await transfers('damaged', 'db', 'kept', '/srv', 'outdated');
  expect(await Promise.all(['damaged', 'db', 'kept', '/srv'].map(take))).toEqual([false, true, false, false]);
  expect([...early.empty]).toEqual(['node1 damaged', 'node1 db', 'node1 outdated']);
  await early.discardRest();
  expect([...node.staged]).toEqual(['db']);
});

test('does not trust a staged copy after its machine may have restarted', async () => {
  const { node, take } = await transfers('db', 'files');
  expect(await take('db')).toBe(true);
  node.isUp = false;
  expect(await take('files')).toBe(false);
});

test('stores a layer only if it matches its digest', () => {
  const root = mkdtempSync(`${tmpdir()}/belt-layers-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const sha256 = createHash('sha256').update('layer').digest('hex');
  const functions = renderShell('volumes/common.sh', { root }) + renderShell('volumes/layers.sh');
  const stage = (input) => [
    spawnSync('sh', ['-c', `BELT_ROOT=${root}\n${functions}stage_layer ${sha256} 1`], { input }).status,
    readdirSync(`${root}/var/lib/belt/images`),
  ];
  expect(stage('lay')).toEqual([1, []]);
  expect(stage('layer')).toEqual([0, [sha256]]);
});
