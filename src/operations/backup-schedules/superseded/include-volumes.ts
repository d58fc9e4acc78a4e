/** `belt swarm backup --volumes`: backs up all volumes, and lists them for the cluster backup. */
import { BeltError, cmd, failureIn } from '../../../errors.ts';
import { type IncludedVolumes, stampOf } from '../../../planning/volumes/backups.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { backUpVolumes, type VolumeBackupRequest } from './back-up-volumes.ts';

/** A failure is returned, because a backup without some volumes is better than none. */
export async function includeVolumes(
  ws: Workspace,
  choice: Pick<VolumeBackupRequest, 'to'> | undefined,
  recipients: readonly string[],
) {
  if (choice === undefined) return { volumes: undefined, volumeFailure: null };
  const { at, backups, failure } = await backUpVolumes(ws, {
    volumes: [],
    to: choice.to,
    recipients,
    keep: null,
    isIncluded: true,
  }).catch((error: unknown) => ({ at: 0, backups: [], failure: failureIn(error) }));
  const copies = backups.map(({ volume, node }) => ({ volume, node }));
  const volumes: IncludedVolumes = { version: 1, to: choice.to, stamp: stampOf(at), volumes: copies };
  const message = `The backup was written without some volumes. ${failure?.message}`;
  return {
    volumes,
    volumeFailure: failure && new BeltError('partly', message, { hint: failure.hint ?? cmd`belt volume ls` }),
  };
}
