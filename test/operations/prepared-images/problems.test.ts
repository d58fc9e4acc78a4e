import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { clusterFiles } from '../../../src/state/cluster.ts';
import { folderId } from '../../../src/workspace/with-lease.ts';
import { lockBuilds } from '../../../src/operations/prepared-images/build-image.ts';
import { preparedImageProblems } from '../../../src/operations/prepared-images/problems.ts';

vi.mock('../../../src/operations/orders/prepared-source.ts', () => ({
  listPreparedImages: async () => [
    { name: 'old', isManaged: true, createdAt: '2027-01-01' },
    { name: 'recent', isManaged: true, createdAt: '2027-01-02' },
  ],
}));

test('reports an image from its thirtieth day', async () => {
  const state = { machines: { mg0: { name: 'mg0', driver: 'docker', tags: {} } }, orders: [], removals: {} };
  const ws = { cluster: () => ({ state }), ports: { now: () => Date.parse('2027-01-31') } };

  expect((await preparedImageProblems(ws)).problems).toMatchObject([
    { id: 'prepared-image/docker/old', message: expect.stringContaining('30 days old') },
  ]);
});

test("reports this folder's builder once its build has ended, and another folder's after two hours", async () => {
  const home = { folder: mkdtempSync(join(tmpdir(), 'belt-builders-')) };
  onTestFinished(() => rmSync(home.folder, { recursive: true }));
  const files = clusterFiles(home, 'shop');
  mkdirSync(files.folder, { recursive: true });

  const state = { machines: {}, orders: [], removals: {} };
  const ports = { now: () => Date.parse('2027-01-03T12:00Z') };
  const ws = { home, clusterName: 'shop', command: 'doctor', cluster: () => ({ state, files }), ports };
  for (const [name, folder, createdAt] of [
    ['belt-builder-own', folderId(ws), '2027-01-03T11:59Z'],
    ['belt-builder-busy', 'other', '2027-01-03T11:59Z'],
    ['belt-builder-old', 'other', '2027-01-03T09:59Z'],
  ])
    state.machines[name] = { name, driver: 'docker', createdAt, tags: { 'belt.builder': folder } };
  const reported = async () => (await preparedImageProblems(ws)).problems.map(({ id }) => id);

  expect(await reported()).toEqual(['prepared-image/belt-builder-own', 'prepared-image/belt-builder-old']);

  using _build = lockBuilds(ws);
  expect(await reported()).toEqual(['prepared-image/belt-builder-old']);
});
