/** `belt init --inventory`: builds a cluster file from an Ansible inventory. It contacts no host. */
import path from 'node:path';

import { readClusterFile } from '../../config/cluster-file.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { UnclearRoles } from '../../planning/ansible/choose-roles.ts';
import { InventoryError } from '../../planning/ansible/host-patterns.ts';
import { type ImportedHosts, importHosts } from '../../planning/ansible/import-hosts.ts';
import { HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { InitOptions } from '../groups/initial-choices.ts';
import { renderHostsFile } from './hosts-file.ts';
import { readDefaults, readInventory } from './read-ansible.ts';

export interface ImportOptions extends InitOptions {
  /** The inventory's groups, separated by commas. */
  readonly 'manager-group'?: string | undefined;
  readonly 'worker-group'?: string | undefined;
}

export interface InventoryImport {
  readonly content: string;
  readonly imported: Omit<ImportedHosts, 'warnings' | 'identityFile'>;
}

/** An inventory has no datacenters, so the topology only sets the number of managers. */
function managerCount(given: InitOptions): number | undefined {
  const conflicting = (['region', 'size', 'workers', 'worker-size'] as const).find((key) => given[key] !== undefined);
  if (conflicting !== undefined)
    throw new BeltError('usage', `--inventory cannot be used with --${conflicting}`, { hint: cmd`belt init --help` });
  if (given.topology === undefined) return undefined;

  const { managers, layout } = parseTopology(given.topology);
  if (layout.length === 1) return managers;
  throw new BeltError('usage', `An inventory has no regions, so use --topology ${managers}/1`, {
    hint: 'To spread the managers, give each host a region in the cluster file afterwards.',
  });
}

const groupsIn = (list: string | undefined): string[] | undefined => list?.split(',').map((name) => name.trim());

/** The command that settles an unclear choice. It keeps the other options. */
function withGroups(file: string, given: ImportOptions, unclear: UnclearRoles): ReturnType<typeof cmd> {
  const argumentOf = (groups: readonly string[]) => (groups.length > 0 ? groups.join() : { placeholder: 'group' });
  const name = given.name === undefined ? [] : [given.name];
  const command = cmd`belt init ${name} --inventory ${file} --manager-group ${argumentOf(unclear.managerGroups)}`;

  const workers = groupsIn(given['worker-group']) ?? unclear.workerGroups;
  return workers === null ? command : cmd`${command} --worker-group ${argumentOf(workers)}`;
}

/** A hint cannot show the flags if belt has no group to suggest, so the message names them. */
function flagAdvice(given: ImportOptions, { managerGroups, workerGroups }: UnclearRoles): string {
  const flags: string[] = [];
  if (managerGroups.length === 0) flags.push('--manager-group');
  if (workerGroups?.length === 0 && given['worker-group'] === undefined) flags.push('--worker-group');
  return flags.length === 0 ? '' : `. Pass ${flags.join(' and ')}.`;
}

/** Returns the text of the cluster file, and the role of each host. Throws `usage`. */
export async function importInventory(ws: WorkspaceView, file: string, given: ImportOptions): Promise<InventoryImport> {
  if ((ws.choice.driver ?? HOSTS_DRIVER) !== HOSTS_DRIVER) {
    const message = `--inventory imports existing hosts, and cannot be used with --driver ${ws.choice.driver}`;
    throw new BeltError('usage', message, { hint: cmd`belt init --help` });
  }

  const request = {
    managerCount: managerCount(given),
    managerGroups: groupsIn(given['manager-group']),
    workerGroups: groupsIn(given['worker-group']),
  };
  try {
    const source = path.resolve(ws.ports.cwd, file);
    const hosts = importHosts(readInventory(ws, source), { ...request, defaults: readDefaults(ws, source) });
    const content = renderHostsFile(given.name ?? ws.clusterName, hosts);
    readClusterFile({ name: CLUSTER_FILE, content }, await ws.blocks());

    const { managers, workers, leftOut, warnings } = hosts;
    for (const warning of warnings) ws.tell('inventory_import', warning);
    return { content, imported: { managers, workers, leftOut } };
  } catch (cause) {
    if (!(cause instanceof InventoryError) && !isBeltError(cause, 'config')) throw cause;

    const next = cause instanceof UnclearRoles ? withGroups(file, given, cause) : cmd`belt init --help`;
    const hint = { commands: [next], verbatim: true } as const;
    const advice = cause instanceof UnclearRoles ? flagAdvice(given, cause) : '';
    throw new BeltError('usage', `Cannot import ${file}: ${cause.message}${advice}`, { cause, hint });
  }
}
