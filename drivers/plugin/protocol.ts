/** The messages of the plugin protocol (docs/reference/driver-plugins.md). Every field from a plugin is bounded. */
import * as v from 'valibot';

import type { Machine } from '../../src/machines/machine.ts';
import { SshUser } from '../../src/machines/user-option.ts';

export const PROTOCOL = 1;

export const TAG = { cluster: 'belt.cluster', clusterId: 'belt.cluster-id', order: 'belt.order' } as const;

export type Method = 'describe' | 'sizes' | 'list' | 'create' | 'destroy' | 'power' | 'resize' | 'tag' | DiskMethod;
type DiskMethod = `disk.${'offer' | 'list' | 'get' | 'create' | 'attach' | 'detach' | 'grow' | 'remove'}` | 'power.get';

const Text = v.pipe(v.string(), v.regex(/^[^\p{C}]{1,255}$/u, 'must be 1 to 255 printable characters'));
const Word = v.pipe(v.string(), v.regex(/^[A-Za-z0-9][\w.-]{0,62}$/, 'must be a name such as fra1'));
const Address = v.pipe(v.string(), v.ipv4('must be an IPv4 address'));
const whole = (min: number, max: number) => v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
const listOf = <T extends v.GenericSchema>(item: T) => v.pipe(v.array(item), v.maxLength(200));

export const Description = v.object({
  protocol: whole(1, 1_000),
  /** The optional methods that the plugin implements. */
  methods: v.optional(listOf(Word), []),
  /** The first is the default. If there are none, any region is passed on. */
  regions: v.optional(listOf(Word), []),
  /** The environment variables that the plugin reads its credentials from. */
  credentials: v.optional(
    listOf(v.pipe(v.string(), v.regex(/^[A-Za-z_]\w{0,99}$/, 'must be the name of an environment variable'))),
    [],
  ),
  userData: v.optional(v.boolean(), false),
  /** The most machines in one `create`. */
  batch: v.optional(whole(1, 1_000), 1),
  /** The most calls at the same time. */
  concurrency: v.optional(whole(1, 64), 8),
  /** How long a new machine may be missing from `list`. */
  listLagSeconds: v.optional(v.pipe(v.number(), v.minValue(0), v.maxValue(60)), 5),
});
export type Description = v.InferOutput<typeof Description>;

const PluginMachine = v.object({
  id: Text,
  name: Text,
  status: v.fallback(v.picklist(['new', 'active', 'off', 'error', 'unknown']), 'unknown'),
  region: Word,
  zone: v.nullish(Word),
  size: Text,
  image: v.nullish(Text),
  memoryMb: v.nullish(whole(1, 2 ** 26)),
  publicIpv4: v.nullish(Address),
  privateIpv4: v.nullish(Address),
  network: v.nullish(Text),
  sshPort: v.nullish(whole(1, 65_535)),
  sshUser: v.nullish(SshUser),
  createdAt: v.nullish(
    v.pipe(
      Text,
      v.check((text) => !Number.isNaN(Date.parse(text)), 'must be a time in ISO 8601 format'),
    ),
  ),
  tags: v.pipe(v.record(Text, v.union([v.literal(''), Text])), v.maxEntries(100)),
});
export type PluginMachine = v.InferOutput<typeof PluginMachine>;

const PluginSize = v.object({
  name: Text,
  memoryMb: whole(1, 2 ** 26),
  vcpus: whole(1, 10_000),
  pricePerHour: v.nullish(v.pipe(v.number(), v.finite(), v.minValue(0)), null),
  regions: v.nullish(listOf(Word), null),
});

const Price = v.nullish(v.pipe(v.number(), v.finite(), v.minValue(0)), null);
const Gigabytes = whole(1, 2 ** 20);
/** Names such as /dev/sdb depend on the order of attachment, so they can be another disk. */
const DevicePath = v.pipe(Text, v.regex(/^\/dev\/disk(\/\w[\w.:+@-]*){2,}$/, 'must be a path under /dev/disk/'));

export const PluginDisk = v.object({
  id: Text,
  region: Word,
  sizeGb: Gigabytes,
  status: v.picklist(['ready', 'busy', 'error']),
  /** Required, so that a forgotten field cannot make a disk look detached. */
  machineId: v.nullable(Text),
  paths: v.nullish(v.pipe(v.array(DevicePath), v.maxLength(8)), []),
  pricePerMonth: Price,
  tags: PluginMachine.entries.tags,
});
export type PluginDisk = v.InferOutput<typeof PluginDisk>;

export const PluginOffer = v.object({
  minGb: Gigabytes,
  maxGb: Gigabytes,
  perMachine: whole(0, 1_000),
  pricePerGbMonth: Price,
});

export const PluginPower = v.object({ id: Text, state: v.picklist(['running', 'off', 'deleted']) });

const PluginError = v.object({
  code: v.fallback(v.picklist(['auth', 'quota', 'capacity', 'throttled', 'unavailable', 'failed']), 'failed'),
  message: v.string(),
  retryAfterSeconds: v.nullish(v.pipe(v.number(), v.minValue(0), v.maxValue(3_600))),
});
export type PluginError = v.InferOutput<typeof PluginError>;

/** One line of a plugin's output. Unknown keys are ignored, so that later additions need no new version. */
export const Reply = v.object({
  driver: v.optional(v.unknown()),
  machine: v.optional(PluginMachine),
  size: v.optional(PluginSize),
  // The disk methods validate these three, because a plugin without disks may use the keys for something else.
  disk: v.optional(v.unknown()),
  offer: v.optional(v.unknown()),
  power: v.optional(v.unknown()),
  error: v.optional(PluginError),
  done: v.optional(v.literal(true)),
});
export type Reply = v.InferOutput<typeof Reply>;

/** Converts a machine that plugin `driver` reported. `sshUser` is the configured user, which wins. */
export function toMachine(driver: string, machine: PluginMachine, sshUser: string | undefined): Machine {
  const { id, name, status, region, zone, size, privateIpv4 = null, createdAt } = machine;
  const { [TAG.cluster]: _name, [TAG.clusterId]: _id, ...tags } = machine.tags;
  return {
    name,
    driver,
    id,
    status,
    publicIpv4: machine.publicIpv4 ?? null,
    privateIpv4,
    network: privateIpv4 === null ? null : `${driver}:${machine.network ?? region}`,
    publicOnInterface: null,
    sshPort: machine.sshPort ?? 22,
    sshUser: sshUser ?? machine.sshUser ?? 'root',
    memoryMb: machine.memoryMb ?? null,
    region,
    datacenter: `${driver}:${region}${zone ? `/${zone}` : ''}`,
    image: machine.image ?? null,
    size,
    createdAt: createdAt ? new Date(createdAt).toISOString() : null,
    tags,
  };
}
