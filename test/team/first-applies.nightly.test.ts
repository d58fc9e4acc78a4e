/** Two members run the first apply at once. The fakes' machines never answer, so the winner is stopped after the other. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { EVERY_CLOUD } from '../clouds/every-cloud.ts';
import { startTeam } from './team.ts';

test.for(Object.keys(EVERY_CLOUD))('%s creates each machine once', { timeout: 300_000 }, async (name) => {
  const cloud = await EVERY_CLOUD[name](100);
  cloud.limitTo?.(100);
  const team = await startTeam({ workers: 5, usesBucket: false });
  onTestFinished(() => Promise.all([team.close(), cloud.close()]));
  const block = Object.fromEntries(cloud.block.map((line) => line.split(': ')));
  Object.assign(team.file, { driver: name, region: cloud.region, allow_from: ['anywhere'], [name]: block });
  for (const group of Object.values(team.file.groups)) group.size = '2gb';
  const more = cloud.env;

  // A pipeline fills the store, and fails before its first order.
  const cancelled = team.checkout('ci');
  mkdirSync(path.join(cancelled.folder, '.belt/hooks'), { recursive: true, mode: 0o700 });
  writeFileSync(path.join(cancelled.folder, '.belt/hooks/pre-create'), '#!/bin/sh\nexit 1\n', { mode: 0o700 });
  await cancelled.belt('cluster config --trust --yes', { more });
  expect((await cancelled.belt('apply --yes', { more })).stderr).toContain('pre-create');
  expect(cloud.machines()).toBe(0);

  const children = [];
  const onSpawn = (child) => children.push(child);
  const applies = ['admin', 'bob'].map((who) => team.checkout(who).belt('apply --yes', { more, onSpawn }));
  const loser = await Promise.race(applies);
  await expect.poll(cloud.machines, { timeout: 120_000 }).toBeGreaterThanOrEqual(8);
  for (const child of children) child.kill('SIGKILL');
  await Promise.all(applies);

  expect(loser).toMatchObject({ code: 5, stderr: expect.stringContaining('is changing the cluster') });
  expect(cloud.machines()).toBe(8);
});

test('without a store, apply and doctor report the second cluster', { timeout: 300_000 }, async () => {
  const team = await startTeam({ topology: '1/1', usesBucket: false });
  onTestFinished(() => team.close());
  delete team.file.store;
  delete team.file.members;

  // Each command orders its machines only after both have found no cluster.
  const folders = ['admin', 'bob'].map((who) => team.checkout(who));
  const barrier = `#!/bin/sh\ntouch ${team.root}/ready.$$\nuntil [ $(ls ${team.root}/ready.* | wc -l) -gt 1 ]; do sleep 0.1; done\n`;
  for (const { folder, belt } of folders) {
    mkdirSync(path.join(folder, '.belt/hooks'), { recursive: true, mode: 0o700 });
    writeFileSync(path.join(folder, '.belt/hooks/pre-create'), barrier, { mode: 0o700 });
    await belt('cluster config --trust --yes');
  }
  const applies = await Promise.all(folders.map(({ belt }) => belt('apply --yes')));

  for (const { stderr } of applies) expect(stderr).toContain('local has a second cluster shop');
  expect(await folders[0].belt('doctor')).toMatchObject({ code: 1, stdout: expect.stringContaining('second cluster') });
  await folders[1].done('destroy --yes');
  await folders[0].done('doctor');
});
