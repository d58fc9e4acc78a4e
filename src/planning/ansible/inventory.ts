/** The hosts, groups and variables of an Ansible inventory, with Ansible's order of precedence. Pure. */
import { NAMES_MAX } from '../../range/names.ts';
import { expandPattern, InventoryError } from './host-patterns.ts';

export type Variables = Readonly<Record<string, unknown>>;

interface Group {
  readonly hosts: Set<string>;
  readonly parents: Set<string>;
  variables: Variables;
}

export interface InventoryHost {
  readonly name: string;
  /** Its own groups and their ancestors. */
  readonly groups: readonly string[];
  readonly variables: Variables;
}

/** The variables in the `group_vars` and `host_vars` directories. */
export interface VariableFiles {
  readonly ofGroup: (name: string) => Variables;
  readonly ofHost: (name: string) => Variables;
}

const ALL = 'all';

export class Inventory {
  readonly #groups = new Map<string, Group>();
  readonly #hosts = new Map<string, Variables>();

  addHosts(group: string, pattern: string, variables: Variables): void {
    const { names, port } = expandPattern(pattern);
    for (const name of names) {
      this.#hosts.set(name, { ...this.#hosts.get(name), ...(port && { ansible_port: port }), ...variables });
      this.#group(group).hosts.add(name);
    }
    if (this.#hosts.size > NAMES_MAX) throw new InventoryError(`It has more than ${NAMES_MAX} hosts`);
  }

  addChild(group: string, child: string): void {
    if (this.#lineage([group]).includes(child)) throw new InventoryError(`Group ${child} contains itself`);
    this.#group(child).parents.add(group);
  }

  addVariables(group: string, variables: Variables): void {
    this.#group(group).variables = { ...this.#group(group).variables, ...variables };
  }

  /** In the order of the file. A child group overrides its parent, and the directories override the file. */
  hosts(files: VariableFiles): InventoryHost[] {
    const depths = new Map<string, number>([[ALL, 0]]);
    const priorityOf = (name: string): number => Number(this.#group(name).variables['ansible_group_priority'] ?? 1);
    const byPrecedence = (a: string, b: string): number =>
      this.#depthOf(a, depths) - this.#depthOf(b, depths) || priorityOf(a) - priorityOf(b) || (a < b ? -1 : 1);

    return [...this.#hosts].map(([name, own]) => {
      const direct = [...this.#groups].flatMap(([group, { hosts }]) => (hosts.has(name) ? group : []));
      const groups = this.#lineage([ALL, ...direct]).sort(byPrecedence);
      const layers = [
        ...groups.map((group) => this.#group(group).variables),
        ...groups.map(files.ofGroup),
        own,
        files.ofHost(name),
      ];
      return { name, groups, variables: Object.fromEntries(layers.flatMap((layer) => Object.entries(layer))) };
    });
  }

  #group(name: string): Group {
    const group = this.#groups.get(name) ?? { hosts: new Set(), parents: new Set(), variables: {} };
    this.#groups.set(name, group);
    return group;
  }

  #lineage(names: readonly string[]): string[] {
    const found = new Set(names);
    for (const name of found) for (const parent of this.#group(name).parents) found.add(parent);
    return [...found];
  }

  #depthOf(name: string, known: Map<string, number>): number {
    const parents = [...this.#group(name).parents];
    const depth = known.get(name) ?? 1 + Math.max(0, ...parents.map((parent) => this.#depthOf(parent, known)));
    known.set(name, depth);
    return depth;
  }
}
