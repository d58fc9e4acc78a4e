/** Reads a YAML inventory, and the files in `group_vars` and `host_vars`. Pure. Throws {@link InventoryError}. */
import { isMap, isScalar, type Node, type Pair } from 'yaml';

import { keyOf, readYaml, textOf, type YamlFile } from '../../input/yaml.ts';
import { InventoryError, readingAt } from './host-patterns.ts';
import type { Inventory, Variable, Variables } from './inventory.ts';

/** How many levels of a mapping are read. `docker: { swarm: { node: { role: manager } } }` has three. */
const FIELD_DEPTH_MAX = 3;

const isEmpty = (node: unknown): boolean => node === null || (isScalar(node) && node.value === null);

class AnsibleYaml {
  readonly #file: string;
  readonly #yaml: YamlFile;

  constructor(file: string, text: string) {
    this.#file = file;
    this.#yaml = readYaml(text, 'ansible');
    const [problem] = this.#yaml.problems;
    if (problem !== undefined) throw new InventoryError(`${this.#placeAt(problem.offset)}: ${problem.message}`);
  }

  get root(): Node | null {
    return this.#yaml.root;
  }

  #placeAt(offset: number): string {
    return `${this.#file}:${this.#yaml.position(offset).line}`;
  }

  placeOf(node: unknown): string {
    return this.#placeAt((node as Node | null)?.range?.[0] ?? 0);
  }

  pairsOf(node: unknown, what: string): readonly Pair[] {
    if (isMap(node)) return node.items;
    if (isEmpty(node)) return [];
    throw new InventoryError(`${this.placeOf(node)}: ${what} must be a mapping`);
  }

  /** Ansible takes a single name in place of a mapping. */
  namesOf(node: unknown, what: string): { readonly name: string; readonly place: string; readonly value: unknown }[] {
    if (isScalar(node) && !isEmpty(node)) return [{ name: textOf(node) ?? '', place: this.placeOf(node), value: null }];
    return this.pairsOf(node, what).map((pair) => ({
      name: keyOf(pair),
      place: this.placeOf(pair.key),
      value: pair.value,
    }));
  }

  variablesOf(node: unknown, what: string, depth = 0): Variables {
    const variableOf = ({ key, value }: Pair): Variable => ({
      text: isEmpty(value) || textOf(value) === '' ? null : textOf(value),
      place: this.placeOf(key),
      fields: isMap(value) && depth < FIELD_DEPTH_MAX ? this.variablesOf(value, what, depth + 1) : undefined,
    });
    return new Map(this.pairsOf(node, what).map((pair) => [keyOf(pair), variableOf(pair)]));
  }
}

function readGroup(inventory: Inventory, yaml: AnsibleYaml, group: string, node: unknown): void {
  // Ansible skips a group that is no mapping.
  const parts = new Map(isMap(node) ? node.items.map((pair) => [keyOf(pair), pair.value]) : []);
  const partOf = (key: string): unknown => parts.get(key) ?? null;
  inventory.addVariables(group, yaml.variablesOf(partOf('vars'), `${group}.vars`));

  for (const { name: pattern, place, value } of yaml.namesOf(partOf('hosts'), `${group}.hosts`)) {
    const variables = yaml.variablesOf(value, `Host ${pattern}`);
    readingAt(place, () => inventory.addHosts(group, { pattern, place }, variables));
  }
  for (const { name, place, value } of yaml.namesOf(partOf('children'), `${group}.children`)) {
    inventory.addChild(group, name, place);
    readGroup(inventory, yaml, name, value);
  }
}

/** Returns false, and adds nothing, if the file configures a plugin or is the output of `ansible-inventory --list`. */
export function readYamlInventory(inventory: Inventory, file: string, text: string): boolean {
  const yaml = new AnsibleYaml(file, text);
  const groups = yaml.pairsOf(yaml.root, 'The inventory');
  if (groups.some((pair) => keyOf(pair) === '_meta' || (keyOf(pair) === 'plugin' && isScalar(pair.value))))
    return false;

  for (const pair of groups) readGroup(inventory, yaml, keyOf(pair), pair.value);
  return true;
}

export function readVariables(file: string, text: string): Variables {
  const yaml = new AnsibleYaml(file, text);
  return yaml.variablesOf(yaml.root, 'The file');
}
