/** Builds the first cluster file from flags and prompts. */
import { BeltError, cmd } from '../../errors.ts';
import { readClusterFile } from '../../config/cluster-file.ts';
import { DEFAULT_REGIONS, renderInitialFile } from '../../config/initial-cluster-file.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import { topInForce } from '../../config/settings.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { detectOwnAddress } from '../../workspace/network/own-address.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { driverIn } from '../../planning/groups/providers.ts';
import { findDriver } from '../../../drivers/registry.ts';

export interface InitOptions {
  readonly name?: string | undefined;
  readonly topology?: string | undefined;
  readonly region?: string | undefined;
  readonly size?: string | undefined;
  readonly workers?: string | undefined;
  readonly 'worker-size'?: string | undefined;
}

/** Drivers whose firewalls must allow this computer. */
const FIREWALL_DRIVERS = ['digitalocean', 'ec2', 'azure', 'openstack', 'hetzner'];

/**
 * Returns the file's text. Without a terminal, `prompt` returns `fallback`. Throws `usage` for conflicting values, and
 * `config` for an unusable driver.
 */
export async function initialClusterFile(
  ws: WorkspaceView,
  given: InitOptions,
  prompt: (question: string, fallback: string) => Promise<string>,
): Promise<string> {
  const settings = await ws.settings();
  const { driver: configured, driverSource } = settings;
  const driver = driverSource === 'default' ? await prompt('Driver', configured) : configured;
  await ws.driver(driver);
  const blockRegion = settings.blocks[driver]?.['region']?.value;
  // An existing Azure cluster keeps the default region that it was created with.
  const region = String((await ws.driverOptions(driver, settings))['region']);
  const first = DEFAULT_REGIONS[driver]?.replace(/\w+(?=\/)/g, region);
  const defaultRegions = String(topInForce(settings, driver, 'region') ?? blockRegion ?? first ?? 'a,b,c');
  const regions = (given.region ?? (await prompt('Manager regions', defaultRegions)))
    .split(',')
    .map((one) => one.trim());
  const drivers = new Set(regions.map((one) => driverIn(one) ?? driver));
  for (const name of drivers)
    if (name !== driver && findDriver(name, ws.ports.env) === undefined)
      throw new BeltError('usage', `A region's prefix must be a driver, but got '${name}'`, {
        hint: cmd`belt driver ls`,
      });
  const suggested = `3/${Math.min(5, regions.length)}`;
  const topology = given.topology ?? (await prompt('Topology (managers/regions)', suggested));
  const regionCount = parseTopology(topology).layout.length;
  if (regionCount !== regions.length)
    throw new BeltError(
      'usage',
      `Topology ${topology} requires ${regionCount} ${regionCount === 1 ? 'region' : 'regions'}, but the regions are ${regions.join(', ')}`,
      { hint: { commands: [cmd`belt init --help`], text: 'Choose the regions with --region.' } },
    );
  const size = given.size ?? (await prompt('Manager size', '2gb'));
  const workers = given.workers ?? (await prompt('Number of workers', '3'));
  if (!/^\d{1,4}$/.test(workers))
    throw new BeltError('usage', `Invalid number of workers '${workers}'`, { hint: cmd`belt init --help` });
  const workerSize = given['worker-size'] ?? (await prompt('Worker size', '1gb'));
  const allowFrom = FIREWALL_DRIVERS.some((name) => drivers.has(name)) ? await ownPublicAddress(ws) : null;
  const cluster = given.name ?? ws.clusterName;
  const declared = { cluster, driver, topology, regions, size, workers: Number(workers), workerSize, allowFrom };
  const content = renderInitialFile(declared);
  try {
    readClusterFile({ name: CLUSTER_FILE, content }, await ws.blocks());
  } catch (cause) {
    // Report a usage error, because the file that the message names was never written.
    throw new BeltError('usage', (cause as Error).message, { cause, hint: cmd`belt init --help` });
  }
  return content;
}

/** This computer's public address. If it is unknown, `belt plan` reports it as missing later. */
async function ownPublicAddress(ws: WorkspaceView): Promise<string | null> {
  try {
    return (await detectOwnAddress(ws)).address;
  } catch {
    return null;
  }
}
