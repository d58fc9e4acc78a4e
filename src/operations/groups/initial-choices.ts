/** Builds the first cluster file from flags and prompts. */
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { readClusterFile } from '../../config/cluster-file.ts';
import { FILL_IN } from '../../config/fill-in.ts';
import { type InitialFileOptions, renderInitialFile } from '../../config/initial-cluster-file.ts';
import { traitsOf } from '../../machines/driver-traits.ts';
import { memoryOfSize } from '../../provision/sizes.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import { type Settings, topInForce } from '../../config/settings.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { detectOwnAddress } from '../../workspace/network/own-address.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { driverIn, HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { CLOUD_DRIVERS, findDriver } from '../../../drivers/registry.ts';

export interface InitOptions {
  readonly name?: string | undefined;
  readonly topology?: string | undefined;
  readonly region?: string | undefined;
  readonly size?: string | undefined;
  readonly workers?: string | undefined;
  readonly 'worker-size'?: string | undefined;
}

const DEFAULT_REGION_COUNT = 3;

/** Without a terminal, it returns `fallback`. */
type Prompt = (question: string, fallback: string) => Promise<string>;

interface Question {
  /** The value of the flag, which makes the question unnecessary. */
  readonly given: string | undefined;
  readonly text: string;
  readonly fallback: string;
  /** Throws if the answer is invalid. */
  readonly check: (answer: string) => unknown;
}

/** Repeats a question until the answer is valid. Throws for an invalid flag or default, which nobody can correct. */
async function answerTo(prompt: Prompt, { given, text, fallback, check }: Question): Promise<string> {
  let problem = '';
  for (;;) {
    const answer = given ?? (await prompt(`${problem}${text}`, fallback));
    try {
      await check(answer);
      return answer;
    } catch (error) {
      if (given !== undefined || answer === fallback || !isBeltError(error)) throw error;
      problem = `${error.message}\n`;
    }
  }
}

/** Returns the file's text. Throws `usage` for conflicting values, and `config` for an unusable driver. */
export async function initialClusterFile(ws: WorkspaceView, given: InitOptions, prompt: Prompt): Promise<string> {
  const settings = await ws.settings();
  const driver = await answerTo(prompt, {
    given: settings.driverSource === 'default' ? undefined : settings.driver,
    text: 'Driver',
    fallback: settings.driver,
    check: (name) => ws.driver(name),
  });
  const { topology, regions } = await chooseLayout(ws, await availableRegions(ws, settings, driver), given, prompt);
  const isHosts = driver === HOSTS_DRIVER;
  const size = await answerTo(prompt, {
    given: given.size,
    text: 'Manager size',
    fallback: isHosts ? 'any' : '2gb',
    check: memoryOfSize,
  });
  const workers = await answerTo(prompt, {
    given: given.workers,
    text: 'Number of workers',
    fallback: '3',
    check: checkWorkers,
  });
  const workerSize = await answerTo(prompt, {
    given: given['worker-size'],
    text: 'Worker size',
    fallback: isHosts ? 'any' : '1gb',
    check: memoryOfSize,
  });

  const cluster = given.name ?? ws.clusterName;
  const chosen = { cluster, driver, topology, regions, size, workers: Number(workers), workerSize, allowFrom: null };
  await checkChoices(ws, chosen);

  const drivers = new Set(regions.map((one) => driverIn(one) ?? driver));
  const lacks = (name: string, key: string): boolean =>
    drivers.has(name) &&
    (settings.blocks[name]?.[key] ?? (settings.top as Readonly<Record<string, unknown>>)[key]) === undefined;
  const ownAddress = CLOUD_DRIVERS.some((name) => drivers.has(name)) ? await ownPublicAddress(ws) : null;
  const lacksAllowFrom = CLOUD_DRIVERS.some((name) => lacks(name, 'allow_from'));
  return renderInitialFile({
    ...chosen,
    allowFrom: ownAddress ?? (lacksAllowFrom ? FILL_IN : null),
    lacksImage: lacks('openstack', 'image'),
    lacksHosts: lacks('generic', 'hosts'),
  });
}

const splitRegions = (text: string): string[] => text.split(',').map((one) => one.trim());

interface AvailableRegions {
  readonly all: readonly string[];
  /** How many of them to use if no topology is specified. */
  readonly defaultCount: number;
}

/** The configured regions, or else those that belt proposes for the driver. */
async function availableRegions(ws: WorkspaceView, settings: Settings, driver: string): Promise<AvailableRegions> {
  const configured = topInForce(settings, driver, 'region') ?? settings.blocks[driver]?.['region']?.value;
  if (configured !== undefined && configured !== null) {
    const all = splitRegions(String(configured));
    return { all, defaultCount: all.length };
  }

  const hosts = (settings.blocks[HOSTS_DRIVER]?.['hosts']?.value ?? []) as readonly { readonly region?: string }[];
  if (driver === HOSTS_DRIVER && hosts.length > 0) {
    // A host without a region is in the region that is named after the driver.
    const all = [...new Set(hosts.map(({ region }) => region ?? HOSTS_DRIVER))];
    return { all, defaultCount: Math.min(all.length, DEFAULT_REGION_COUNT) };
  }

  // An existing Azure cluster keeps the default region that it was created with.
  const region = driver === 'azure' ? String((await ws.driverOptions(driver, settings))['region']) : '';
  const all = traitsOf(driver).proposedRegions(region);
  return { all, defaultCount: Math.min(all.length, DEFAULT_REGION_COUNT) };
}

/** Regions that the user specifies must fit the topology. Otherwise the topology determines the number of regions. */
async function chooseLayout(
  ws: WorkspaceView,
  available: AvailableRegions,
  given: InitOptions,
  prompt: Prompt,
): Promise<Pick<InitialFileOptions, 'topology' | 'regions'>> {
  const regionsFor = (topology: string): string[] =>
    parseTopology(topology).layout.map((_, index) => available.all[index] ?? FILL_IN);
  const proposed = (
    given.topology === undefined ? available.all.slice(0, available.defaultCount) : regionsFor(given.topology)
  ).join();

  const answer = await answerTo(prompt, {
    given: given.region,
    text: 'Manager regions',
    fallback: proposed,
    check(text) {
      checkRegions(ws, splitRegions(text));
      if (given.topology !== undefined) checkFit(given.topology, splitRegions(text));
    },
  });
  const regions = splitRegions(answer);
  const isProposed = given.region === undefined && answer === proposed;

  const topology = await answerTo(prompt, {
    given: given.topology,
    text: 'Topology (managers/regions)',
    // The smallest odd number of managers, from three, that covers all regions.
    fallback: `${Math.max(3, regions.length + 1 - (regions.length % 2))}/${regions.length}`,
    check: (text) => (isProposed ? parseTopology(text) : checkFit(text, regions)),
  });
  return { topology, regions: isProposed ? regionsFor(topology) : regions };
}

function checkRegions(ws: WorkspaceView, regions: readonly string[]): void {
  for (const name of regions.map(driverIn))
    if (name !== undefined && findDriver(name, ws.ports.env) === undefined)
      throw new BeltError('usage', `A region's prefix must be a driver, but got '${name}'`, {
        hint: cmd`belt driver ls`,
      });
}

function checkFit(topology: string, regions: readonly string[]): void {
  const count = parseTopology(topology).layout.length;
  if (count !== regions.length)
    throw new BeltError(
      'usage',
      `Topology ${topology} requires ${count} ${count === 1 ? 'region' : 'regions'}, but the regions are ${regions.join(', ')}`,
      { hint: { commands: [cmd`belt init --help`], text: 'Change --region, or omit it to use the default regions.' } },
    );
}

function checkWorkers(workers: string): void {
  if (!/^\d{1,4}$/.test(workers))
    throw new BeltError('usage', `Invalid number of workers '${workers}'`, { hint: cmd`belt init --help` });
}

/** Throws `usage` rather than `config`, because the file that the message names is never written. */
async function checkChoices(ws: WorkspaceView, chosen: InitialFileOptions): Promise<void> {
  const regions = chosen.regions.map((region, index) => (region === FILL_IN ? `region${index}` : region));
  const content = renderInitialFile({ ...chosen, regions });
  try {
    readClusterFile({ name: CLUSTER_FILE, content }, await ws.blocks());
  } catch (cause) {
    throw new BeltError('usage', (cause as Error).message, { cause, hint: cmd`belt init --help` });
  }
}

/** This computer's public address, or null if it is unknown. */
async function ownPublicAddress(ws: WorkspaceView): Promise<string | null> {
  try {
    return (await detectOwnAddress(ws)).address;
  } catch {
    ws.signal.throwIfAborted();
    return null;
  }
}
