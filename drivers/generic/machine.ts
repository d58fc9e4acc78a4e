/** A claimed host as a machine. */
import type { Machine, MachineStatus } from '../../src/machines/machine.ts';
import { isPrivate } from '../../src/net/cidr.ts';
import type { Claim } from './claims.ts';
import type { HostAddress } from './resolve-hosts.ts';

/** The type of hosts whose memory is not known. */
export const ANY_TYPE = 'any';
export const typeName = (memoryMb: number): string => `${memoryMb}mb`;

/**
 * A host reached at a private address is behind a router, so machines outside its network cannot connect to it. `internalAddress`
 * is the address that other hosts use, if different.
 */
export function addressesOf(
  dialed: string | null,
  internalAddress: string | null,
): Pick<Machine, 'publicIpv4' | 'privateIpv4'> {
  const isBehindNat = dialed !== null && isPrivate(dialed) && (internalAddress ?? dialed) === dialed;
  return isBehindNat ? { publicIpv4: null, privateIpv4: dialed } : { publicIpv4: dialed, privateIpv4: internalAddress };
}

/** `id` is the host's endpoint at adoption. It remains the host's identifier in the cluster. */
export function machineOf(
  claim: Claim,
  status: MachineStatus,
  id: string,
  { publicIpv4, hostName }: HostAddress,
  hostKey: string | undefined,
): Machine {
  return {
    name: claim.name,
    driver: 'generic',
    id,
    status,
    ...addressesOf(publicIpv4, claim.privateAddress),
    ...(hostName === undefined ? {} : { hostName }),
    network: `generic:${claim.network}`,
    // A host may be behind its own router.
    publicOnInterface: null,
    sshPort: claim.port,
    sshUser: claim.user,
    memoryMb: claim.memoryMb,
    region: claim.region,
    datacenter: `generic:${claim.region}`,
    image: null,
    size: claim.memoryMb === null ? ANY_TYPE : typeName(claim.memoryMb),
    createdAt: claim.claimedAt,
    tags: {
      ...claim.tags,
      'belt.cluster': claim.cluster,
      'belt.cluster-id': claim.clusterId,
      'belt.order': claim.order,
    },
    ...(hostKey === undefined ? {} : { hostKey }),
  };
}
