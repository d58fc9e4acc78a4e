/** Warns when a command creates the default cluster in a project whose cluster file declares another one. */
import path from 'node:path';

import { clusterNamedIn } from '../config/cluster-file.ts';
import { isBeltError } from '../errors.ts';
import { clusterFileIn, DEFAULT_CLUSTER, type Home } from '../state/find-home.ts';
import { readConfig } from './read-config.ts';

/** Returns the warning, or null. An unreadable file gives none, because the command does not depend on that file. */
export function otherClusterWarning(home: Home, cwd: string): string | null {
  try {
    const found = clusterFileIn(path.dirname(home.folder));
    const file = found === null ? null : readConfig(found, cwd);
    if (file === null) return null;

    const declared = clusterNamedIn(file.content) ?? DEFAULT_CLUSTER;
    if (declared === DEFAULT_CLUSTER) return null;
    return `This command applies to a new cluster named ${DEFAULT_CLUSTER}, but ${file.name} declares another one. To change that cluster, edit the file and run belt apply.`;
  } catch (error) {
    if (isBeltError(error)) return null;
    throw error;
  }
}
