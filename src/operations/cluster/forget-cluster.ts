/** The local end of a cluster, for `cluster rm` and `cluster detach`. belt never selects another cluster by itself. */
import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { clusterFiles } from '../../state/cluster.ts';
import { DEFAULT_CLUSTER, listClusters, readCurrent, writeCurrent } from '../../state/home.ts';
import { noteRemovals, wasRemoved } from '../../state/removals.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { closest } from '../../input/closest.ts';

/**
 * Deletes the cluster's folder, and its state file last, so that a rerun still finds the cluster. A removed cluster
 * stays selected, so later commands fail until the operator selects another one.
 */
export function forgetCluster({ home }: WorkspaceView, name: string): void {
  noteRemovals(home, [`cluster/${name}`]);
  const current = readCurrent(home);
  const { [name]: _gone, ...active } = current.active;
  const isLast = listClusters(home).every((one) => one === name);
  writeCurrent(home, { ...current, active, cluster: isLast ? DEFAULT_CLUSTER : current.cluster });

  const { folder, state } = clusterFiles(home, name);
  for (const file of readdirSync(folder).filter((one) => one !== path.basename(state)))
    rmSync(path.join(folder, file), { recursive: true, force: true });
  rmSync(folder, { recursive: true, force: true });
}

const isNamed = ({ choice, ports }: WorkspaceView): boolean =>
  choice.cluster !== undefined || Boolean(ports.env['BELT_CLUSTER']);

/**
 * The cluster that a command without a name removes. `declared` is the name in the cluster file, which overrides the
 * current cluster. Throws `usage` if the project has several clusters, and no prompt would show which one is selected.
 */
export function clusterToRemove(ws: WorkspaceView, declared?: string): string {
  if (isNamed(ws)) return ws.clusterName;

  const clusters = listClusters(ws.home);
  if (clusters.length > 1 && ws.listener.confirmsInAdvance === true)
    throw new BeltError('usage', `This project has several clusters: ${clusters.join(', ')}. Nothing was changed.`, {
      hint: { commands: [cmd`belt cluster ls`], text: 'Specify the cluster with --cluster.', verbatim: true },
    });
  if (declared !== undefined) return declared;

  // The last removal has reset the selection, and its rerun has nothing to do.
  const removed = readCurrent(ws.home).removed.findLast((key) => key.startsWith('cluster/'));
  return clusters.length === 0 && removed !== undefined ? removed.slice('cluster/'.length) : ws.clusterName;
}

/**
 * Returns null if belt has removed the cluster from this project. Throws `unknown_cluster` otherwise, because after a
 * typo or in the wrong directory its machines are still running.
 */
export function reportMissingCluster(ws: WorkspaceView, name: string): null {
  if (ws.ports.env['BELT_TOKEN'])
    throw new BeltError('forbidden', `Cluster ${name} is not in this directory, and a deploy token cannot remove it`, {
      hint: cmd`belt cluster ls`,
    });
  if (wasRemoved(ws.home, `cluster/${name}`)) return null;

  const near = closest(name, listClusters(ws.home));
  const suggestion = near === null ? '' : ` Did you mean '${near}'?`;
  throw new BeltError(
    'unknown_cluster',
    `Cluster '${name}' not found in ${ws.home.folder}.${suggestion} Nothing was changed.`,
    {
      hint: { commands: [cmd`belt cluster ls`], verbatim: true },
    },
  );
}
