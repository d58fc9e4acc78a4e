/** Describes the contents of a backup. Pure. */
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { describeExcluded, type Excluded } from '../../planning/volumes/excluded.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';

/** What the backup does not contain, apart from `elsewhere`, which have backups of their own. Empty without engines. */
export function excludedLines(
  { agents, excluded, images, volumes }: FullBackup,
  elsewhere: readonly VolumeCopy[] = [],
): string[] {
  const isMissing = ({ name, node }: Excluded['volumes'][number]): boolean =>
    !elsewhere.some((copy) => copy.volume === name && copy.node === node);
  const missing = excluded && { ...excluded, volumes: excluded.volumes.filter(isMissing) };
  const line = describeExcluded(missing, images !== undefined, volumes !== undefined || elsewhere.length > 0);
  return line !== '' && agents.nodes.some(({ engine }) => engine === 'docker') ? [line] : [];
}
