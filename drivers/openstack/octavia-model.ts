/** Octavia's resources, and what they mean as a belt balancer. Each port has a listener, a pool and a monitor. Pure. */
import * as v from 'valibot';
import type { BalancerSettings, MemberHealth } from '../../src/planning/load-balancers/model.ts';
import { staleMemberId } from '../../src/provision/load-balancers.ts';
import { Id } from './responses.ts';

export const LoadBalancer = v.object({
  id: Id,
  name: v.string(),
  provider: v.string(),
  provisioning_status: v.string(),
  vip_address: v.nullish(v.string(), null),
  vip_port_id: v.nullish(Id, null),
  vip_subnet_id: v.nullish(Id, null),
});
export type LoadBalancer = v.InferOutput<typeof LoadBalancer>;

export const Listener = v.object({ id: Id, protocol_port: v.number(), default_pool_id: v.nullish(Id, null) });
export type Listener = v.InferOutput<typeof Listener>;

export const Pool = v.object({
  id: Id,
  /** `PORT/HEALTH_PORT`. Octavia stores these on the members, and a pool may have none. */
  name: v.string(),
  /** The path of the health check. */
  description: v.nullish(v.string(), ''),
  protocol: v.string(),
  healthmonitor_id: v.nullish(Id, null),
});
export type Pool = v.InferOutput<typeof Pool>;

export const Member = v.object({
  id: Id,
  /** The machine's ID. */
  name: v.string(),
  address: v.string(),
  weight: v.number(),
  admin_state_up: v.boolean(),
  operating_status: v.string(),
});
export type Member = v.InferOutput<typeof Member>;
export type WantedMember = Pick<Member, 'name' | 'address' | 'weight'>;

export interface Tree {
  readonly listeners: readonly Listener[];
  readonly pools: readonly (Pool & { readonly members: readonly Member[] })[];
}

/** This provider forwards packets instead of proxying connections. It has no HTTP checks or weights. */
export const OVN = 'ovn';

/** Prefers a provider that supports every setting. */
export function chooseProvider(names: readonly string[]): string | undefined {
  return names.find((name) => /^(amphora|octavia)/.test(name)) ?? names.find((name) => name !== OVN) ?? names[0];
}

export function unsupportedByOvn({ ports, health, proxyProtocol }: BalancerSettings): string[] {
  return [
    ...(proxyProtocol ? ['proxy_protocol'] : []),
    ...(health.path === null ? [] : ['health.path']),
    ...(ports.includes(health.port) ? [] : ['a health.port that is not in ports']),
  ].map((setting) => `Octavia's ovn provider does not support ${setting}.`);
}

/** The fields that identify a pool. A change of settings replaces the pool, because its protocol is immutable. */
export function poolFields(port: number, settings: BalancerSettings): Pick<Pool, 'name' | 'description' | 'protocol'> {
  const { health, proxyProtocol } = settings;
  return { name: `${port}/${health.port}`, description: health.path ?? '', protocol: proxyProtocol ? 'PROXY' : 'TCP' };
}

export function isPoolFor(pool: Pool, port: number, settings: BalancerSettings): boolean {
  const { name, description, protocol } = poolFields(port, settings);
  return pool.name === name && pool.description === description && pool.protocol === protocol;
}

export function portsOf({ name }: Pool): { readonly port: number; readonly healthPort: number } {
  const [port = 0, healthPort = 0] = name.split('/').map(Number);
  return { port, healthPort };
}

export function monitorBody(port: number, { health, proxyProtocol }: BalancerSettings): object {
  // Octavia sends no PROXY header to another port than the pool's, so the service would reject an HTTP check.
  const isTcp = health.path === null || (proxyProtocol && port !== health.port);
  const check = isTcp ? { type: 'TCP' } : { type: 'HTTP', url_path: health.path, expected_codes: '200-399' };
  return { delay: 3, timeout: 2, max_retries: 2, max_retries_down: 2, ...check };
}

/** Null unless every listener has a monitored pool with the same settings, and no other pool is left. */
export function settingsIn({ listeners, pools }: Tree): BalancerSettings | null {
  const [first] = pools;
  if (first === undefined || pools.length !== listeners.length) return null;
  const settings = {
    ports: listeners.map(({ protocol_port: port }) => port).sort((a, b) => a - b),
    health: { port: portsOf(first).healthPort, path: first.description || null },
    proxyProtocol: first.protocol === 'PROXY',
  };
  const isServed = ({ default_pool_id: id, protocol_port: port }: Listener): boolean =>
    pools.some((pool) => pool.id === id && pool.healthmonitor_id !== null && isPoolFor(pool, port, settings));
  return listeners.every(isServed) ? settings : null;
}

/** A machine is a member only if it receives connections in every pool. */
export function membersIn({ pools }: Tree): Map<string, MemberHealth> {
  const all = pools.flatMap(({ members }) => members);
  return new Map(
    [...Map.groupBy(all, ({ name }) => name)].map(([id, entries]) =>
      entries.length === pools.length && entries.every(({ weight, admin_state_up: isUp }) => isUp && weight > 0)
        ? [id, healthOf(entries.map(({ operating_status: status }) => status))]
        : [staleMemberId(id), 'unhealthy'],
    ),
  );
}

function healthOf(statuses: readonly string[]): MemberHealth {
  if (statuses.includes('ERROR')) return 'unhealthy';
  if (statuses.every((status) => status === 'ONLINE')) return 'healthy';
  return statuses.includes('NO_MONITOR') ? 'unknown' : 'starting';
}
