/** Writes the cluster file of `belt init` in the current directory. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { writeUserText } from '../../files/user-text.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { initialClusterFile } from '../groups/initial-choices.ts';
import { describeCluster } from './describe-cluster.ts';
import { clusterFileIn } from '../../state/find-home.ts';
import { type ImportOptions, importInventory, type InventoryImport } from './import-inventory.ts';

interface WriteOptions extends ImportOptions {
  /** Describe the existing cluster. */
  readonly 'from-cluster': boolean;
  /** The Ansible inventory to import. */
  readonly inventory?: string | undefined;
  /** Overwrite an existing file. */
  readonly force: boolean;
}

type Prompt = (question: string, fallback: string) => Promise<string>;

type Written = Pick<InventoryImport, 'content'> & Partial<InventoryImport>;

async function contentOf(ws: Workspace, options: WriteOptions, prompt: Prompt): Promise<Written> {
  const { inventory, 'from-cluster': isDescribed } = options;
  const hint = cmd`belt init --help`;
  if (inventory !== undefined && isDescribed)
    throw new BeltError('usage', '--inventory cannot be used with --from-cluster', { hint });
  if (inventory !== undefined) return importInventory(ws, inventory, options);

  if ((options['manager-group'] ?? options['worker-group']) !== undefined)
    throw new BeltError('usage', '--manager-group and --worker-group require --inventory', { hint });
  return { content: await (isDescribed ? describeCluster(ws) : initialClusterFile(ws, options, prompt)) };
}

/** Throws `refused` if the file exists, and as {@link initialClusterFile} and {@link describeCluster} do. */
export async function writeClusterFile(
  ws: Workspace,
  options: WriteOptions,
  prompt: Prompt,
): Promise<Written & { readonly file: string }> {
  const file = clusterFileIn(ws.ports.cwd) ?? path.join(ws.ports.cwd, CLUSTER_FILE);
  if (existsSync(file) && !options.force)
    throw new BeltError('refused', `${path.basename(file)} already exists. Pass --force to overwrite it.`, {
      hint: cmd`belt plan`,
    });
  const written = await contentOf(ws, options, prompt);
  writeUserText(file, written.content);
  return { file, ...written };
}
