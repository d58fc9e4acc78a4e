/** What the core must know about a driver without loading it. A plugin has the defaults. Pure. */

export interface DriverTraits {
  /** False if the machines are existing servers, which belt can neither create, power nor destroy. */
  readonly managesMachines: boolean;
  /** belt's firewall rules admit the operator, so a changed address can make every machine unreachable. */
  readonly hasFirewalls: boolean;
  /** Where a new machine can take over a private address, or null if it cannot. Docker identifies nodes by address. */
  readonly addressScope: 'region' | 'zone' | null;
  /** The most machines in one private network. */
  readonly networkLimit: number | null;
  readonly privateMtu: number;
  /** The cloud refuses to cut the power while `stop` waits for the guest, but bills a machine until it is stopped. */
  readonly stopBlocksKill: boolean;
  /** How long the cloud waits for a hung guest even when it is asked to cut the power, ms. */
  readonly killDelayMs: number;
  /** The regions to propose, in order of preference, given the driver's `region` option. */
  readonly proposedRegions: (region: string) => readonly string[];
}

const DEFAULTS: DriverTraits = {
  managesMachines: true,
  hasFirewalls: false,
  addressScope: null,
  networkLimit: null,
  privateMtu: 1500,
  stopBlocksKill: false,
  killDelayMs: 0,
  // Simulated regions can have any name.
  proposedRegions: () => [...'abcdefghijklmnopqrstuvwxyz'],
};

const OWN_TRAITS: Readonly<Record<string, Partial<DriverTraits>>> = {
  local: { addressScope: 'region' },
  docker: { addressScope: 'region' },
  generic: { addressScope: 'region', managesMachines: false },
  digitalocean: { hasFirewalls: true, proposedRegions: () => ['nyc3', 'sfo3', 'tor1', 'ams3', 'lon1', 'fra1', 'sgp1'] },
  ec2: {
    hasFirewalls: true,
    addressScope: 'zone',
    privateMtu: 9001,
    proposedRegions: () => ['us-east-1a', 'us-east-1b', 'us-east-1c', 'us-east-1d'],
  },
  azure: {
    hasFirewalls: true,
    addressScope: 'region',
    stopBlocksKill: true,
    proposedRegions: (region) => [1, 2, 3].map((zone) => `${region}/${zone}`),
  },
  openstack: {
    hasFirewalls: true,
    addressScope: 'region',
    privateMtu: 1450,
    // Nova's default `shutdown_timeout`.
    killDelayMs: 60_000,
    proposedRegions: () => ['RegionOne'],
  },
  hetzner: {
    hasFirewalls: true,
    addressScope: 'region',
    networkLimit: 100,
    privateMtu: 1450,
    proposedRegions: () => ['fsn1', 'nbg1', 'hel1'],
  },
};

const TRAITS = new Map<unknown, DriverTraits>(
  Object.entries(OWN_TRAITS).map(([name, own]) => [name, { ...DEFAULTS, ...own }]),
);

export const traitsOf = (driver: string | null | undefined): DriverTraits => TRAITS.get(driver) ?? DEFAULTS;

export const usesOwnServers = (driver: string | null | undefined): boolean => !traitsOf(driver).managesMachines;

/** Whether belt creates the driver's machines, and may give them user data. */
export const runsUserData = (driver: string): boolean => driver !== 'local' && !usesOwnServers(driver);
