/** Adds machines to groups, for tasks that fit nowhere and for high measured use. Pure. */
import type { Group } from '../groups/group.ts';
import type { Service } from '../tasks/workload.ts';
import { binOf, fits, Packing } from './packing.ts';
import type { Pool } from './pool.ts';
import { isBound, isMovable, MEASURES, type Snapshot, sum } from './snapshot.ts';
import { highMark } from './state.ts';

/** Moved tasks may fill a node's measured memory up to this share. */
const MEMORY_FULL = 0.9;

/** Returns the limit of the cluster file that one more machine of the group would exceed, or null. */
export type LimitCheck = (group: Group) => string | null;

export class Capacity {
  /** The existing nodes, the busiest first. */
  readonly nodes: Packing;
  /** The cheapest first. */
  readonly #pools: readonly Pool[];
  readonly #exceeded: LimitCheck;
  readonly #blocked: ReadonlyMap<Group, string>;

  /** `blocked` has the reason of each group that cannot create machines now. */
  constructor({ hosts }: Snapshot, pools: readonly Pool[], exceeded: LimitCheck, blocked: ReadonlyMap<Group, string>) {
    const bins = [...hosts.values()].map(({ node, tasks, measured }) =>
      binOf(
        node,
        tasks.map(({ service }) => service),
        measured === null ? 0 : Math.max(0, measured.total.memory * MEMORY_FULL - measured.used.memory),
      ),
    );
    this.nodes = new Packing(bins.sort((a, b) => b.services.length - a.services.length));
    this.#pools = pools.toSorted((a, b) => (a.group.pricePerHour ?? 0) - (b.group.pricePerHour ?? 0));
    [this.#exceeded, this.#blocked] = [exceeded, blocked];
  }

  /** Finds a place for one more task, and adds a machine if only that helps. */
  claim(service: Service): 'existing' | 'new' | null {
    if (this.nodes.place(service) !== null) return 'existing';
    const pool = isBound(service) ? undefined : this.#poolFor(service);
    pool?.waiting.add(service.name);
    return pool === undefined ? null : 'new';
  }

  #poolFor(service: Service): Pool | undefined {
    const open = this.#pools.find(({ future }) => future.place(service) !== null);
    if (open !== undefined) return open;
    const suitable = this.#pools.flatMap((pool) => {
      const bin = pool.newBin();
      return bin !== null && fits(bin, service) ? { pool, bin } : [];
    });
    const chosen =
      suitable.find(({ pool }) => pool.future.bins.length < pool.coming && !this.#blocked.has(pool.group)) ??
      suitable.find(({ pool }) => this.#obstacle(pool) === null && this.add(pool));
    chosen?.pool.future.bins.push(chosen.bin);
    chosen?.pool.future.place(service);
    for (const { pool } of chosen === undefined ? suitable : []) {
      pool.obstacle = this.#obstacle(pool);
      pool.waiting.add(service.name);
    }
    return chosen?.pool;
  }

  /** Adds one machine, or records the obstacle and returns false. */
  add(pool: Pool): boolean {
    pool.obstacle = this.#obstacle(pool);
    if (pool.obstacle !== null) return false;
    pool.added += 1;
    return true;
  }

  #obstacle({ group, policy, target }: Pool): string | null {
    if (this.#blocked.has(group)) return this.#blocked.get(group) ?? null;
    if (target >= policy.max) return `it has reached autoscale.max (${policy.max})`;
    const limit = this.#exceeded(group);
    return limit && `the cluster has reached ${limit}`;
  }
}

/** How many more machines the measured use requires, or null for none. Nodes without metrics count as idle. */
export function demandOf({
  hosts,
  coming,
  policy,
}: Pick<Pool, 'hosts' | 'coming' | 'policy'>): { readonly more: number; readonly why: string } | null {
  const size = hosts.length + coming;
  const tasks = hosts.flatMap((host) => host.tasks);
  const anchored = hosts.filter((host) =>
    host.tasks.some(({ service }) => service.mode !== 'global' && !isMovable(service)),
  );
  // More machines than this would stay empty. A global service shares its requests, but not its memory.
  const useful = anchored.length + tasks.filter(({ service }) => isMovable(service)).length;
  const isGlobalLoad = sum(tasks, ({ service, load }) => (service.mode === 'global' ? load.cpu : -load.cpu)) > 0;
  const demands = MEASURES.flatMap((key) => {
    const percent = sum(hosts, ({ measured }) => (measured ? (100 * measured.used[key]) / measured.total[key] : 0));
    if (percent <= highMark(policy[key]) * size) return [];
    const wanted = Math.min(
      Math.ceil(percent / policy[key]),
      2 * size,
      key === 'cpu' && isGlobalLoad ? Infinity : useful,
    );
    const why = `its nodes use ${Math.round(percent / hosts.length)}% of their ${key === 'cpu' ? 'CPU' : key}, and the target is ${policy[key]}%`;
    return wanted > size ? { more: wanted - size, why } : [];
  });
  return demands.sort((a, b) => b.more - a.more)[0] ?? null;
}
