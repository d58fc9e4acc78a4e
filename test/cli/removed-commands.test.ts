/** A removed command or flag is rejected like any unknown one, and a removed export is gone. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { stage } from './line.ts';

test.each([
  'swarm backup',
  'swarm backup verify latest',
  'swarm backup --every 6h --to node:mg0',
  'swarm drill',
  'swarm restore latest --create',
  'volume backup',
  'volume restore data',
  'group free web',
  'keep --install',
  'keep --uninstall',
  'keep --policy',
  'bootstrap --anew mg0',
  'swarm init --anew mg0',
  'swarm form --anew 1/1 mg0',
  'pause --undo node1',
  'start --force node1',
  'start --allow-quorum-loss node1',
  'monitor --remove',
  'certs operator bob --revoke',
  'cluster export --script',
])('belt %s exits with 2', async (command) => {
  using cli = stage();
  expect(await cli.belt(...command.split(' '))).toMatchObject({
    exit: 2,
    stderr: expect.stringMatching(/Unknown (command|flag)/),
  });
});

// Types do not exist at run time, so the test reads the list of exports.
test.each([
  'backupSwarm',
  'verifyBackup',
  'restoreSwarm',
  'previewRestore',
  'BackupInfo',
  'BackupRequest',
  'BackupResult',
  'BackupSource',
  'RestoreRequest',
  'RestoreResult',
  'Task',
])('the library does not export %s', (name) => {
  const words = readFileSync('src/library.ts', 'utf8').match(/\w+/g);
  expect(words).toContain('createBackup');
  expect(words).not.toContain(name);
});
