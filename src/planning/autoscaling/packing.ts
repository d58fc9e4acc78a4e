/** Predicts whether tasks fit on a list of nodes. Docker does the real placement. Pure. */
import { unschedulableReason } from '../tasks/place.ts';
import type { DockerNode, Service } from '../tasks/workload.ts';
import { sum } from './snapshot.ts';

export interface Bin {
  readonly node: DockerNode;
  /** One entry for each task. */
  readonly services: Service[];
  /** What is not reserved. */
  cpus: number;
  memory: number;
  /** The measured memory that moved tasks may use. */
  spareBytes: number;
  isClosed: boolean;
}

export function binOf(node: DockerNode, services: readonly Service[], spareBytes = 0): Bin {
  const free = (key: 'cpus' | 'memory'): number =>
    Math.max(0, node.resources[key] - sum(services, ({ reserves }) => reserves[key]));
  return { node, services: [...services], cpus: free('cpus'), memory: free('memory'), spareBytes, isClosed: false };
}

export const fits = (bin: Bin, service: Service, bytes = 0): boolean =>
  !bin.isClosed &&
  service.reserves.cpus <= bin.cpus &&
  service.reserves.memory <= bin.memory &&
  bytes <= bin.spareBytes &&
  unschedulableReason(service, bin.node, bin.services) === null;

function charge(bin: Bin, { reserves }: Service, bytes: number, sign: 1 | -1): void {
  bin.cpus -= sign * reserves.cpus;
  bin.memory -= sign * reserves.memory;
  bin.spareBytes -= sign * bytes;
}

/** First fit. Tasks with equal requirements resume where the last one was placed, which keeps the search linear. */
export class Packing {
  readonly bins: Bin[];
  readonly #cursors = new Map<string, number>();

  constructor(bins: Bin[]) {
    this.bins = bins;
  }

  /** Places one task that uses `bytes` of memory. Returns null if it fits nowhere. */
  place(service: Service, bytes = 0): Bin | null {
    const { id, constraints, platforms, reserves, hostPorts, perNode } = service;
    const magnitude = Math.ceil(4 * Math.log2(1 + bytes));
    const key = JSON.stringify([constraints, platforms, reserves, hostPorts, perNode > 0 && id, magnitude]);
    let at = this.#cursors.get(key) ?? 0;
    let bin = this.bins[at];
    while (bin !== undefined && !fits(bin, service, bytes)) bin = this.bins[++at];
    this.#cursors.set(key, at);
    if (bin === undefined) return null;
    bin.services.push(service);
    charge(bin, service, bytes, 1);
    return bin;
  }

  /** Closes `from` and places all of `tasks` elsewhere. If one does not fit, changes nothing and returns false. */
  evacuate(from: Bin, tasks: readonly { readonly service: Service; readonly bytes: number }[]): boolean {
    from.isClosed = true;
    const placed: [Bin, Service, number][] = [];
    for (const { service, bytes } of tasks) {
      const bin = this.place(service, bytes);
      if (bin === null) break;
      placed.push([bin, service, bytes]);
    }
    if (placed.length === tasks.length) return true;
    for (const [bin, service, bytes] of placed) {
      bin.services.pop();
      charge(bin, service, bytes, -1);
    }
    from.isClosed = false;
    this.#cursors.clear();
    return false;
  }
}
