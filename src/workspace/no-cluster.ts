/** The error for a cluster that was never created. An operator who expects machines is in the wrong directory. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../errors.ts';
import { type ClusterFiles, LOST_FOLDER } from '../state/cluster.ts';
import { clusterFileIn, type Home } from '../state/find-home.ts';
import { wasRemoved } from '../state/removals.ts';

const RECOVERIES = [cmd`belt swarm adopt --help`, cmd`belt backup restore --help`];

export function noCluster({ name, files }: { readonly name: string; readonly files: ClusterFiles }): BeltError {
  if (existsSync(files.caCertificate))
    return new BeltError('state_damaged', `${files.state} is missing, but the cluster's keys exist`, {
      hint: {
        commands: [cmd`belt cluster new ${name}`],
        text: `Restore the file from a copy, or recreate it and run belt doctor --adopt to find the machines. ${LOST_FOLDER}`,
        verbatim: true,
      },
    });

  const home = path.dirname(files.folder);
  const notFound = `Cluster ${name} not found: ${files.folder} does not exist`;
  if (clusterFileIn(path.dirname(home)) === null)
    return new BeltError('unknown_cluster', notFound, {
      hint: {
        commands: [cmd`belt create <size> <range>`, ...RECOVERIES],
        text: `Change to the directory that contains .belt, or create machines here. For a server or swarm that you already have, see belt swarm adopt --help. ${LOST_FOLDER}`,
      },
    });

  // The file may name another cluster than the default one, and its machines may exist already.
  const message = existsSync(home) ? notFound : `This project has a cluster file, but ${home} does not exist`;
  return new BeltError('unknown_cluster', message, {
    hint: {
      commands: RECOVERIES,
      text: `${LOST_FOLDER} For a new, empty cluster, run belt apply.`,
    },
  });
}

/**
 * For a removal that would succeed without a cluster. Throws {@link noCluster} unless belt has removed the cluster from
 * this project, because in the wrong directory its machines would be reported as gone.
 */
export function requireRemovedCluster(home: Home, cluster: Parameters<typeof noCluster>[0]): void {
  if (!wasRemoved(home, `cluster/${cluster.name}`)) throw noCluster(cluster);
}
