/** `belt init --inventory`: builds a cluster file from an Ansible inventory. It contacts no host. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { readClusterFile } from '../../config/cluster-file.ts';
import { renderHostsFile } from './hosts-file.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { readUserText } from '../../files/user-text.ts';
import { InventoryError } from '../../planning/ansible/host-patterns.ts';
import { importHosts } from '../../planning/ansible/import-hosts.ts';
import type { InventoryHost, Variables } from '../../planning/ansible/inventory.ts';
import { mappingOf, parseIni, parseYamlData } from '../../planning/ansible/parse.ts';
import { HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { InitOptions } from '../groups/initial-choices.ts';
import { parseDocument } from 'yaml';

const YAML_EXTENSIONS = ['.yml', '.yaml', '.json'];
const VAULT = '$ANSIBLE_VAULT';

/** Ansible reads YAML 1.1, with merge keys and tags of its own. */
function yamlData(file: string, text: string): unknown {
  const document = parseDocument(text, { merge: true, uniqueKeys: false });
  const [error] = document.errors;
  if (error !== undefined) throw new InventoryError(`Invalid YAML in ${file}: ${error.message.split('\n')[0]}`);
  return document.toJS();
}

const kindOf = (file: string): 'file' | 'directory' | null => {
  const stats = statSync(file, { throwIfNoEntry: false });
  if (stats === undefined) return null;
  return stats.isDirectory() ? 'directory' : 'file';
};

/** Reads `NAME`, `NAME.yml` or the files in `NAME/`. Encrypted files are skipped with a warning. */
function variablesIn(ws: WorkspaceView, folder: string): (name: string) => Variables {
  const known = new Map<string, Variables>();
  const readFile = (file: string): [string, unknown][] => {
    const text = readUserText(file);
    if (!text.startsWith(VAULT)) return Object.entries(mappingOf(yamlData(file, text), file));
    ws.tell('inventory_import', `Skipped ${file}, which is encrypted`);
    return [];
  };
  const filesOf = (name: string): string[] => {
    const candidates = ['', ...YAML_EXTENSIONS].map((extension) => path.join(folder, name + extension));
    const found = name.includes('/') ? undefined : candidates.find((one) => kindOf(one) !== null);
    if (found === undefined || kindOf(found) === 'file') return found === undefined ? [] : [found];
    return readdirSync(found)
      .filter((one) => !/^\.|~$/.test(one) && ['', ...YAML_EXTENSIONS].includes(path.extname(one)))
      .sort()
      .map((one) => path.join(found, one))
      .filter((one) => kindOf(one) === 'file');
  };
  return (name) => {
    const variables = known.get(name) ?? Object.fromEntries(filesOf(name).flatMap(readFile));
    known.set(name, variables);
    return variables;
  };
}

function readInventory(ws: WorkspaceView, file: string): InventoryHost[] {
  if (kindOf(file) === null) throw new InventoryError('No such file');
  if (kindOf(file) === 'directory') throw new InventoryError('It is a directory. Specify the inventory file in it');
  const text = readUserText(file);
  if (text.startsWith('#!') || text.startsWith(VAULT))
    throw new InventoryError('It is a program or encrypted. Save its hosts with ansible-inventory --list --yaml first');

  const isYaml = YAML_EXTENSIONS.includes(path.extname(file)) || /^(---|\{|[\w-]+:)\s*(#.*)?$/m.test(text);
  const inventory = isYaml ? parseYamlData(yamlData(file, text)) : parseIni(text);
  const beside = (name: string): string => path.join(path.dirname(file), name);
  return inventory.hosts({
    ofGroup: variablesIn(ws, beside('group_vars')),
    ofHost: variablesIn(ws, beside('host_vars')),
  });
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

/** Returns the text of the cluster file. Throws `usage`. */
export async function importInventory(ws: WorkspaceView, file: string, given: InitOptions): Promise<string> {
  if ((ws.choice.driver ?? HOSTS_DRIVER) !== HOSTS_DRIVER)
    throw new BeltError(
      'usage',
      `--inventory imports existing hosts, and cannot be used with --driver ${ws.choice.driver}`,
      {
        hint: cmd`belt init --help`,
      },
    );

  const count = managerCount(given);
  try {
    const imported = importHosts(readInventory(ws, path.resolve(ws.ports.cwd, file)), count);
    const content = renderHostsFile(given.name ?? ws.clusterName, imported);
    readClusterFile({ name: CLUSTER_FILE, content }, await ws.blocks());

    for (const warning of imported.warnings) ws.tell('inventory_import', warning);
    return content;
  } catch (cause) {
    if (!(cause instanceof InventoryError) && !isBeltError(cause, 'config')) throw cause;
    throw new BeltError('usage', `Cannot import ${file}: ${cause.message}`, { cause, hint: cmd`belt init --help` });
  }
}
