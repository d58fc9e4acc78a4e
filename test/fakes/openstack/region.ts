/** The state of one region: Nova, Neutron and Glance resources, and server state changes over time. */
import { randomUUID } from 'node:crypto';
import type { FakeClock } from '../limits.ts';
import { FakeCinder } from './cinder.ts';
import { FakeOctavia } from './octavia.ts';
import { DataVolumes } from './data-volumes.ts';

export interface FakeServer {
  readonly id: string;
  readonly body: Record<string, unknown>;
  readonly name: string;
  readonly tags: readonly string[];
  readonly metadata: Readonly<Record<string, string>>;
  readonly createdMs: number;
  /** Lists omit the server until this time. */
  readonly listedMs: number;
  /** `os:scheduler_hints` of the call. */
  readonly hints: unknown;
  zone: string;
  flavor: FakeFlavor;
  status: string;
  task: string | null;
  isLocked: boolean;
  /** Scheduling failed. */
  isUnscheduled: boolean;
  fault: { code: number; message: string } | undefined;
  /** The next state change and its time. */
  next: { atMs: number; apply: (server: FakeServer) => void } | undefined;
}
export interface FakeFlavor {
  readonly id: string;
  readonly name: string;
  readonly ram: number;
  readonly vcpus: number;
  readonly disk: number;
}
/** A Neutron resource: an ID, a name, a description and the fields of its kind. */
export type Resource = Record<string, unknown> & { readonly id: string };

export const FLAVORS: readonly FakeFlavor[] = [
  { id: '1', name: 'm1.tiny', ram: 512, vcpus: 1, disk: 1 },
  { id: '2', name: 'm1.small', ram: 2048, vcpus: 1, disk: 20 },
  { id: '3', name: 'm1.medium', ram: 4096, vcpus: 2, disk: 40 },
  { id: '4', name: 'v1.small', ram: 2048, vcpus: 2, disk: 0 },
];
export const ZONES = ['az1', 'az2', 'az3'];

/** Settings for all regions, which a test may change while the fake runs. */
export interface CloudSettings {
  password: string;
  /** A password alone yields only an auth receipt. */
  requiresMfa: boolean;
  /** The access rules of the application credential; null allows every request. */
  accessRules: readonly { readonly service: string; readonly method: string; readonly path: string }[] | null;
  /** The flavors on offer. A test may withdraw one. */
  flavors: readonly FakeFlavor[];
  /** Server actions that Nova accepts and then does not carry out, such as `os-start`. */
  readonly failing: Set<string>;
  /** The guests are hung, so Nova cuts the power only after its `shutdown_timeout` of a minute. */
  ignoresShutdown: boolean;
  /** vCPUs that the project may have; -1 means no limit. */
  cores: number;
  /** Maximum page size of a list. */
  pageSize: number;
  /** The project's quotas for servers, ports, floating IPs and volumes. */
  instances: number;
  ports: number;
  floatingIps: number;
  volumes: number;
  /** Host capacity in servers. Further servers are accepted and then fail. */
  capacity: number;
  /** How long Nova validates a new server before listing it, even if the response was lost, in ms. */
  validationMs: number;
  /** No host has the capacity for a resize. */
  isResizeRefused: boolean;
  /** Duration of a disk snapshot, in ms. */
  uploadMs: number;
  /** Token lifetime, in ms. */
  tokenMs: number;
  /** The highest microversion of Nova. */
  microversion: number;
}

export class FakeRegion {
  readonly name: string;
  readonly servers = new Map<string, FakeServer>();
  readonly neutron: Readonly<Record<string, Map<string, Resource>>>;
  readonly images = new Map<string, Resource>();
  readonly cinder = new FakeCinder(this.images);
  readonly dataVolumes = new DataVolumes(this);
  readonly octavia = new FakeOctavia(this);
  readonly keyPairs = new Map<string, Resource>();
  readonly serverGroups = new Map<string, Resource>();
  readonly clock: FakeClock;
  readonly floatingBlock: string;
  readonly external: string;
  readonly shared: string;
  #addresses = 0;

  /** `floating` is the first two octets of the floating IPs. */
  constructor(name: string, clock: FakeClock, floating: string) {
    this.floatingBlock = `${floating}.0.0/16`;
    this.name = name;
    this.clock = clock;
    const kinds = ['networks', 'subnets', 'routers', 'ports', 'floatingips', 'security-groups', 'security-group-rules'];
    this.neutron = Object.fromEntries(kinds.map((kind) => [kind, new Map<string, Resource>()]));
    this.external = this.add('networks', { name: 'public', 'router:external': true, shared: false, subnets: [] }).id;
    this.shared = this.add('networks', { name: 'shared', 'router:external': false, shared: true, subnets: [] }).id;
    const subnet = this.add('subnets', { network_id: this.shared, cidr: '198.18.0.0/16', name: 'shared-v4' });
    (this.get('networks', this.shared)!['subnets'] as string[]).push(subnet.id);
    const image = {
      id: randomUUID(),
      name: 'debian-13',
      status: 'active',
      created_at: '2026-01-01T00:00:00Z',
      size: 10,
    };
    this.images.set(image.id, { ...image, min_disk: 0 });
  }

  of(kind: string): Map<string, Resource> {
    const found = this.neutron[kind];
    if (found === undefined) throw new Error(`the fake has no ${kind}`);
    return found;
  }
  get(kind: string, id: unknown): Resource | undefined {
    return this.of(kind).get(String(id));
  }
  add(kind: string, body: Record<string, unknown>): Resource {
    const created = { name: '', description: '', ...body, id: randomUUID() };
    this.of(kind).set(created.id, created);
    return created;
  }

  /** Returns the next address in a CIDR block. Supports thousands of addresses. */
  address(cidr: string): string {
    this.#addresses += 1;
    const [a, b] = cidr.split('.');
    return `${a}.${b}.${1 + Math.floor(this.#addresses / 250)}.${1 + (this.#addresses % 250)}`;
  }

  portsOf(serverId: string): Resource[] {
    return [...this.of('ports').values()].filter((port) => port['device_id'] === serverId);
  }

  /** Applies all server state changes that are due. */
  advance(): void {
    const now = this.clock();
    for (const server of this.servers.values())
      while (server.next !== undefined && server.next.atMs <= now) {
        const { apply } = server.next;
        server.next = undefined;
        apply(server);
      }
  }

  /** Removes a server as Nova does: ports that were created before the server remain. */
  remove(server: FakeServer): void {
    this.servers.delete(server.id);
    this.cinder.release(server.id);
    for (const port of this.portsOf(server.id)) Object.assign(port, { device_id: '', device_owner: '' });
  }
}
