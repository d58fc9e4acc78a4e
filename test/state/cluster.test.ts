import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, openCluster, viewCluster } from '../../src/state/cluster.ts';
import type { Home } from '../../src/state/home.ts';

test('caches a cluster until its file changes', async () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-cluster-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const home: Home = { folder: path.join(folder, '.belt'), projectFile: null };
  const initial = { id: '0'.repeat(32), sshKey: { privateKey: 'a', publicKey: 'b' }, prepare: () => undefined };
  createCluster(home, 'shop', initial, 'test', Date.now());
  const before = viewCluster(home, 'shop');
  expect(viewCluster(home, 'shop')).toBe(before);
  const open = openCluster(home, 'shop', 'test', Date.now());
  await open.store.change((state) => void state.openNodes.push('node1'));
  open.close();
  expect([before.openNodes, viewCluster(home, 'shop').openNodes]).toEqual([[], ['node1']]);
});

test('rejects a reserved cluster name, whose active machine could not be stored', () => {
  const home: Home = { folder: '/nowhere/.belt', projectFile: null };
  const initial = { id: '0'.repeat(32), sshKey: { privateKey: 'a', publicKey: 'b' }, prepare: () => undefined };
  expect(() => createCluster(home, 'prototype', initial, 'test', 0)).toThrow('reserved name');
});
