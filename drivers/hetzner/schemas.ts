/** The fields that belt reads from the API's replies. Servers have no `datacenter` since July 2026. */
import * as v from 'valibot';

const Id = v.pipe(v.number(), v.safeInteger());
const Labels = v.optional(v.record(v.string(), v.string()), {});
const Named = v.object({ name: v.string() });
const Address = v.nullish(v.object({ ip: v.nullish(v.string()) }));
const PrivateNetworks = v.array(v.object({ network: Id, ip: v.nullish(v.string()) }));
const Prices = v.array(
  v.object({
    location: v.string(),
    price_hourly: v.object({ net: v.pipe(v.string(), v.decimal(), v.transform(Number)) }),
  }),
);

/** What every resource of a project has. */
export const Resource = v.object({ id: Id, name: v.string(), labels: Labels });
export type Resource = v.InferOutput<typeof Resource>;

export const Action = v.object({
  id: Id,
  command: v.string(),
  status: v.string(),
  error: v.nullish(v.object({ code: v.string(), message: v.string() })),
});
export type Action = v.InferOutput<typeof Action>;

/** The actions that a change has started. */
export const Started = v.pipe(
  v.object({
    action: v.nullish(Action),
    actions: v.nullish(v.array(Action), []),
    next_actions: v.nullish(v.array(Action), []),
  }),
  v.transform(({ action, actions, next_actions }) => [...(action ? [action] : []), ...actions, ...next_actions]),
);

export const Server = v.object({
  ...Resource.entries,
  status: v.string(),
  locked: v.boolean(),
  created: v.string(),
  location: Named,
  server_type: v.object({ name: v.string(), memory: v.number() }),
  image: v.nullable(v.object({ id: Id, name: v.nullable(v.string()) })),
  public_net: v.object({
    ipv4: Address,
    ipv6: Address,
    firewalls: v.optional(v.array(v.object({ id: Id })), []),
  }),
  private_net: PrivateNetworks,
});
export type Server = v.InferOutput<typeof Server>;

export const ServerType = v.object({
  name: v.string(),
  cores: v.number(),
  /** GB. */
  memory: v.number(),
  architecture: v.string(),
  cpu_type: v.optional(v.string()),
  prices: Prices,
  locations: v.array(
    v.object({
      name: v.string(),
      available: v.optional(v.boolean(), true),
      deprecation: v.nullish(v.object({ unavailable_after: v.string() })),
    }),
  ),
});
export type ServerType = v.InferOutput<typeof ServerType>;

export const Location = v.object({ id: Id, name: v.string(), network_zone: v.string() });

export const Image = v.object({
  id: Id,
  description: v.string(),
  status: v.string(),
  created: v.string(),
  image_size: v.nullable(v.number()),
});
export type Image = v.InferOutput<typeof Image>;

export const Network = v.object({
  ...Resource.entries,
  ip_range: v.string(),
  subnets: v.array(v.object({ type: v.string(), network_zone: v.string() })),
  servers: v.array(Id),
  load_balancers: v.optional(v.array(Id), []),
});
export type Network = v.InferOutput<typeof Network>;

export const PlacementGroup = v.object({ ...Resource.entries, servers: v.array(Id) });
export type PlacementGroup = v.InferOutput<typeof PlacementGroup>;

/** Unknown fields are kept, because a user's rules are written back as they were read. */
const FirewallRule = v.looseObject({
  direction: v.string(),
  protocol: v.string(),
  port: v.nullish(v.string()),
  source_ips: v.optional(v.array(v.string()), []),
  destination_ips: v.optional(v.array(v.string())),
  description: v.nullish(v.string()),
});
export type FirewallRule = v.InferOutput<typeof FirewallRule>;

export const Firewall = v.object({
  ...Resource.entries,
  rules: v.array(FirewallRule),
  applied_to: v.array(v.object({ server: v.nullish(v.object({ id: Id })) })),
});
export type Firewall = v.InferOutput<typeof Firewall>;

export const LoadBalancerType = v.object({
  id: Id,
  name: v.string(),
  max_targets: v.number(),
  max_services: v.number(),
  prices: Prices,
});
export type LoadBalancerType = v.InferOutput<typeof LoadBalancerType>;

const Service = v.object({
  protocol: v.string(),
  listen_port: v.number(),
  destination_port: v.number(),
  proxyprotocol: v.boolean(),
  health_check: v.object({ protocol: v.string(), port: v.number(), http: v.nullish(v.object({ path: v.string() })) }),
});
const Target = v.object({
  server: v.nullish(v.object({ id: Id })),
  use_private_ip: v.optional(v.boolean(), false),
  health_status: v.nullish(v.array(v.object({ status: v.string() })), []),
});
export const LoadBalancer = v.object({
  ...Resource.entries,
  location: Named,
  load_balancer_type: LoadBalancerType,
  public_net: v.object({ ipv4: Address }),
  private_net: PrivateNetworks,
  services: v.array(Service),
  targets: v.array(Target),
});
export type LoadBalancer = v.InferOutput<typeof LoadBalancer>;
