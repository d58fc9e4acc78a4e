/** Determines the address at which one machine reaches another, or why it cannot. */
import { isIpv4 } from '../../net/addresses.ts';
import { areConnected, type Peerings, type Place } from './place.ts';

/** How an address is reached: inside a private network, over the internet, or by DNS name. */
export type Via = 'private' | 'public' | 'name';

export type Reach =
  | { readonly via: Via; readonly address: string }
  | { readonly via: null; readonly why: 'no_address' | 'no_path' | 'both_behind_nat' };

/**
 * Returns the route from one member to another: the private address if their networks are connected, else the public
 * address. Within one network, traffic to a public address would leave through the gateway and be dropped.
 */
export function reach(from: Place, to: Place, peerings: Peerings): Reach {
  if (areConnected(from.network, to.network, peerings)) {
    if (to.privateIpv4 !== null) return { via: 'private', address: to.privateIpv4 };
    if (to.publicIpv4 !== null) return { via: 'private', address: to.publicIpv4 };
    if (to.hostName !== null) return { via: 'name', address: to.hostName };
    return { via: null, why: 'no_address' };
  }
  if (to.publicIpv4 !== null) return { via: 'public', address: to.publicIpv4 };
  if (to.hostName !== null) return { via: 'name', address: to.hostName };
  if (to.privateIpv4 === null) return { via: null, why: 'no_address' };
  return { via: null, why: isBehindNat(from) ? 'both_behind_nat' : 'no_path' };
}

/** Whether the machine accepts no connections from outside its networks. */
export function isBehindNat(place: Place): boolean {
  return place.publicIpv4 === null && place.hostName === null;
}

/** Returns the address that operators connect to, or null until the cloud assigns one. */
export function operatorAddress(
  place: Pick<Place, 'publicIpv4' | 'privateIpv4'> & { readonly hostName?: string | null | undefined },
): string | null {
  return place.publicIpv4 ?? place.hostName ?? place.privateIpv4;
}

/** Returns the machine's address in its own network, which Docker uses if there is no mesh. */
export function ownAddress(
  place: Pick<Place, 'publicIpv4' | 'privateIpv4'> & { readonly hostName?: string | null | undefined },
): string | null {
  return place.privateIpv4 ?? place.publicIpv4 ?? place.hostName ?? null;
}

/**
 * The address of a host that is reached through NAT at `dialed`, which none of its interfaces has. Undefined for any
 * other host, whose further networks may not lead to the servers that join later.
 */
export function addressBehindNat(
  dialed: string,
  { addresses, outbound }: { readonly addresses: readonly string[]; readonly outbound: string },
): string | undefined {
  const isTranslated = isIpv4(dialed) && !dialed.startsWith('127.') && !addresses.includes(dialed);
  return isTranslated && addresses.includes(outbound) ? outbound : undefined;
}
