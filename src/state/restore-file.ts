/** `restore.json`: a cluster restore that this folder has begun. Until the swarm is back, no manager can record it. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';
import { ClusterRestore } from '../schemas/restores.ts';
import { refuseNewerJson } from '../files/format-version.ts';
import { replaceFileSync } from '../files/atomic-file.ts';

const fileIn = (folder: string): string => path.join(folder, 'restore.json');

export function readRestoreFile(folder: string): ClusterRestore | null {
  const file = fileIn(folder);
  if (!existsSync(file)) return null;

  const text = readFileSync(file, 'utf8');
  refuseNewerJson(text, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), ClusterRestore), text);
  // A damaged file still proves that a restore has begun.
  return parsed.success
    ? parsed.output
    : { version: 1, backup: 'a backup', startedAt: 0, resume: ['backup', 'restore', '--create'] };
}

export function writeRestoreFile(folder: string, restore: ClusterRestore | null): void {
  if (restore === null) rmSync(fileIn(folder), { force: true });
  else replaceFileSync(fileIn(folder), `${JSON.stringify(restore)}\n`);
}
