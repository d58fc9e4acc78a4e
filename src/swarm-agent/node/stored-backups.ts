/** Serves the state files that the schedule of belt 0.8 and earlier has stored on this manager. */
import { closeSync, existsSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import path from 'node:path';

import { BeltError } from '../../errors.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import { PART_BYTES } from '../protocol/backup-calls.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';

type Owner = Pick<AgentIdentity, 'config' | 'files'>;
const folderOf = ({ files, config }: Owner): string => path.join(files.paths.state, 'backups', config.clusterId);

/** The backups on this machine's disk, the oldest first. */
function ownBackups(owner: Owner): { name: string; bytes: number }[] {
  const folder = folderOf(owner);
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((file) => file.endsWith('Z.age'))
    .toSorted()
    .map((file) => ({ name: file.slice(0, -'.age'.length), bytes: statSync(path.join(folder, file)).size }));
}

/** Handles `node.backups`. Throws `failed` if the backup is not on this machine. */
export function readOwnBackup(
  owner: Owner,
  { name, offset }: CheckedParams<'node.backups'>,
): CallResult<'node.backups'> {
  const backups = ownBackups(owner).slice(-1000);
  if (name === undefined) return { backups, part: '' };
  const known = backups.find((one) => one.name === name);
  if (known === undefined) throw new BeltError('failed', `Backup ${name} not found on this machine`);
  const buffer = Buffer.alloc(Math.max(0, Math.min(PART_BYTES, known.bytes - offset)));
  const file = openSync(path.join(folderOf(owner), `${name}.age`), 'r');
  try {
    const read = readSync(file, buffer, 0, buffer.length, offset);
    return { backups: [known], part: buffer.subarray(0, read).toString('base64') };
  } finally {
    closeSync(file);
  }
}
