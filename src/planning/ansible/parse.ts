/** Reads the two formats of an Ansible inventory. Pure. Throws {@link InventoryError}. */
import { InventoryError } from './host-patterns.ts';
import { Inventory, type Variables } from './inventory.ts';

const SECTION = /^\[([^:\]\s]+)(?::(\w+))?\]\s*(?:#.*)?$/;
/** A word as a shell reads it, a comment, or a quote that is not closed. */
const WORD = /(?:[^\s'"#]|"(?:[^"\\]|\\.)*"|'[^']*')+|#.*|['"]/g;

const unquoted = (word: string): string =>
  word.replaceAll(/"((?:[^"\\]|\\.)*)"|'([^']*)'/g, (_all, double?: string, single?: string) => double ?? single ?? '');

function assignmentOf(text: string): [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw new InventoryError(`Expected KEY=VALUE, but got ${JSON.stringify(text)}`);
  return [text.slice(0, at).trim(), text.slice(at + 1).trim()];
}

function readIniLine(inventory: Inventory, group: string, kind: string, line: string): void {
  if (kind === 'vars') {
    const [key, value] = assignmentOf(line);
    inventory.addVariables(group, {
      [key]: /^(['"]).*\1$/.test(value) ? value.slice(1, -1) : value.replace(/^(\d+)\s*#.*/, '$1'),
    });
    return;
  }

  const words = (line.match(WORD) ?? []).filter((word) => !word.startsWith('#'));
  if (words.some((word) => /^['"]$/.test(word))) throw new InventoryError('A quote is not closed');
  const [name = '', ...assignments] = words.map(unquoted);
  if (kind === 'children') inventory.addChild(group, name);
  else inventory.addHosts(group, name, Object.fromEntries(assignments.map(assignmentOf)));
}

export function parseIni(text: string): Inventory {
  const inventory = new Inventory();
  let group = 'ungrouped';
  let kind = 'hosts';
  for (const [at, line] of text
    .split(/\r\n?|\n/)
    .map((one) => one.trim())
    .entries()) {
    if (line === '' || /^[#;]/.test(line)) continue;

    const section = SECTION.exec(line);
    try {
      if (section === null) readIniLine(inventory, group, kind, line);
      else [, group = '', kind = 'hosts'] = section;
      if (!['hosts', 'vars', 'children'].includes(kind)) throw new InventoryError(`Unknown section type :${kind}`);
    } catch (error) {
      throw error instanceof InventoryError ? new InventoryError(`Line ${at + 1}: ${error.message}`) : error;
    }
  }
  return inventory;
}

export function mappingOf(value: unknown, what: string): Variables {
  if (value === null || value === undefined) return {};
  if (typeof value === 'object' && !Array.isArray(value)) return value as Variables;
  throw new InventoryError(`${what} must be a mapping`);
}

/** Ansible takes a single name in place of a mapping. */
const entriesOf = (value: unknown, what: string): [string, unknown][] =>
  typeof value === 'string' ? [[value, null]] : Object.entries(mappingOf(value, what));

function readYamlGroup(inventory: Inventory, name: string, data: unknown): void {
  const { hosts, vars, children } = mappingOf(data, `Group ${name}`);
  inventory.addVariables(name, mappingOf(vars, `${name}.vars`));
  for (const [pattern, own] of entriesOf(hosts, `${name}.hosts`))
    inventory.addHosts(name, pattern, mappingOf(own, `Host ${pattern}`));
  for (const [child, content] of entriesOf(children, `${name}.children`)) {
    inventory.addChild(name, child);
    readYamlGroup(inventory, child, content);
  }
}

export function parseYamlData(data: unknown): Inventory {
  const groups = mappingOf(data, 'The inventory');
  if (typeof groups['plugin'] === 'string')
    throw new InventoryError('It configures a plugin. Save its hosts with ansible-inventory --list --yaml first');
  if (Object.hasOwn(groups, '_meta'))
    throw new InventoryError('It is the output of --list. Save its hosts with ansible-inventory --list --yaml instead');

  const inventory = new Inventory();
  for (const [name, content] of Object.entries(groups)) readYamlGroup(inventory, name, content);
  return inventory;
}
