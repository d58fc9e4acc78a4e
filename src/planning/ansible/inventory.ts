/** The hosts, groups and variables of an Ansible inventory, with Ansible's order of precedence. Pure. */
import { exceeds, LIMITS } from '../../input/limits.ts';
import { expandPattern, InventoryError } from './host-patterns.ts';

export interface Variable {
  /** Null for an empty value, and undefined for a list or a mapping. */
  readonly text: string | null | undefined;
  /** The file and line, such as `hosts.ini:4`. */
  readonly place: string;
  /** The entries of a mapping. */
  readonly fields?: Variables | undefined;
}

export type Variables = ReadonlyMap<string, Variable>;

interface Group {
  /** Each parent, with the place that declares it. */
  readonly parents: Map<string, string>;
  readonly variables: Map<string, Variable>;
}

interface Host {
  readonly place: string;
  readonly groups: Set<string>;
  readonly layers: Variables[];
}

export interface InventoryHost {
  readonly name: string;
  readonly place: string;
  /** Its own groups and their ancestors, without `all` and `ungrouped`. */
  readonly groups: readonly string[];
  /** Variables are looked up on demand, because a copy for each host would not fit into memory. */
  readonly variable: (key: string) => Variable | undefined;
  /** Where its variables are set. The hosts of the same groups share one `inherited`. */
  readonly own: readonly Variables[];
  readonly inherited: readonly Variables[];
}

/** The variables in one directory's `group_vars` and `host_vars`. */
export interface VariableFiles {
  readonly ofGroup: (name: string) => Variables;
  readonly ofHost: (name: string) => Variables;
}

const ALL = 'all';
export const UNGROUPED = 'ungrouped';

const lookUp = (layers: readonly Variables[], key: string): Variable | undefined =>
  layers.findLast((layer) => layer.has(key))?.get(key);

export class Inventory {
  readonly #groups = new Map<string, Group>();
  readonly #hosts = new Map<string, Host>();
  readonly #depths = new Map<string, number>([[ALL, 0]]);
  #memberships = 0;

  addHosts(group: string, { pattern, place }: { pattern: string; place: string }, variables: Variables): void {
    const { names, port } = expandPattern(pattern);
    const layers = port === undefined ? [variables] : [new Map([['ansible_port', { text: port, place }]]), variables];
    this.#count(names.length);

    for (const name of names) {
      const host = this.#hosts.get(name) ?? { place, groups: new Set(), layers: [] };
      host.groups.add(group);
      host.layers.push(...layers.filter(({ size }) => size > 0));
      this.#hosts.set(name, host);
    }
    if (this.#hosts.size > LIMITS.hosts.max) throw new InventoryError(`The inventory ${exceeds('hosts')}`);
  }

  addChild(group: string, child: string, place: string): void {
    this.#group(child).parents.set(group, place);
  }

  addVariables(group: string, variables: Variables): void {
    for (const [key, variable] of variables) this.#group(group).variables.set(key, variable);
  }

  /** In the order of the files. A child group overrides its parent, and each of `folders` overrides what precedes it. */
  hosts(folders: readonly VariableFiles[]): InventoryHost[] {
    for (const name of [...this.#groups.keys()]) this.#depthOf(name, []);

    const known = new Map<string, Omit<InventoryHost, 'name' | 'place' | 'own'>>();
    return [...this.#hosts].map(([name, { place, groups, layers }]) => {
      const key = [...groups].join('\n');
      const shared = known.get(key) ?? this.#inherited(groups, folders);
      known.set(key, shared);

      const own = [...layers, ...folders.map((folder) => folder.ofHost(name))];
      return { ...shared, name, place, own, variable: (one) => lookUp(own, one) ?? shared.variable(one) };
    });
  }

  #inherited(
    direct: ReadonlySet<string>,
    folders: readonly VariableFiles[],
  ): Omit<InventoryHost, 'name' | 'place' | 'own'> {
    const lineage = new Set(direct);
    for (const name of lineage) for (const parent of this.#group(name).parents.keys()) lineage.add(parent);
    lineage.delete(ALL);
    if (lineage.size > 1) lineage.delete(UNGROUPED);
    this.#count(lineage.size);

    const priorityOf = (name: string): number =>
      Number(this.#group(name).variables.get('ansible_group_priority')?.text ?? 1);
    const groups = [...lineage].sort(
      (a, b) => this.#depthOf(a, []) - this.#depthOf(b, []) || priorityOf(a) - priorityOf(b) || (a < b ? -1 : 1),
    );
    const layers = [
      ...[ALL, ...groups].map((name) => this.#group(name).variables),
      ...folders.map((folder) => folder.ofGroup(ALL)),
      ...folders.flatMap((folder) => groups.map(folder.ofGroup)),
    ].filter(({ size }) => size > 0);
    return {
      groups: groups.filter((name) => name !== UNGROUPED),
      inherited: layers,
      variable: (key) => lookUp(layers, key),
    };
  }

  #count(memberships: number): void {
    this.#memberships += memberships;
    if (this.#memberships > LIMITS.memberships.max) throw new InventoryError(`The inventory ${exceeds('memberships')}`);
  }

  #group(name: string): Group {
    const group = this.#groups.get(name) ?? { parents: new Map(), variables: new Map() };
    this.#groups.set(name, group);
    return group;
  }

  /** `below` are the groups through which this one was reached. */
  #depthOf(name: string, below: readonly string[]): number {
    let depth = this.#depths.get(name);
    if (depth !== undefined) return depth;

    depth = 1;
    for (const [parent, place] of this.#group(name).parents) {
      if (parent === name || below.includes(parent))
        throw new InventoryError(`${place}: Group ${name} contains itself`);
      if (below.length >= LIMITS.nesting.max) throw new InventoryError(`${place}: Group ${name} ${exceeds('nesting')}`);
      depth = Math.max(depth, 1 + this.#depthOf(parent, [...below, name]));
    }
    this.#depths.set(name, depth);
    return depth;
  }
}
