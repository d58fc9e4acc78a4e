/** An autoscaled group during one decision: its nodes, and the machines that it is about to get. Pure. */
import { isEvicted } from '../groups/evictions.ts';
import type { Group } from '../groups/group.ts';
import type { ObservedMember } from '../groups/observed-state.ts';
import { nextRegions, outdatedReason } from '../groups/regions.ts';
import { SPOT_LABEL } from '../nodes/spot.ts';
import { unschedulableReason } from '../tasks/place.ts';
import type { DockerNode, Service } from '../tasks/workload.ts';
import { type Bin, binOf, Packing } from './packing.ts';
import type { Host, Snapshot } from './snapshot.ts';
import type { GroupScale } from './state.ts';

/** The share of a size's nominal memory that the kernel is assumed to leave. */
const USABLE_MEMORY = 0.9;

export class Pool {
  readonly group: Group;
  readonly policy: NonNullable<Group['autoscale']>;
  readonly before: GroupScale;
  readonly members: readonly ObservedMember[];
  /** The nodes that accept tasks. */
  readonly hosts: readonly Host[];
  /** How many machines are missing, starting or unhealthy. The rounds supply them, so they count as capacity. */
  readonly coming: number;
  /** Whether every machine is a healthy, up-to-date node. */
  readonly isSteady: boolean;
  readonly shape: GroupScale['shape'];
  /** The coming and added machines that pending tasks will use. */
  readonly future = new Packing([]);
  /** The services that wait for those machines, or for a machine that the group cannot get. */
  readonly waiting = new Set<string>();
  /** The machines that this decision adds. */
  added = 0;
  /** Why the group cannot get a machine that it requires. */
  obstacle: string | null = null;
  readonly #template: DockerNode | null;
  readonly #globals: Service[] = [];

  constructor(
    group: Group,
    policy: Pool['policy'],
    before: GroupScale,
    members: readonly ObservedMember[],
    { hosts, services }: Snapshot,
    isDown: (region: string) => boolean,
  ) {
    [this.group, this.policy, this.before, this.members] = [group, policy, before, members];
    const labels = { ...group.labels, ...(group.spot && { [SPOT_LABEL]: 'true' }) };
    // Docker gets a new node's labels a little after the node has joined.
    const hostsOf = (those: readonly ObservedMember[]): Host[] =>
      those
        .flatMap((one) => (one.node === null || isEvicted(group, one) ? [] : (hosts.get(one.name) ?? [])))
        .filter(({ node }) => Object.entries(group.labels).every(([key, value]) => node.labels[key] === value));
    const [present, current] = [hostsOf(members), hostsOf(members.filter((one) => !outdatedReason(group, one)))];
    this.hosts = present.filter(({ node }) => node.availability === 'active');
    // The rounds neither replace nor create machines on a provider that is down.
    const stranded = members.filter((one) => one.outage === 'ongoing' && hostsOf([one]).length === 0).length;
    const missing = Math.max(0, before.target - members.length);
    const deferred = missing - nextRegions(group, members, missing, isDown).length;
    this.coming = Math.max(0, before.target - present.length - stranded - deferred);
    this.isSteady =
      current.length === members.length &&
      members.length === before.target &&
      members.every(({ machine }) => machine === 'there');
    const sample = current.toSorted((a, b) => a.node.resources.memory - b.node.resources.memory)[0]?.node;
    const remembered = before.shape?.mark === group.mark ? before.shape : undefined;
    this.shape = sample ? { mark: group.mark, ...sample.resources, arch: sample.arch } : remembered;
    const { capacity } = group;
    const size =
      this.shape ??
      (capacity && {
        cpus: capacity.cpus * 1e9,
        memory: capacity.memoryBytes * USABLE_MEMORY,
        arch: capacity.architecture,
      });
    this.#template = size && {
      id: '',
      hostname: '',
      address: '',
      role: 'worker',
      availability: 'active',
      ready: true,
      leads: false,
      labels,
      engineLabels: sample?.engineLabels ?? {},
      os: 'linux',
      arch: size.arch,
      resources: size,
      changedAt: null,
    };
    for (const service of services)
      if (service.mode === 'global' && this.#template && !unschedulableReason(service, this.#template, this.#globals))
        this.#globals.push(service);
  }

  get target(): number {
    return this.before.target + this.added;
  }

  /** A new node with the tasks of the global services. Null if its size is unknown. */
  newBin(): Bin | null {
    return this.#template && binOf(this.#template, this.#globals);
  }
}
