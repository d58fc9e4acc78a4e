/**
 * Which drivers there are; the only file that names them all. Options and code are imported when asked for, so that no
 * cloud's SDK is loaded for another.
 */
import type { ClusterState } from '../src/state/state.ts';
import type { DeclaredKeys } from '../src/config/classes.ts';
import type { DriverBlock } from '../src/config/top-level-keys.ts';
import type { Activation, QuotaReader } from '../src/provision/quota.ts';
import type { Driver, OptionContext, HostAccess } from '../src/provision/driver.ts';
import type { Machine, OrderedMachine } from '../src/machines/machine.ts';
import type { Firewalls } from '../src/provision/firewall.ts';
import type { Parts } from '../src/provision/parts.ts';
import type { Estimate } from '../src/concurrency/rate-limit.ts';
import type { RegionList } from '../src/provision/searched-regions.ts';
import type { SpotPrices } from '../src/provision/sizes.ts';
import type { Snapshots } from '../src/provision/snapshots.ts';
import type { LoadBalancers } from '../src/provision/load-balancers.ts';
import type { Disks } from '../src/provision/disks.ts';
import type { Description } from './plugin/protocol.ts';
import { findPlugin, pluginNames } from '../src/provision/plugins.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** A driver and what stands beside it. */
interface Registered {
  readonly block: () => Promise<DriverBlock>;
  /** Fills in what the options leave to files of the cloud's own clients. */
  readonly complete?: (options: never, context: OptionContext) => Promise<Record<string, unknown>>;
  /** Whether a machine's image was chosen for it. For a driver whose options do not name what it reports by default. */
  readonly hasOwnImage?: (machine: Pick<Machine, 'image' | 'tags'>) => boolean;
  /** What a machine of this type can cost beyond its hourly price, or null. */
  readonly extraCharge?: (type: string, options: Readonly<Record<string, unknown>>) => string | null;
  /** Defaults that a cluster keeps because its machines were created with them. They replace the schema's. */
  readonly keptDefaults?: (state: ClusterState) => Promise<Record<string, unknown>>;
  /** `options` were checked by the block's schema. */
  readonly create: (options: never, access: HostAccess) => Promise<Driver>;
  /** The variables with which the driver works on a manager. Throws `refused` if it cannot work there. */
  readonly onManager?: (options: never, env: Environment) => Promise<Record<string, string>>;
  /** Its list never lags: what was made is on it, and what is not on it will not come. */
  readonly listsAtOnce?: true;
  /** How the variables begin that the cloud's own client reads, and belt with it. */
  readonly variables?: string;
  /** What a create costs at the cloud's limits; left out where there are none. */
  readonly estimate?: (options: never, machines: readonly OrderedMachine[]) => Promise<Estimate>;
  /** How long a controller must pause to pay for the requests since the last call; left out where lists are cheap. */
  readonly restMs?: () => Promise<number>;
  /** The private network that a new machine is expected to join, where networks span regions. */
  readonly networkOfRegion?: (region: string) => string;
  /** What the account may have there; left out where the cloud has no limit, or its API does not tell. */
  readonly allowances?: (options: never) => Promise<QuotaReader>;
  /** Left out where a new account reports its quotas without any preparation. */
  readonly activation?: (options: never) => Promise<Activation>;
  /** What a cluster has there besides machines; left out where that is nothing. */
  readonly parts?: (options: never) => Promise<Parts>;
  /** What turns planned rules into the cloud's; left out where there is no firewall of belt's. */
  readonly firewalls?: (options: never) => Promise<Firewalls>;
  /** The cloud's load balancers; left out where belt manages none. */
  readonly loadBalancers?: (options: never) => Promise<LoadBalancers>;
  /** The cloud's block storage. Null or left out where there is none. */
  readonly disks?: (options: never) => Promise<Disks | null>;
  /** Snapshots of machines; left out where belt takes none. */
  readonly snapshots?: (options: never) => Promise<Snapshots>;
  /** Whether `types()` includes a type of this name whenever the configured region offers it. */
  readonly listsType?: (name: string) => boolean;
  /** The most user data that the cloud accepts, in bytes before any encoding. */
  readonly userDataMax?: number;
  /** Lists the keys that a driver without cloud-init does not apply. Rejects with `config` if another one is invalid. */
  readonly ignoredUserData?: (userData: string) => Promise<string[]>;
  /** The currency of the cloud's list prices. */
  readonly currency?: string;
  /** It has interruptible machines. */
  readonly hasSpot?: true;
  /** What `--spot` costs now; left out where the cloud's API does not tell. */
  readonly spotPrices?: (options: never) => Promise<SpotPrices>;
  /** The regions there are, where the types on offer do not name them. */
  readonly regions?: (options: never) => Promise<RegionList>;
  /** The region of a zone that stands where a region is meant; null for anything else. */
  readonly regionOfZone?: (text: string) => string | null;
  /** Runs a plugin for its abilities and the names of its credential variables. Left out for built-in drivers. */
  readonly describe?: () => Promise<Description>;
}

/**
 * A block whose schema is one `v.strictObject`; the cast is because valibot's object types are invariant in their
 * entries.
 */
/** Rejects a schema with a key that `src/config/classes.ts` does not declare. The compiler's error names the key. */
type DeclaredSchema<Name, Entries> = {
  readonly entries: Entries &
    Record<Exclude<keyof Entries, DeclaredKeys[Name extends keyof DeclaredKeys ? Name : 'plugin']>, never>;
};

function block<const Name extends string, Entries>(
  name: Name,
  schema: DeclaredSchema<Name, Entries>,
  environment: DriverBlock['environment'] = {},
): DriverBlock {
  return { name, schema: schema as unknown as DriverBlock['schema'], environment };
}

/** The network zones of Hetzner's locations, for previews. A create reads them from the API. */
const HETZNER_ZONES: Readonly<Record<string, string>> = {
  fsn: 'eu-central',
  nbg: 'eu-central',
  hel: 'eu-central',
  ash: 'us-east',
  hil: 'us-west',
  sin: 'ap-southeast',
};

interface SnapshotTerms {
  /** An estimate of the monthly price of one GB, in the driver's currency. */
  readonly pricePerGb?: number;
  /** A snapshot can be used in every region. */
  readonly isGlobal?: true;
  readonly lacksArm?: true;
}

/** What a plan must know about snapshots before any exists. */
export const SNAPSHOT_TERMS: Readonly<Record<string, SnapshotTerms>> = {
  docker: { isGlobal: true },
  digitalocean: { pricePerGb: 0.06 },
  ec2: { pricePerGb: 0.05 },
  azure: { pricePerGb: 0.05, lacksArm: true },
  hetzner: { pricePerGb: 0.015, isGlobal: true },
};

/** The built-in drivers. {@link findDriver} also finds plugins. */
export const DRIVERS: Readonly<Record<string, Registered>> = {
  local: {
    block: async () => block('local', (await import('./local/options.ts')).LocalOptions),
    create: async (options) => (await import('./local/driver.ts')).createDriver(options),
    onManager: async (options, env) => (await import('./local/on-manager.ts')).managerVariables(options, env),
    hasOwnImage: ({ image }) => image !== 'local',
    listsAtOnce: true,
  },
  docker: {
    block: async () => block('docker', (await import('./docker/options.ts')).DockerOptions),
    complete: async (options, context) => (await import('./docker/remembered-socket.ts')).withSocket(options, context),
    create: async (options) => (await import('./docker/driver.ts')).createDriver(options),
    snapshots: async (options) =>
      (await import('./docker/snapshots.ts')).createSnapshots((await import('./docker/driver.ts')).connect(options)),
    parts: async (options) =>
      (await import('./docker/unused-network.ts')).createParts((await import('./docker/driver.ts')).connect(options)),
    onManager: async (options) => (await import('./docker/on-manager.ts')).managerVariables(options),
    loadBalancers: async (options) => (await import('./docker/load-balancers.ts')).createLoadBalancers(options),
    disks: async (options) => (await import('./docker/disks.ts')).createDisks(options),
    // The script for it is one environment variable, of which Linux accepts 128 KB.
    userDataMax: 32_768,
    ignoredUserData: async (userData) => (await import('./docker/user-data.ts')).ignoredKeys(userData),
    listsAtOnce: true,
  },
  digitalocean: {
    variables: 'DIGITALOCEAN_',
    currency: 'USD',
    userDataMax: 65_536,
    block: async () => {
      const { DigitalOceanOptions, ENVIRONMENT } = await import('./digitalocean/options.ts');
      return block('digitalocean', DigitalOceanOptions, ENVIRONMENT);
    },
    create: async (options) => (await import('./digitalocean/driver.ts')).createDriver(options),
    estimate: async (options, machines) =>
      (await import('./digitalocean/estimate.ts')).estimateCreate(options, machines),
    allowances: async (options) => (await import('./digitalocean/quota.ts')).createQuotaReader(options),
    parts: async (options) => (await import('./digitalocean/parts.ts')).createParts(options),
    firewalls: async (options) => (await import('./digitalocean/firewalls.ts')).createFirewalls(options),
    loadBalancers: async (options) => (await import('./digitalocean/load-balancers.ts')).createLoadBalancers(options),
    disks: async (options) => (await import('./digitalocean/disks.ts')).createDisks(options),
    snapshots: async (options) => (await import('./digitalocean/snapshots.ts')).createSnapshots(options),
  },
  ec2: {
    variables: 'AWS_',
    currency: 'USD',
    userDataMax: 16_384,
    hasOwnImage: ({ tags }) => tags['belt.own-image'] !== undefined,
    keptDefaults: async (state) => (await import('./ec2/kept-defaults.ts')).keptDefaults(state),
    extraCharge: (type, options) =>
      /^t[3-9]/.test(type) && options['cpu_credits'] === undefined
        ? `By default, EC2 bills ${type} for CPU credits above its baseline. To throttle it instead, set ec2.cpu_credits=standard.`
        : null,
    complete: async (options, context) => (await import('./ec2/default-region.ts')).withRegion(options, context),
    block: async () => {
      const { Ec2Options, ENVIRONMENT } = await import('./ec2/options.ts');
      return block('ec2', Ec2Options, ENVIRONMENT);
    },
    create: async (options) => (await import('./ec2/driver.ts')).createDriver(options),
    hasSpot: true,
    estimate: async (options, machines) => (await import('./ec2/estimate.ts')).estimateCreate(options, machines),
    parts: async (options) => (await import('./ec2/parts.ts')).createParts(options),
    firewalls: async (options) => (await import('./ec2/firewalls.ts')).createFirewalls(options),
    loadBalancers: async (options) => (await import('./ec2/load-balancers.ts')).createLoadBalancers(options),
    disks: async (options) => (await import('./ec2/disks.ts')).createDisks(options),
    snapshots: async (options) => (await import('./ec2/snapshots.ts')).createSnapshots(options),
    spotPrices: async (options) => (await import('./ec2/spot-prices.ts')).createSpotPrices(options),
    regions: async (options) => (await import('./ec2/regions.ts')).createRegionList(options),
    regionOfZone: (text) => /^([a-z]{2}(?:-[a-z]+)+-\d)[a-z]$/.exec(text)?.[1] ?? null,
  },
  azure: {
    hasSpot: true,
    variables: 'AZURE_',
    currency: 'USD',
    userDataMax: 65_535,
    listsType: (name) => /^Standard_[A-Z]+\d+[a-z]*(_v\d+)?$/.test(name),
    block: async () => {
      const { AzureOptions, ENVIRONMENT } = await import('./azure/options.ts');
      return block('azure', AzureOptions, ENVIRONMENT);
    },
    keptDefaults: async (state) => (await import('./azure/default-region.ts')).keptDefaults(state),
    create: async (options) => (await import('./azure/driver.ts')).createDriver(options),
    estimate: async (options, machines) => (await import('./azure/estimate.ts')).estimateCreate(options, machines),
    allowances: async (options) => (await import('./azure/quota.ts')).createQuotaReader(options),
    activation: async (options) => (await import('./azure/activate.ts')).createActivation(options),
    parts: async (options) => (await import('./azure/parts.ts')).createParts(options),
    firewalls: async (options) => (await import('./azure/firewalls.ts')).createFirewalls(options),
    loadBalancers: async (options) => (await import('./azure/load-balancers.ts')).createLoadBalancers(options),
    disks: async (options) => (await import('./azure/disks.ts')).createDisks(options),
    snapshots: async (options) => (await import('./azure/snapshots.ts')).createSnapshots(options),
    regions: async (options) => (await import('./azure/locations.ts')).createRegionList(options),
  },
  openstack: {
    variables: 'OS_',
    // 65,535 bytes of base64.
    userDataMax: 49_149,
    listsType: () => true,
    block: async () => {
      const { OpenStackOptions, ENVIRONMENT } = await import('./openstack/options.ts');
      return block('openstack', OpenStackOptions, ENVIRONMENT);
    },
    complete: async (options) => (await import('./openstack/credentials.ts')).withRegion(options),
    create: async (options) => (await import('./openstack/driver.ts')).createDriver(options),
    estimate: async (options, machines) => (await import('./openstack/estimate.ts')).estimateCreate(options, machines),
    allowances: async (options) => (await import('./openstack/quota.ts')).createQuotaReader(options),
    parts: async (options) => (await import('./openstack/cluster-resources.ts')).createParts(options),
    firewalls: async (options) => (await import('./openstack/firewalls.ts')).createFirewalls(options),
    loadBalancers: async (options) => (await import('./openstack/load-balancers.ts')).createLoadBalancers(options),
    disks: async (options) => (await import('./openstack/disks.ts')).createDisks(options),
    snapshots: async (options) => (await import('./openstack/snapshots.ts')).createSnapshots(options),
    regions: async (options) => (await import('./openstack/region-list.ts')).createRegionList(options),
  },
  hetzner: {
    variables: 'HCLOUD_',
    currency: 'EUR',
    userDataMax: 32_768,
    block: async () => {
      const { HetznerOptions, ENVIRONMENT } = await import('./hetzner/options.ts');
      return block('hetzner', HetznerOptions, ENVIRONMENT);
    },
    create: async (options) => (await import('./hetzner/driver.ts')).createDriver(options),
    estimate: async (options, machines) => (await import('./hetzner/budget.ts')).estimateCreate(options, machines),
    restMs: async () => (await import('./hetzner/budget.ts')).takeRestMs(),
    parts: async (options) => (await import('./hetzner/cluster-resources.ts')).createParts(options),
    firewalls: async (options) => (await import('./hetzner/firewalls.ts')).createFirewalls(options),
    loadBalancers: async (options) => (await import('./hetzner/load-balancers.ts')).createLoadBalancers(options),
    disks: async (options) => (await import('./hetzner/disks.ts')).createDisks(options),
    snapshots: async (options) => (await import('./hetzner/snapshots.ts')).createSnapshots(options),
    networkOfRegion: (region) => `hetzner:${HETZNER_ZONES[region.slice(0, 3)] ?? region}`,
  },
  generic: {
    block: async () => {
      const { GenericOptions, HostBlock } = await import('./generic/options.ts');
      HostBlock satisfies DeclaredSchema<'host', typeof HostBlock.entries>;
      return block('generic', GenericOptions);
    },
    complete: async (options, context) => (await import('./generic/aliases.ts')).withAliases(options, context),
    create: async (options, access) => (await import('./generic/driver.ts')).createDriver(options, access),
    listsAtOnce: true,
  },
};

/** The drivers whose machines are behind belt's firewalls, and whose controller requires a cloud's permissions. */
export const CLOUD_DRIVERS: readonly string[] = Object.keys(DRIVERS).filter(
  (name) => DRIVERS[name]?.firewalls !== undefined,
);

/** The blocks of those drivers that a variable of the environment configures: most lines need none. */
export function blocksNamedIn(env: Readonly<Record<string, string | undefined>>): Promise<DriverBlock[]> {
  const names = Object.keys(env);
  const isNamed = ([driver, { variables = '-' }]: readonly [string, Registered]): boolean =>
    names.some((name) => name.startsWith(`BELT_${driver.toUpperCase()}_`) || name.startsWith(variables));
  return Promise.all(
    Object.entries(DRIVERS)
      .filter(isNamed)
      .map(([, driver]) => driver.block()),
  );
}

/** The blocks of the built-in drivers, and with `env` also those of the plugins on its PATH. Loads no SDK. */
export async function driverBlocks(env: Environment = {}): Promise<DriverBlock[]> {
  const blocks = await Promise.all(driverNames(env).flatMap((name) => findDriver(name, env)?.block() ?? []));
  if (blocks.length === Object.keys(DRIVERS).length) return blocks;
  // The block of a plugin named `region` would hide that key.
  const { isReservedKey } = await import('../src/config/top-level-keys.ts');
  return blocks.filter(({ name }) => !isReservedKey(name));
}

/** The executable of driver `name`. Null for a built-in driver, which no plugin can replace, and for an unknown one. */
export function pluginOf(name: string, env: Environment): string | null {
  return Object.hasOwn(DRIVERS, name) ? null : findPlugin(name, env);
}

/** The built-in drivers, followed by the plugins on the PATH. */
export function driverNames(env: Environment): string[] {
  return [...new Set([...Object.keys(DRIVERS), ...pluginNames(env)])];
}

/** The built-in driver or plugin of this name. Does not run the plugin. */
export function findDriver(name: string, env: Environment): Registered | undefined {
  const file = pluginOf(name, env);
  if (file === null) return Object.hasOwn(DRIVERS, name) ? DRIVERS[name] : undefined;
  const plugin = { name, file, env };
  const describe = async () => (await import('./plugin/describe.ts')).describePlugin(plugin);
  return {
    block: async () => block(name, (await import('./plugin/options.ts')).PluginOptions),
    complete: async (options) => (await import('./plugin/describe.ts')).withRegion(plugin, options),
    create: async (options) => (await import('./plugin/driver.ts')).createDriver(plugin, options),
    disks: async (options) => (await import('./plugin/disks.ts')).createDisks(plugin, options),
    regions: async () => async () => (await describe()).regions,
    describe,
  };
}

/** Whether machines of this driver may cost money. That is assumed of every plugin. */
export function isBilled(name: string): boolean {
  return !Object.hasOwn(DRIVERS, name) || DRIVERS[name]?.estimate !== undefined;
}

/** The currency of a driver's prices. The driver's name stands for an unknown one, which is never added to another. */
export function currencyOf(name: string): string {
  return DRIVERS[name]?.currency ?? (isBilled(name) ? name : '');
}
