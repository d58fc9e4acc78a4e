/** A backup as a file. Pure. */
import { hash } from 'node:crypto';
import * as v from 'valibot';

import { type Format, unwrap, wrap } from '../../state/envelope.ts';
import { Backup } from '../../schemas/backup-state.ts';
import { damagedBackup } from './encrypted-archive.ts';

/** What the texts in a backup have in common. */
export const BACKUP_WORDS: Pick<Format, 'checksum' | 'damaged'> = {
  checksum: (version, body) => hash('sha256', `${version}:${body}`),
  damaged: damagedBackup,
};

const FORMAT: Format = {
  name: 'belt-backup',
  version: 2,
  key: 'backup',
  ...BACKUP_WORDS,
};

export function encodeBackup(backup: Backup): string {
  return wrap(FORMAT, backup);
}

/** Reads the text of `file` (its name is for the message). Throws `state_damaged` or `state_newer`. */
export function decodeBackup(text: string, file: string): Backup {
  const checked = v.safeParse(Backup, unwrap(FORMAT, text, file).body);
  if (!checked.success)
    throw FORMAT.damaged(file, `${v.getDotPath(checked.issues[0]) ?? 'backup'}: ${checked.issues[0].message}`);
  return checked.output;
}
