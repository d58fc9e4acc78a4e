/** The cluster file that `belt init` writes, with the chosen values and further options as comments. Pure. */
import { stringify } from 'yaml';

import { parseTopology } from '../planning/topology/parse.ts';
import { FILL_IN } from './fill-in.ts';

export interface InitialFileOptions {
  readonly cluster: string;
  readonly driver: string;
  readonly topology: string;
  readonly regions: readonly string[];
  readonly size: string;
  readonly workers: number;
  readonly workerSize: string;
  /** The operator's source address. Null if the file does not require one. */
  readonly allowFrom: string | null;
  /** Whether the file must ask for the OpenStack image, which has no default. */
  readonly lacksImage?: boolean;
  /** Whether the file must ask for the hosts of the generic driver. */
  readonly lacksHosts?: boolean;
}

export const HEADING = "# Run 'belt plan' to preview the changes in this file, and 'belt apply' to apply them.";

/** A value as one line of YAML, quoted if it would otherwise be read as something else. */
const yamlOf = (value: string | readonly string[]): string =>
  stringify(value, {
    collectionStyle: 'flow',
    flowCollectionPadding: false,
    blockQuote: false,
    doubleQuotedAsJSON: true,
    lineWidth: 0,
  }).trimEnd();

/** The range has spare names, because an update creates new machines before it removes the old ones. */
function workerNames(workers: number): string {
  const last = [99, 999].find((limit) => workers * 1.1 <= limit) ?? 10_000;
  return `node[1:${last}]`;
}

function allowFromLines(allowFrom: string | null): string {
  if (allowFrom === null) return '';
  const advice =
    allowFrom === FILL_IN
      ? `Replace ${FILL_IN} with your public address, such as 203.0.113.7.`
      : 'This is your current address; you can add other addresses and networks.';
  return `# Addresses that may reach the machines. ${advice}\nallow_from: ${yamlOf([allowFrom])}\n`;
}

const IMAGE_LINES = `openstack:
  # Replace ${FILL_IN} with a name or ID from 'openstack image list'.
  image: ${FILL_IN}
`;

const HOSTS_LINES = `generic:
  # Replace ${FILL_IN} with a host for each machine, such as { address: 203.0.113.5, region: a }.
  hosts: [${FILL_IN}]
`;

export function renderInitialFile(options: InitialFileOptions): string {
  const { cluster, driver, topology, regions, size, workers, workerSize, allowFrom } = options;
  const regionAdvice = regions.includes(FILL_IN) ? `    # Replace each ${FILL_IN} with another region or zone.\n` : '';
  const managerNames = parseTopology(topology).managers < 10 ? 'mg[0:9]' : 'mg[0:99]';
  const workerRegions = regions.filter((region) => region !== FILL_IN);

  let from = allowFromLines(allowFrom);
  if (options.lacksImage) from += IMAGE_LINES;
  if (options.lacksHosts) from += HOSTS_LINES;

  return `${HEADING}
cluster: ${yamlOf(cluster)}

# Any key of .belt.yml is allowed here, except secrets. Set those in the environment.
driver: ${yamlOf(driver)}
${from}
groups:
  managers:
    role: manager
    # Managers/datacenters. Run 'belt topology ${topology.trim()}' to see which failures this tolerates.
    topology: ${yamlOf(topology)}
${regionAdvice}    regions: ${yamlOf(regions)}
    size: ${yamlOf(size)}
    # Machines with these names belong to the group.
    names: ${managerNames}
  workers:
    count: ${workers}
    regions: ${yamlOf(workerRegions)}
    size: ${yamlOf(workerSize)}
    names: ${workerNames(workers)}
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
