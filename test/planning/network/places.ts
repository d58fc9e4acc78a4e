/** Machine fixtures for the network path tests. */
import type { Place, PlaceRole } from '../../../src/planning/network/place.ts';

const NETWORK: Readonly<Record<string, string>> = {
  'ec2:eu-west-1': 'ec2:vpc-1',
  'ec2:us-east-1': 'ec2:vpc-2',
  'azure:westeurope': 'azure:/subscriptions/s/virtualnetworks/swarm-westeurope',
  'digitalocean:sgp1': 'digitalocean:aaaa',
  'digitalocean:nyc3': 'digitalocean:bbbb',
};

/** `n` makes the addresses unique. `overrides` overrides the defaults. */
export function placed(location: string, n: number, role: PlaceRole = 'worker', overrides: Partial<Place> = {}): Place {
  const [driver = '', region = ''] = location.split(':');
  return {
    name: `${role === 'manager' ? 'mg' : 'node'}${n}`,
    driver,
    region,
    role,
    network: NETWORK[location] ?? `${driver}:${region}`,
    privateIpv4: `10.0.0.${n}`,
    publicIpv4: `198.51.100.${n}`,
    hostName: null,
    hasEngine: true,
    ...overrides,
  };
}

/** Behind NAT: no public address. */
export const PRIVATE_ONLY: Partial<Place> = { publicIpv4: null };
