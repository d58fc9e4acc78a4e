/** Converts between belt's balancer settings and a Standard Load Balancer. Pure. */
import type { LoadBalancer, LoadBalancerBackendAddress } from '@azure/arm-network';
import type { BalancerKey, BalancerSettings, MemberHealth } from '../../src/planning/load-balancers/model.ts';

/** The tag that holds the balancer's name in the cluster file. */
export const BALANCER_TAG = 'belt.lb';
export const POOL = 'members';
const FRONTEND = 'public';
const PROBE = 'health';

/** The name of the balancer and of its address. No machine's name has an underscore, so they cannot collide. */
export const balancerName = ({ name, region }: BalancerKey): string => `belt_${name}_${region}`;
export const isBalancerName = (name: string): boolean => /^belt_[a-z0-9-]+_[a-z0-9]+$/.test(name);

export function entriesOf(balancer: LoadBalancer | undefined): LoadBalancerBackendAddress[] {
  return balancer?.backendAddressPools?.find(({ name }) => name === POOL)?.loadBalancerBackendAddresses ?? [];
}

/** The properties of the balancer with resource ID `id`. `entries` are its current members. */
export function balancerBody(
  id: string,
  addressId: string,
  { ports, health }: BalancerSettings,
  entries: LoadBalancerBackendAddress[],
): LoadBalancer {
  const check = health.path === null ? { protocol: 'Tcp' } : { protocol: 'Http', requestPath: health.path };
  return {
    sku: { name: 'Standard' },
    frontendIPConfigurations: [{ name: FRONTEND, publicIPAddress: { id: addressId } }],
    backendAddressPools: [{ name: POOL, loadBalancerBackendAddresses: entries }],
    probes: [{ name: PROBE, port: health.port, intervalInSeconds: 5, probeThreshold: 2, ...check }],
    loadBalancingRules: ports.map((port) => ({
      name: `tcp-${port}`,
      protocol: 'Tcp',
      frontendPort: port,
      backendPort: port,
      frontendIPConfiguration: { id: `${id}/frontendIPConfigurations/${FRONTEND}` },
      backendAddressPool: { id: `${id}/backendAddressPools/${POOL}` },
      probe: { id: `${id}/probes/${PROBE}` },
      enableTcpReset: true,
      // Members keep their own outbound addresses, which the firewalls of other networks admit.
      disableOutboundSnat: true,
    })),
  };
}

/** Null if the balancer has failed, or lacks its probe or rules. */
export function settingsIn(balancer: LoadBalancer): BalancerSettings | null {
  const probe = balancer.probes?.find(({ name }) => name === PROBE);
  const ports = (balancer.loadBalancingRules ?? []).flatMap(({ frontendPort }) => frontendPort ?? []);
  if (probe?.port === undefined || ports.length === 0 || balancer.provisioningState === 'Failed') return null;
  return {
    ports: ports.toSorted((a, b) => a - b),
    health: { port: probe.port, path: probe.protocol === 'Http' ? (probe.requestPath ?? null) : null },
    proxyProtocol: false,
  };
}

/** `states` holds the probe results by address, and is null if Azure does not report them. */
export function healthOf(address: string, states: ReadonlyMap<string, string> | null): MemberHealth {
  if (states === null) return 'unknown';
  const state = states.get(address);
  if (state === 'Up') return 'healthy';
  return state === 'Down' ? 'unhealthy' : 'starting';
}
