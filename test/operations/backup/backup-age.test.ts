import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { createAuthority } from '../../../src/certs/authority.ts';
import { lastBackupAt } from '../../../src/operations/backup-schedules/stale-backup.ts';
import { outdatedBackupWarnings } from '../../../src/operations/backup-store/backup-age.ts';

const ROTATED = new Date('2026-01-01T10:00:00.500Z');

test.each([
  ['09-59-59-900', 1],
  ['10-00-00-200', 1],
  ['10-00-00-800', 0],
  ['10-00-01-000', 0],
])('a backup from %s gets %i warnings if the CA was replaced at 10-00-00-500', (time, warnings) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-backup-age-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const caCertificate = path.join(folder, 'ca.pem');
  writeFileSync(caCertificate, createAuthority('shop', ROTATED.getTime()).certificate);
  utimesSync(caCertificate, ROTATED, ROTATED);
  mkdirSync(path.join(folder, 'backups'));
  writeFileSync(path.join(folder, `backups/2026-01-01T${time}Z.age`), '');
  expect(outdatedBackupWarnings({ folder, caCertificate })).toHaveLength(warnings);
});

test('the newest finished backup in the journal counts', () => {
  const entry = (state, intendedAt) => ({ action: 'swarm backup', state, intendedAt });
  const journal = [entry('failed', '2026-03-01'), entry('done', '2026-02-01'), entry('done', '2026-01-01')];
  const files = { folder: path.join(tmpdir(), 'belt-no-such-folder') };
  expect(lastBackupAt(files, { journal })).toBe(Date.parse('2026-02-01'));
});
