/** Maps agent addresses for connections between machines, which may not be allowed to use an operator's addresses. */
import { joinHostPort, splitHostPort } from '../../net/addresses.ts';
import type { Peerings } from '../../planning/network/place.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { routeTo } from '../../planning/network/route.ts';
import type { Machine } from '../../machines/machine.ts';

/**
 * Returns a cached mapping from operators' `host:port` addresses to those that a machine dials: private ones within its
 * network. Addresses of unknown machines, and all addresses for an unknown caller, stay unchanged.
 */
export function addressesFor(
  addresses: readonly string[],
  machines: ReadonlyMap<string, Machine>,
  peerings: Peerings,
): (name: string) => string[] {
  const byHost = new Map([...machines.values()].map((machine) => [operatorAddress(machine), machine]));
  return (name) => {
    const from = machines.get(name);
    return addresses.map((address) => {
      const parts = splitHostPort(address);
      const to = parts === null ? undefined : byHost.get(parts.host);
      if (from === undefined || parts === null || to === undefined) return address;
      const { host } = routeTo({ kind: 'agent', machine: from }, to, peerings);
      return host === null ? address : joinHostPort(host, parts.port);
    });
  };
}
