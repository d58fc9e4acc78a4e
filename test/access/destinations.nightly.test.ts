/** A cluster with two backup destinations, of which the folder that takes access away has used only one. */
import { copyFileSync, readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { startTeam } from '../team/team.ts';

test('a restore from the other destination does not undo a lock-out', { timeout: 600_000 }, async () => {
  const team = await startTeam({ topology: '1/1', workers: 0, usesBucket: false });
  onTestFinished(team.close);
  delete team.file.store;
  delete team.file.members;

  const stolen = team.checkout('admin');
  await stolen.done('apply --yes');
  await stolen.done(`backup create --to ${team.root}/first`);
  await stolen.done(`backup create --to ${team.root}/second`);
  copyFileSync(`${stolen.keys}/backup.key`, `${team.root}/stolen.key`);

  const identity = `--identity ${team.root}/stolen.key`;
  const recreated = team.checkout('admin');
  await recreated.done(`backup restore latest --from ${team.root}/second ${identity} --folder-only --yes`);
  await recreated.done('access lock-out --yes');
  await team.lose();

  const empty = team.checkout('admin');
  const restored = await empty.belt(`backup restore latest --from ${team.root}/first ${identity} --create --yes`);
  expect(restored).toMatchObject({ code: 3, stderr: expect.stringContaining('This backup key was replaced') });
  for (const file of ['ca.crt', 'ssh_key.pub'])
    expect(readFileSync(`${empty.keys}/${file}`, 'utf8')).not.toContain(readFileSync(`${stolen.keys}/${file}`, 'utf8'));
});
