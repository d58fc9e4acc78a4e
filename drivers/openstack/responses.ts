/** Schemas for the fields that belt reads from OpenStack's responses. */
import * as v from 'valibot';

const text = v.string();
/** An id that is safe in URL paths and suggested commands. */
export const Id = v.pipe(text, v.regex(/^[A-Za-z0-9-]{1,64}$/));
const textOrNull = v.optional(v.nullable(text), null);

const Address = v.object({ version: v.number(), addr: text, 'OS-EXT-IPS:type': v.optional(text, 'fixed') });
export const Server = v.object({
  id: Id,
  name: text,
  status: text,
  'OS-EXT-STS:task_state': textOrNull,
  'OS-EXT-AZ:availability_zone': textOrNull,
  addresses: v.record(text, v.array(Address)),
  flavor: v.object({ original_name: text, ram: v.number() }),
  /** An empty string if the server booted from a volume. */
  image: v.union([v.object({ id: text }), text]),
  created: text,
  metadata: v.record(text, text),
  tags: v.array(text),
  fault: v.optional(v.object({ code: v.optional(v.number(), 500), message: v.optional(text, '') })),
});
export type Server = v.InferOutput<typeof Server>;
export const OneServer = v.object({ server: Server });

export const Flavor = v.object({ id: text, name: text, ram: v.number(), vcpus: v.number(), disk: v.number() });
export type Flavor = v.InferOutput<typeof Flavor>;

export const Image = v.object({
  id: text,
  name: textOrNull,
  status: text,
  created_at: text,
  /** Size in bytes. Null until the image data exists. */
  size: v.optional(v.nullable(v.number()), null),
  min_disk: v.optional(v.number(), 0),
  os_distro: textOrNull,
  os_admin_user: textOrNull,
  /** JSON, set on images backed by volume snapshots. */
  block_device_mapping: textOrNull,
});
export type Image = v.InferOutput<typeof Image>;

export const Network = v.object({
  id: text,
  name: text,
  subnets: v.array(text),
  shared: v.optional(v.boolean(), false),
  'router:external': v.optional(v.boolean(), false),
});
export type Network = v.InferOutput<typeof Network>;
export const Subnet = v.object({ id: text, cidr: text, network_id: text });
export type Subnet = v.InferOutput<typeof Subnet>;
export const Router = v.object({ id: text, name: text });
export type Router = v.InferOutput<typeof Router>;

export const Port = v.object({
  id: text,
  name: text,
  network_id: text,
  description: v.optional(v.nullable(text), ''),
  device_id: v.optional(v.nullable(text), ''),
  device_owner: v.optional(v.nullable(text), ''),
  fixed_ips: v.array(v.object({ subnet_id: text, ip_address: text })),
  security_groups: v.optional(v.array(text), []),
});
export type Port = v.InferOutput<typeof Port>;

export const FloatingIp = v.object({ id: text, floating_ip_address: text, port_id: textOrNull });
export type FloatingIp = v.InferOutput<typeof FloatingIp>;

export const GroupRule = v.object({
  id: text,
  direction: text,
  ethertype: textOrNull,
  protocol: v.optional(v.nullable(v.union([text, v.number()])), null),
  port_range_min: v.optional(v.nullable(v.number()), null),
  port_range_max: v.optional(v.nullable(v.number()), null),
  remote_ip_prefix: textOrNull,
  remote_group_id: textOrNull,
  remote_address_group_id: textOrNull,
  description: textOrNull,
});
export type GroupRule = v.InferOutput<typeof GroupRule>;
export const SecurityGroup = v.object({
  id: text,
  name: text,
  description: textOrNull,
  security_group_rules: v.array(GroupRule),
});
export type SecurityGroup = v.InferOutput<typeof SecurityGroup>;
export const KeyPair = v.object({ keypair: v.object({ name: text, public_key: text, fingerprint: text }) });
export const ServerGroup = v.object({ id: text, name: text });
