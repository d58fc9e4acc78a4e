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
import { importInventory } from './import-inventory.ts';

interface WriteOptions extends InitOptions {
  /** Describe the existing cluster. */
  readonly 'from-cluster': boolean;
  /** The Ansible inventory to import. */
  readonly inventory?: string | undefined;
  /** Overwrite an existing file. */
  readonly force: boolean;
}

type Prompt = (question: string, fallback: string) => Promise<string>;

function contentOf(ws: Workspace, options: WriteOptions, prompt: Prompt): Promise<string> {
  const { inventory, 'from-cluster': isDescribed } = options;
  if (inventory === undefined) return isDescribed ? describeCluster(ws) : initialClusterFile(ws, options, prompt);
  if (!isDescribed) return importInventory(ws, inventory, options);
  throw new BeltError('usage', '--inventory cannot be used with --from-cluster', { hint: cmd`belt init --help` });
}

/** Throws `refused` if the file exists, and as {@link initialClusterFile} and {@link describeCluster} do. */
export async function writeClusterFile(
  ws: Workspace,
  options: WriteOptions,
  prompt: Prompt,
): Promise<{ readonly file: string; readonly content: string }> {
  const file = clusterFileIn(ws.ports.cwd) ?? path.join(ws.ports.cwd, CLUSTER_FILE);
  if (existsSync(file) && !options.force)
    throw new BeltError('refused', `${path.basename(file)} already exists. Pass --force to overwrite it.`, {
      hint: cmd`belt plan`,
    });
  const content = await contentOf(ws, options, prompt);
  writeUserText(file, content);
  return { file, content };
}
