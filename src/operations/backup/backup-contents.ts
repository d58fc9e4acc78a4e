/** Describes the contents of a backup. Pure. */
import { counted } from '../../range/counted.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { describeExcluded, type Excluded } from '../../planning/volumes/excluded.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';

/** A backup as JSON. `docker` is null if it has no Swarm state from Docker. */
export function backupDocument({ agents, docker, excluded, images, volumes }: FullBackup) {
  const { clusterName: cluster, epoch, index, takenAt, nodes } = agents;
  return {
    cluster,
    epoch,
    index,
    takenAt,
    nodes: nodes.length,
    docker: docker?.facts ?? null,
    excluded: excluded ?? null,
    images: images?.images.map(({ name, digest }) => ({ name, digest })) ?? null,
    volumes: volumes?.volumes ?? null,
  };
}

/** One line about what the backup contains. */
export function contentsLine({ agents, docker, images, volumes }: FullBackup): string {
  const stored =
    (images === undefined ? '' : `; ${counted(images.images.length, 'image')}`) +
    (volumes === undefined ? '' : `; ${counted(volumes.volumes.length, 'volume')}`);
  const nodes = `${counted(agents.nodes.length, 'node')} with labels and certificates${stored}`;
  if (docker === null) return `${nodes}; no services, networks, configs or secrets`;
  const { machine, frozenMs, holds } = docker.facts;
  const parts = Object.entries(holds ?? {}).map(([kind, count]) => counted(count, kind.slice(0, -1)));
  return `${nodes}; ${parts.join(', ')}, copied from ${machine} in ${frozenMs} ms`;
}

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
