import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { lastBackupAt } from '../../../src/operations/backup-schedules/stale-backup.ts';

test('the newest finished backup in the journal counts', () => {
  const entry = (state, intendedAt) => ({ action: 'swarm backup', state, intendedAt });
  const journal = [entry('failed', '2026-03-01'), entry('done', '2026-02-01'), entry('done', '2026-01-01')];
  const files = { folder: path.join(tmpdir(), 'belt-no-such-folder') };
  expect(lastBackupAt(files, { journal })).toBe(Date.parse('2026-02-01'));
});
