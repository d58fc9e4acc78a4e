/** The cluster file that `belt init` writes, with the chosen values and further options as comments. Pure. */

export interface InitialFileOptions {
  readonly cluster: string;
  readonly driver: string;
  readonly topology: string;
  readonly regions: readonly string[];
  readonly size: string;
  readonly workers: number;
  readonly workerSize: string;
  /** The operator's source address. Null if it is unknown, or if the driver creates no firewall rules. */
  readonly allowFrom: string | null;
}

/** The default regions for each driver. */
export const DEFAULT_REGIONS: Readonly<Record<string, string>> = {
  digitalocean: 'nyc3,sfo3,tor1',
  ec2: 'us-east-1a,us-east-1b,us-east-1c',
  azure: 'swedencentral/1,swedencentral/2,swedencentral/3',
  openstack: 'RegionOne',
  hetzner: 'fsn1,nbg1,hel1',
};

export function renderInitialFile(options: InitialFileOptions): string {
  const { cluster, driver, topology, regions, size, workers, workerSize, allowFrom } = options;
  const regionList = `[${regions.join(', ')}]`;
  const from =
    allowFrom === null
      ? ''
      : `# Addresses that may reach the machines. This is your current address; you can add other addresses and networks.\nallow_from: [${allowFrom}]\n`;
  return `# Run 'belt plan' to preview the changes in this file, and 'belt apply' to apply them.
cluster: ${cluster}

# Any key of .belt.yml is allowed here, except secrets. Set those in the environment.
driver: ${driver}
${from}
groups:
  managers:
    role: manager
    # Managers/datacenters. Run 'belt topology ${topology}' to see which failures this tolerates.
    topology: ${topology}
    regions: ${regionList}
    size: ${size}
    # Machines with these names belong to the group.
    names: mg[0:9]
  workers:
    count: ${workers}
    regions: ${regionList}
    size: ${workerSize}
    names: node[1:99]
    #labels: { tier: web }
    #spot: true
    # How machines are replaced when the size, image or regions change.
    #update: { canary: 1, parallel: 10%, surge: 10%, healthy_for: 30s }
    # 'belt keep' replaces unhealthy machines: after how long, how often, and unless this share is unhealthy at once.
    #heal: { after: 5m, budget: 3/1h, breaker: 40% }

# The maximum number of machines in all groups, and their maximum price per hour.
#limits: { machines: ${workers + 10}, price: 1.50 }
`;
}
