/** A cluster that had its backups in `.belt/` before it got a store. */
import { globSync, rmSync, truncateSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { startTeam } from './team.ts';

test('a backup in the cache counts until the cache is gone, and the next one is beside the store', async () => {
  const team = await startTeam({ topology: '1/1', usesBucket: false });
  onTestFinished(() => team.close(), 60_000);
  const owner = team.checkout('admin');
  owner.pull({ ...team.file, store: undefined, members: undefined });
  await owner.done('apply --yes');
  await owner.done('backup create');
  owner.pull(team.file);
  await owner.done('apply --yes');
  await owner.done('backup verify');

  rmSync(path.join(owner.folder, '.belt'), { recursive: true });
  expect((await owner.done('swarm status')).stdout).toContain('Last complete backup: not found');
  expect((await owner.belt('backup ls')).code).toBe(1);
  const { problems } = JSON.parse((await team.job('bob', 'swarm status --json')).stdout);
  expect(problems.map(({ id }) => id)).toContain('backup/missing');

  expect((await owner.done('backup create')).stderr).toContain(`to ${team.file.store}`);
  expect((await team.job('bob', 'backup verify')).stdout).toContain('complete');

  expect((await owner.done('swarm status')).stdout).toMatch(/Last complete backup: \w+ ago \([\d-]+\)/);
  for (const manifest of globSync(`${team.file.store}/**/catalog/*.json`)) truncateSync(manifest);
  expect((await owner.done('swarm status')).stdout).toContain('Last complete backup: damaged');
}, 300_000);
