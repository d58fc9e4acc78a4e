/** `restore.json`: a cluster restore that this folder has begun. Until the swarm is back, no manager can record it. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import * as v from 'valibot';
import { ClusterRestore } from '../schemas/restores.ts';
import { refuseNewerJson } from '../files/format-version.ts';
import { replaceFileSync } from '../files/atomic-file.ts';
import type { ClusterFiles } from './cluster.ts';

export function readRestoreFile({ restore: file }: ClusterFiles): ClusterRestore | null {
  if (!existsSync(file)) return null;

  const text = readFileSync(file, 'utf8');
  refuseNewerJson(text, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), ClusterRestore), text);
  // A damaged file still proves that a restore has begun.
  return parsed.success
    ? parsed.output
    : { version: 1, backup: 'a backup', startedAt: 0, resume: ['backup', 'restore', '--create'] };
}

export function writeRestoreFile({ restore: file }: ClusterFiles, restore: ClusterRestore | null): void {
  if (restore === null) rmSync(file, { force: true });
  else replaceFileSync(file, `${JSON.stringify(restore)}\n`);
}
