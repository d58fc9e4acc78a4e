/** Writes the cluster file of `belt init` in the current directory. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { writeUserText } from '../../files/user-text.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { initialClusterFile, type InitOptions } from '../groups/initial-choices.ts';
import { describeCluster } from './describe-cluster.ts';
import { clusterFileIn } from '../../state/find-home.ts';

interface WriteOptions extends InitOptions {
  /** Describe the existing cluster. */
  readonly 'from-cluster': boolean;
  /** Overwrite an existing file. */
  readonly force: boolean;
}

/** Throws `refused` if the file exists, and as {@link initialClusterFile} and {@link describeCluster} do. */
export async function writeClusterFile(
  ws: Workspace,
  options: WriteOptions,
  prompt: (question: string, fallback: string) => Promise<string>,
): Promise<{ readonly file: string; readonly content: string }> {
  const file = clusterFileIn(ws.ports.cwd) ?? path.join(ws.ports.cwd, CLUSTER_FILE);
  if (existsSync(file) && !options.force)
    throw new BeltError('refused', `${path.basename(file)} already exists. Pass --force to overwrite it.`, {
      hint: cmd`belt plan`,
    });
  const content = options['from-cluster'] ? await describeCluster(ws) : await initialClusterFile(ws, options, prompt);
  writeUserText(file, content);
  return { file, content };
}
