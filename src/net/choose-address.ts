/** Selects a machine's address by `private`, `public`, an interface name, or a network that contains the address. */
import { contains, parseCidr } from './cidr.ts';

/** An address of an interface. */
export interface InterfaceAddress {
  readonly name: string;
  readonly address: string;
}

/** Returns the matching address, or null if the machine has none. */
export function chooseAddress(
  selector: string,
  known: { readonly privateIpv4: string | null; readonly publicIpv4: string | null },
  interfaces: readonly InterfaceAddress[],
): string | null {
  if (selector === 'private') return known.privateIpv4;
  if (selector === 'public') return known.publicIpv4;
  const block = parseCidr(selector);
  const matches = ({ name, address }: InterfaceAddress): boolean => {
    const parsed = parseCidr(address);
    return block === null ? name === selector : parsed !== null && contains(block, parsed);
  };
  return interfaces.find(matches)?.address ?? null;
}
