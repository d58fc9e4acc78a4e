/** Translates between belt's load balancers and those of DigitalOcean's API. Pure. */
import * as v from 'valibot';

import { type BalancerSettings, type MemberHealth, memberPorts } from '../../src/planning/load-balancers/model.ts';
import type { Firewall } from './responses.ts';

const Rule = v.object({
  entry_protocol: v.string(),
  entry_port: v.number(),
  target_protocol: v.string(),
  target_port: v.number(),
});

export const LoadBalancer = v.looseObject({
  id: v.string(),
  name: v.string(),
  ip: v.nullish(v.pipe(v.string(), v.regex(/^[\d.]*$/))),
  status: v.string(),
  region: v.nullish(v.object({ slug: v.string() })),
  vpc_uuid: v.nullish(v.string()),
  forwarding_rules: v.nullish(v.array(Rule), []),
  health_check: v.nullish(v.object({ protocol: v.string(), port: v.number(), path: v.nullish(v.string()) })),
  enable_proxy_protocol: v.nullish(v.boolean(), false),
  droplet_ids: v.nullish(v.array(v.number()), []),
});
export type LoadBalancer = v.InferOutput<typeof LoadBalancer>;

export const HealthMetrics = v.object({
  data: v.object({
    result: v.array(
      v.object({
        metric: v.record(v.string(), v.string()),
        values: v.array(v.array(v.union([v.number(), v.string()]))),
      }),
    ),
  }),
});

const CHECK = { check_interval_seconds: 5, response_timeout_seconds: 3, unhealthy_threshold: 2, healthy_threshold: 2 };
/** How long a new member needs to pass the health check, with one interval to spare, ms. */
export const FIRST_CHECKS_MS = (CHECK.healthy_threshold + 1) * CHECK.check_interval_seconds * 1000;
/** Fields that belt does not manage. An update resets every field that it omits. */
const KEPT = [
  'size_unit',
  'firewall',
  'http_idle_timeout_seconds',
  'project_id',
  'vpc_uuid',
  'type',
  'network',
  'network_stack',
];

export function settingsBody({ ports, health, proxyProtocol }: BalancerSettings): object {
  const check = health.path === null ? { protocol: 'tcp', path: '' } : { protocol: 'http', path: health.path };
  return {
    forwarding_rules: ports.map((port) => ({
      entry_protocol: 'tcp',
      entry_port: port,
      target_protocol: 'tcp',
      target_port: port,
    })),
    health_check: { ...check, port: health.port, ...CHECK },
    enable_proxy_protocol: proxyProtocol,
  };
}

/** The fields of an existing balancer that an update has to repeat. */
export function keptFields(balancer: LoadBalancer): object {
  const kept = KEPT.flatMap((key) => (balancer[key] == null ? [] : [[key, balancer[key]]]));
  return { ...Object.fromEntries(kept), droplet_ids: balancer.droplet_ids };
}

/** Null if the balancer has rules that belt would not write. */
export function settingsIn(balancer: LoadBalancer): BalancerSettings | null {
  const { forwarding_rules: rules, health_check: check, enable_proxy_protocol: proxyProtocol } = balancer;
  const isPlain = (rule: v.InferOutput<typeof Rule>): boolean =>
    rule.entry_protocol === 'tcp' && rule.target_protocol === 'tcp' && rule.entry_port === rule.target_port;
  if (check == null || !rules.every(isPlain)) return null;
  return {
    ports: rules.map(({ entry_port: port }) => port).toSorted((a, b) => a - b),
    health: { port: check.port, path: check.protocol === 'tcp' ? null : (check.path ?? '/') },
    proxyProtocol,
  };
}

/** The rules that let only the balancer reach the droplets. */
export const inboundFrom = (id: string, settings: BalancerSettings): object[] =>
  memberPorts(settings).map((port) => ({
    protocol: 'tcp',
    ports: String(port),
    sources: { load_balancer_uids: [id] },
  }));

export function admits(firewall: Firewall | undefined, id: string, settings: BalancerSettings): boolean {
  const open = (firewall?.inbound_rules ?? []).filter(({ sources }) =>
    [sources['load_balancer_uids' as keyof typeof sources]].flat().includes(id),
  );
  return memberPorts(settings).every((port) => open.some(({ ports }) => ports === String(port)));
}

/**
 * The latest sample of each droplet. The API does not document the series. They are labeled `server: node-ID`, and 0
 * means that the check fails. A droplet without such a series is `unknown`. `addedAt` has the droplets that
 * were just added, in s since 1970. They are `starting` until they have a sample from after their first checks.
 */
export function healthIn(
  ids: readonly number[],
  metrics: v.InferOutput<typeof HealthMetrics> | null,
  addedAt: ReadonlyMap<number, number> = new Map(),
) {
  const latest = new Map(metrics?.data.result.map(({ metric, values }) => [metric['server'], values.at(-1)]));
  const healthOf = (id: number): MemberHealth => {
    const sample = latest.get(`node-${id}`);
    if (metrics !== null && Number(sample?.[0] ?? 0) < (addedAt.get(id) ?? 0)) return 'starting';
    const value = Number(sample?.[1]);
    if (Number.isNaN(value)) return 'unknown';
    return value > 0 ? 'healthy' : 'unhealthy';
  };
  return new Map<string, MemberHealth>(ids.map((id) => [String(id), healthOf(id)]));
}
