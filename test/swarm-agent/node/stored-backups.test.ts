import path from 'node:path';
import { expect, test } from 'vitest';

import { AgentFiles } from '../../../src/swarm-agent/identity/files.ts';
import { readOwnBackup } from '../../../src/swarm-agent/node/stored-backups.ts';
import { releasedData } from '../../formats/released.ts';

test('a manager serves the state files that its schedule of 0.8.0 has stored, and no others', () => {
  const files = new AgentFiles(path.join(releasedData('2b548d29').folder, 'mg0'));
  const owner = { files, config: files.config() };
  const [{ name, bytes }] = readOwnBackup(owner, { offset: 0 }).backups;

  const part = Buffer.from(readOwnBackup(owner, { name, offset: 0 }).part, 'base64');
  expect([part.length, part.subarray(0, 18).toString()]).toEqual([bytes, 'age-encryption.org']);
  expect(() => readOwnBackup(owner, { name: '2020-01-01T00-00-00-000Z', offset: 0 })).toThrow('not found');
});
