/** Brings back the cluster file after a recovery from an empty directory. */
import path from 'node:path';

import { replaceFileSync } from '../../files/atomic-file.ts';
import { CLUSTER_FILE, clusterFileIn } from '../../state/find-home.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { noteDescribedFile } from '../declaration/declared-facts.ts';
import { describeCluster } from './describe-cluster.ts';

/** Writes the applied declaration unless the project has a cluster file, and returns whether it did. */
export async function writeLostFile(ws: Workspace): Promise<boolean> {
  const project = path.dirname(ws.home.folder);
  if (clusterFileIn(project) !== null) return false;

  replaceFileSync(path.join(project, CLUSTER_FILE), await describeCluster(ws));
  noteDescribedFile(ws);
  return true;
}
