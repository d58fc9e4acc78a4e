/** Reads the routes, and where their names should point. */
import { hash } from 'node:crypto';
import { filtered, ApiService } from '../../planning/docker/objects.ts';
import { DOMAIN_LABEL } from '../../planning/domains/label.ts';
import type { EngineApi } from '../stacks/read-stack.ts';
import type { ProxyState } from './records.ts';
import type { RouteTable } from '../../planning/domains/routes.ts';
import type { StoredProxy } from './records.ts';
import type { Swarm } from '../client/swarm.ts';
import { domainsRecord } from './records.ts';
import { proxyAddresses } from '../../planning/domains/dns-records.ts';
import { readList } from '../stacks/read-stack.ts';
import { routeTable } from '../../planning/domains/routes.ts';

export type RouteClient = Pick<Swarm, 'cluster' | 'engine'>;

export const jsonDigest = (value: unknown): string => hash('sha256', JSON.stringify(value)).slice(0, 16);

export const readRoutedServices = (swarm: EngineApi): Promise<ApiService[]> =>
  readList(swarm, filtered('/services?status=true', { label: [DOMAIN_LABEL] }), ApiService);

export async function readRouteTable(swarm: RouteClient): Promise<RouteTable> {
  const [services, { domains }] = await Promise.all([readRoutedServices(swarm), domainsRecord.value(swarm)]);
  return routeTable(services, domains);
}

/** The addresses that forward to the proxies. Empty if clients connect directly. */
export const frontsOf = ({ settings }: StoredProxy, { balancers }: ProxyState): readonly string[] =>
  settings?.addresses ?? balancers;

export function targetsOf(proxy: StoredProxy, state: ProxyState): readonly string[] {
  const fronts = frontsOf(proxy, state);
  return fronts.length > 0 ? fronts : proxyAddresses(state.nodes);
}
