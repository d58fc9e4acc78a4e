/** What a fake DigitalOcean account holds, and how its droplets change with time. No HTTP here. */
import { createHash, randomUUID } from 'node:crypto';
import type { FakeClock } from '../limits.ts';

/** How the fake account behaves; the defaults are as awkward as the real cloud, on a shorter time scale. */
export interface AccountOptions {
  readonly clock: FakeClock;
  /** From the create call to `active`, milliseconds of the fake's clock. */
  readonly bootMs: number;
  /** How long a deleted droplet is still listed as it was, and half as long again counted in its VPC, milliseconds. */
  readonly goneMs: number;
  /** No region has a VPC yet: the first one is its default, which cannot be deleted. */
  readonly isNew: boolean;
  /** How long a droplet's tags are not yet found by a filter, milliseconds. */
  readonly tagLagMs: number;
  /** How long a new VPC, firewall or key is on no list, milliseconds. */
  readonly partLagMs: number;
  /** How long an active droplet is still listed without its public address, milliseconds. */
  readonly addressLagMs: number;
  /** Sizes that the account's tier does not include. */
  readonly restricted: ReadonlySet<string>;
  readonly dropletLimit: number;
  /** Droplets there is room for in all; over it a create is refused as sold out. */
  readonly capacity: number;
  /** Sizes that are sold out: a droplet of one is made and vanishes; the real API answers 422. */
  readonly soldOut: ReadonlySet<string>;
  /** Gives a droplet its addresses in a VPC of this range; null: some that nobody can dial. */
  readonly addresses: ((range: string) => Addresses) | null;
}

export interface Addresses {
  readonly private: string;
  /** Null: made without public networking. */
  readonly public: string | null;
}

export interface Size {
  slug: string;
  memory: number;
  vcpus: number;
  disk: number;
  transfer: number;
  price_monthly: number;
  price_hourly: number;
  regions: string[];
  available: boolean;
  description: string;
}

export interface Droplet {
  id: number;
  name: string;
  createdMs: number;
  size: Size;
  region: string;
  image: string;
  tags: string[];
  power: 'on' | 'off';
  vpc: string;
  userData: string | null;
  keys: (string | number)[];
  busyUntilMs: number;
  /** When a deleted one is gone; null: it was not. */
  goneAtMs: number | null;
  addresses: Addresses;
}

export interface Snapshot {
  id: string;
  name: string;
  droplet: Droplet;
  readyMs: number;
  tags: string[];
}

export interface Action {
  id: number;
  type: string;
  resource: number;
  startedMs: number;
  doneMs: number;
  /** It is accepted, and ends as `errored` without effect. */
  fails: boolean;
}

const SOME = ['nyc1', 'nyc3', 'fra1', 'sfo3', 'sgp1', 'ams3', 'lon1', 'tor1', 'blr1', 'syd1'];
const size = (slug: string, memory: number, vcpus: number, disk: number, monthly: number, regions = SOME): Size => ({
  slug,
  memory,
  vcpus,
  disk,
  transfer: vcpus,
  price_monthly: monthly,
  price_hourly: Math.round((monthly / 672) * 1e5) / 1e5,
  regions,
  available: true,
  description: 'Basic',
});

/** The regions and sizes on offer, a cut of the real list. */
export const REGIONS = SOME;
export const SIZES: readonly Size[] = [
  size('s-1vcpu-512mb-10gb', 512, 1, 10, 4, ['nyc1', 'fra1', 'sfo3', 'sgp1', 'ams3']),
  size('s-1vcpu-1gb', 1024, 1, 25, 6),
  size('s-1vcpu-2gb', 2048, 1, 50, 12),
  size('s-2vcpu-2gb', 2048, 2, 60, 18),
  size('s-2vcpu-4gb', 4096, 2, 80, 24),
  size('s-4vcpu-8gb', 8192, 4, 160, 48),
  size('s-8vcpu-16gb', 16384, 8, 320, 96),
  size('g-8vcpu-32gb', 32768, 8, 100, 252),
  size('gpu-4000adax1-20gb', 32768, 8, 500, 511),
];

/** One account. Ids grow; names need not be unique, as in the real cloud. */
export class Account {
  readonly options: AccountOptions;
  readonly droplets = new Map<number, Droplet>();
  readonly actions = new Map<number, Action>();
  readonly keys = new Map<number, { id: number; name: string; public_key: string; fingerprint: string }>();
  readonly firewalls = new Map<string, Record<string, unknown>>();
  readonly vpcs = new Map<
    string,
    {
      id: string;
      name: string;
      region: string;
      ip_range: string;
      description: string;
      default: boolean;
      createdMs: number;
      /** Until then it counts droplets that are gone. */
      emptyAtMs: number;
    }
  >();
  readonly tags = new Set<string>();
  readonly snapshots = new Map<string, Snapshot>();
  /** Types of actions that fail. */
  readonly failing = new Set<string>();
  /** The guests are hung. A shutdown then locks its droplet for a while, and completes without an effect. */
  ignoresShutdown = false;
  /** The regions in which actions and deletions do not end. */
  readonly frozenRegions = new Set<string>();
  readonly #effects = new Map<Action, () => void>();
  readonly #listedAtMs = new WeakMap<object, number>();
  #nextId = 3_164_400;

  constructor(options: AccountOptions) {
    this.options = options;
  }

  now(): number {
    return this.options.clock();
  }

  nextId(): number {
    this.#nextId += 1;
    return this.#nextId;
  }

  create(spec: {
    name: string;
    size: Size;
    region: string;
    image: string;
    tags: string[];
    vpc: string;
    userData: string | null;
    keys: (string | number)[];
    isPublic: boolean;
  }): Droplet {
    const now = this.now();
    const id = this.nextId();
    const rest = `${(id >> 16) & 0xff}.${(id >> 8) & 0xff}.${id & 0xff}`;
    const range = this.vpcs.get(spec.vpc)?.ip_range ?? '';
    const addresses = this.options.addresses?.(range) ?? { private: `10.${rest}`, public: `164.${rest}` };
    const { isPublic, ...described } = spec;
    const droplet: Droplet = {
      id,
      addresses: isPublic ? addresses : { ...addresses, public: null },
      createdMs: now,
      power: 'on',
      busyUntilMs: now + this.options.bootMs,
      goneAtMs: null,
      ...described,
      // Droplets of one call are tagged apart later.
      tags: [...spec.tags],
    };
    this.droplets.set(droplet.id, droplet);
    for (const tag of spec.tags) this.tags.add(tag);
    return droplet;
  }

  /** Deletes droplets; they stay on lists for a while. */
  destroy(droplets: readonly Droplet[]): void {
    const now = this.now();
    for (const droplet of droplets) {
      droplet.goneAtMs ??= now + this.options.goneMs;
      const vpc = this.vpcs.get(droplet.vpc);
      if (vpc !== undefined) vpc.emptyAtMs = now + this.options.goneMs * 1.5;
    }
    this.sweep();
  }

  /** Keeps a new resource off the lists for a while. */
  listLate<T extends object>(part: T): T {
    this.#listedAtMs.set(part, this.now() + this.options.partLagMs);
    return part;
  }

  listed<T extends object>(parts: Iterable<T>): T[] {
    return [...parts].filter((part) => (this.#listedAtMs.get(part) ?? 0) <= this.now());
  }

  /** Completes the actions that are due, and takes out what is gone by now. */
  sweep(): void {
    for (const action of this.frozenRegions.size === 0 ? [] : this.#effects.keys()) {
      const droplet = this.droplets.get(action.resource);
      if (droplet && this.frozenRegions.has(droplet.region)) droplet.busyUntilMs = action.doneMs = this.now() + 500;
    }
    for (const [action, apply] of this.#effects)
      if (action.doneMs <= this.now() && this.#effects.delete(action)) apply();
    for (const { id, region, goneAtMs } of this.droplets.values())
      if (goneAtMs !== null && goneAtMs <= this.now() && !this.frozenRegions.has(region)) this.droplets.delete(id);
  }

  /** `new` while it boots, then by its power. */
  status(droplet: Droplet): 'new' | 'active' | 'off' {
    if (this.now() < droplet.createdMs + this.options.bootMs) return 'new';
    return droplet.power === 'on' ? 'active' : 'off';
  }

  tagged(tag: string): Droplet[] {
    const settled = this.now() - this.options.tagLagMs;
    return [...this.droplets.values()].filter((d) => d.tags.includes(tag) && d.createdMs <= settled);
  }

  /** Starts an action. The droplet is locked until the action ends, and changes only then. */
  act(droplet: Droplet, type: string, apply: () => void): Action {
    const now = this.now();
    const isIgnored = type === 'shutdown' && this.ignoresShutdown;
    const action: Action = {
      id: this.nextId(),
      type,
      resource: droplet.id,
      startedMs: now,
      doneMs: now + (isIgnored ? 25_000 : this.options.bootMs / 2),
      fails: this.failing.has(type),
    };
    if (!action.fails && !isIgnored) this.#effects.set(action, apply);
    droplet.busyUntilMs = action.doneMs;
    this.actions.set(action.id, action);
    return action;
  }

  /** A finished snapshot of the droplet. */
  addSnapshot(droplet: Droplet, name: string): void {
    const id = String(this.nextId());
    this.snapshots.set(id, {
      id,
      name,
      droplet: { ...droplet },
      readyMs: this.now(),
      tags: [],
    });
  }

  addKey(name: string, publicKey: string): { id: number; name: string; public_key: string; fingerprint: string } {
    const blob = Buffer.from(publicKey.split(' ')[1] ?? '', 'base64');
    const hex = createHash('md5').update(blob).digest('hex');
    const key = {
      id: this.nextId(),
      name,
      public_key: publicKey,
      fingerprint: (hex.match(/../g) as string[]).join(':'),
    };
    this.keys.set(key.id, key);
    return key;
  }

  /** The region's default VPC, made when first needed. */
  defaultVpc(region: string): string {
    for (const vpc of this.vpcs.values()) if (vpc.region === region && vpc.default) return vpc.id;
    const id = randomUUID();
    this.vpcs.set(id, {
      id,
      name: `default-${region}`,
      region,
      ip_range: `10.${100 + this.vpcs.size}.0.0/20`,
      description: '',
      default: true,
      createdMs: this.now(),
      emptyAtMs: 0,
    });
    return id;
  }
}
