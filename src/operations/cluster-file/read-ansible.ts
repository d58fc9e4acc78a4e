/** Reads the files that Ansible reads for a login: the inventory, `group_vars`, `host_vars` and `ansible.cfg`. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { readUserText } from '../../files/user-text.ts';
import { InventoryError } from '../../planning/ansible/host-patterns.ts';
import {
  Inventory,
  type InventoryHost,
  type Variable,
  type VariableFiles,
  type Variables,
} from '../../planning/ansible/inventory.ts';
import type { AnsibleDefaults } from '../../planning/ansible/logins.ts';
import { readConfig, readIni } from '../../planning/ansible/parse-ini.ts';
import { readVariables, readYamlInventory } from '../../planning/ansible/parse-yaml.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

const YAML_EXTENSIONS = ['', '.yml', '.yaml', '.json'];
const VAULT = '$ANSIBLE_VAULT';
const NO_INVENTORY = /^(group_vars|host_vars|vars_plugins)$|\.(orig|cfg|retry|md|txt|rst|bak|swp|pyc|pyo|rpm)$/;
/** Ansible goes by the content, so `hosts.yml` may be INI. This matches the first line that is no comment. */
const YAML_START = /^(---|%YAML|\{|["']?[\w.-]+["']? ?:(\s|$))/;
/** A link to a parent directory would never end. */
const DEPTH_MAX = 8;
const NONE: Variables = new Map();

const statsOf = (file: string): ReturnType<typeof statSync> => statSync(file, { throwIfNoEntry: false });

/** The files at or below `start`, in Ansible's order. */
function filesAt(start: string, isWanted: (name: string) => boolean, depth = 0): string[] {
  const stats = statsOf(start);
  if (stats === undefined || depth > DEPTH_MAX) return [];
  if (!stats.isDirectory()) return [start];

  return readdirSync(start)
    .filter((name) => !/^\.|~$/.test(name) && isWanted(name))
    .sort()
    .flatMap((name) => filesAt(path.join(start, name), isWanted, depth + 1));
}

function shown({ ports }: WorkspaceView, file: string): string {
  const relative = path.relative(ports.cwd, file);
  return relative.startsWith('..') ? file : relative;
}

/** Reads `NAME`, `NAME.yml` or the files below `NAME/`. An encrypted file is skipped with a warning. */
function variablesIn(ws: WorkspaceView, folder: string): (name: string) => Variables {
  const entries = new Set(statsOf(folder)?.isDirectory() ? readdirSync(folder) : []);
  const known = new Map<string, Variables>();
  const readFile = (file: string): [string, Variable][] => {
    const text = readUserText(file);
    if (!text.startsWith(VAULT)) return [...readVariables(shown(ws, file), text)];
    ws.tell('inventory_import', `Skipped ${shown(ws, file)}, which is encrypted`);
    return [];
  };

  return (name) => {
    const entry = YAML_EXTENSIONS.map((extension) => name + extension).find((one) => entries.has(one));
    if (entry === undefined) return NONE;

    const isWanted = (one: string): boolean => YAML_EXTENSIONS.includes(path.extname(one));
    const variables = known.get(name) ?? new Map(filesAt(path.join(folder, entry), isWanted).flatMap(readFile));
    known.set(name, variables);
    return variables;
  };
}

/** Returns false if only Ansible can list the file's hosts. */
function readSource(inventory: Inventory, name: string, text: string): boolean {
  if (text.startsWith('#!') || text.startsWith(VAULT) || name.endsWith('.toml')) return false;

  const first = text.split('\n').find((line) => /^\s*[^\s#;]/.test(line)) ?? '';
  if (YAML_START.test(first.trim())) return readYamlInventory(inventory, name, text);
  readIni(inventory, name, text);
  return true;
}

/** Ansible takes the current directory for that of the playbook, whose variables override those beside the inventory. */
export function readInventory(ws: WorkspaceView, source: string): InventoryHost[] {
  if (statsOf(source) === undefined) throw new InventoryError('No such file');

  const inventory = new Inventory();
  for (const file of filesAt(source, (name) => !NO_INVENTORY.test(name)))
    if (!readSource(inventory, shown(ws, file), readUserText(file)))
      throw new InventoryError(
        `Only Ansible can read ${shown(ws, file)}. Save its hosts with ansible-inventory --list --yaml first`,
      );

  const filesIn = (folder: string): VariableFiles => ({
    ofGroup: variablesIn(ws, path.join(folder, 'group_vars')),
    ofHost: variablesIn(ws, path.join(folder, 'host_vars')),
  });
  return inventory.hosts([...new Set([folderOf(source), ws.ports.cwd])].map(filesIn));
}

const folderOf = (source: string): string => (statsOf(source)?.isDirectory() ? source : path.dirname(source));

/** For each variable, its environment variable and its key in `ansible.cfg`. */
const DEFAULTS = [
  ['ansible_user', 'ANSIBLE_REMOTE_USER', 'defaults.remote_user'],
  ['ansible_port', 'ANSIBLE_REMOTE_PORT', 'defaults.remote_port'],
  ['ansible_private_key_file', 'ANSIBLE_PRIVATE_KEY_FILE', 'defaults.private_key_file'],
  ['ansible_connection', 'ANSIBLE_TRANSPORT', 'defaults.transport'],
  ['ansible_ssh_args', 'ANSIBLE_SSH_ARGS', 'ssh_connection.ssh_args'],
  ['ansible_ssh_common_args', 'ANSIBLE_SSH_COMMON_ARGS', 'ssh_connection.ssh_common_args'],
  ['ansible_ssh_extra_args', 'ANSIBLE_SSH_EXTRA_ARGS', 'ssh_connection.ssh_extra_args'],
] as const;

/** Ansible reads only the first of its configuration files that exists. */
function findConfig({ ports: { cwd, env } }: WorkspaceView): string | undefined {
  const named = env['ANSIBLE_CONFIG'] ? path.resolve(cwd, env['ANSIBLE_CONFIG']) : [];
  const own = env['HOME'] ? path.join(env['HOME'], '.ansible.cfg') : [];
  return [named, cwd, own, '/etc/ansible']
    .flat()
    .map((one) => (statsOf(one)?.isDirectory() ? path.join(one, 'ansible.cfg') : one))
    .find((file) => statsOf(file)?.isFile());
}

export function readDefaults(ws: WorkspaceView, source: string): AnsibleDefaults {
  const { cwd, env } = ws.ports;
  const file = findConfig(ws);
  const config = file === undefined ? NONE : readConfig(shown(ws, file), readUserText(file));

  const variables = new Map<string, Variable>();
  for (const [key, name, setting] of DEFAULTS) {
    const variable = env[name] ? { text: env[name], place: name } : config.get(setting);
    if (variable?.text) variables.set(key, variable);
  }

  // A path in the configuration is relative to that file.
  const key = config.get('defaults.private_key_file');
  if (file !== undefined && key?.text && variables.get('ansible_private_key_file') === key && !/^[~/]/.test(key.text))
    variables.set('ansible_private_key_file', { ...key, text: shown(ws, path.resolve(file, '..', key.text)) });

  const builtIn = new Map([
    ['playbook_dir', '.'],
    ['inventory_dir', path.relative(cwd, folderOf(source)) || '.'],
  ]);
  return { variables, builtIn };
}
