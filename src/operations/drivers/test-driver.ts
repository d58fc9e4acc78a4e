/** Tests a driver with the user's own account: creates two machines, forms a swarm, and removes everything. */
import { DRIVERS, findDriver, isBilled } from '../../../drivers/registry.ts';
import type { Settings } from '../../config/settings.ts';
import { asBeltError, BeltError, cmd } from '../../errors.ts';
import { redact, secretValues } from '../../input/secrets.ts';
import type { Driver } from '../../provision/driver.ts';
import { reportOptionEffects, requireFactConsent } from '../../workspace/consent.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { onDeclared } from '../declaration/declared.ts';
import { unknownPrice } from '../orders/create-cost.ts';
import { resolveCreateRequest } from '../orders/create-request.ts';
import { abilitiesOf } from './list-drivers.ts';
import { CHECKS, type TestPlan } from './test-checks.ts';
import { TestCluster } from './test-cluster.ts';
import { whyNoDisks } from './test-disks.ts';
import { type DriverReport, TestReport, type TestSubject } from './test-report.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { quoteCommand } from '../../quote.ts';
import { detectOwnAddress } from '../../workspace/network/own-address.ts';
import { agentCache, engineSpec } from '../../workspace/swarm-session.ts';

export interface DriverTest {
  readonly driver: string;
  /** The names of the two machines. Required if the driver uses existing hosts. */
  readonly names: readonly string[];
  readonly size?: string | undefined;
  readonly region?: string | undefined;
  readonly image?: string | undefined;
  /** Also destroy both machines, and restore them from a backup. */
  readonly restore?: boolean | undefined;
  /** Leave the machines after a failure. */
  readonly keep?: boolean | undefined;
}

const NAMES = ['test1', 'test2'];
const SIZE = '1gb';
/** How long creating may continue after Ctrl-C, so that belt learns the IDs of the machines that it must remove, ms. */
const CREATE_GRACE_MS = 60_000;

/** The user's configuration for `driver`, after any consent that it requires. */
async function configured(ws: Workspace, driver: string): Promise<{ user: Workspace; settings: Settings }> {
  const user = onDeclared(ws.with({ driver }), true);
  await user.driver(driver);
  return { user, settings: await user.settings() };
}

/** Removes the clusters of tests that were killed or failed to clean up. `running` names those that are still in use. */
export async function removeTestClusters(
  ws: Workspace,
  driver: string,
): Promise<{ readonly removed: string[]; readonly running: string[]; readonly failures: BeltError[] }> {
  const { user, settings } = await configured(ws, driver);
  const removed: string[] = [];
  const running: string[] = [];
  const failures: BeltError[] = [];
  for (const cluster of TestCluster.earlier(user, settings)) {
    using lock = cluster.lock();
    if (lock === null) {
      running.push(cluster.name);
      continue;
    }

    const secrets = await secretsOf(user, settings);
    await cluster.remove().then(
      () => removed.push(cluster.name),
      (error: unknown) => failures.push(cluster.leftOver(redact(asBeltError(error).message, secrets))),
    );
  }
  return { removed, running, failures };
}

async function secretsOf(user: Workspace, settings: Settings): Promise<string[]> {
  const { env } = user.ports;
  const plugin = await findDriver(settings.driver, env)?.describe?.();
  const options = await user.driverOptions(settings.driver, settings);
  return [...secretValues(env, plugin?.credentials), ...secretValues(options)];
}

function namesFor({ name, abilities }: Driver, names: readonly string[]): readonly string[] {
  if (names.length === NAMES.length) return names;
  if (names.length === 0 && abilities.destroys) return NAMES;
  const what = abilities.destroys ? 'machine names' : `unused hosts of ${name}.hosts`;
  throw new BeltError('usage', `The test requires exactly two ${what}`, { hint: cmd`belt driver test --help` });
}

async function defaultSize(ws: Workspace, driver: Driver): Promise<string> {
  // A cloud's list depends on the region, and its failure is explained better by the validation.
  if (DRIVERS[driver.name]?.firewalls !== undefined) return SIZE;

  const types = await driver.types(ws.signal);
  const [first] = types;
  if (first === undefined)
    throw new BeltError('usage', `The ${driver.name} driver does not list its sizes. Specify one with --size.`, {
      hint: cmd`belt driver test --help`,
    });
  // Existing hosts may not report their memory.
  return types.some(({ memoryMb }) => memoryMb > 0) ? SIZE : first.name;
}

function questionFor({ driver, names, size, regions }: TestPlan, price: number | null): string {
  if (!driver.abilities.destroys)
    return `Install Docker Engine on ${names.join(' and ')}, form a swarm, and remove the swarm again? Docker Engine stays installed.`;
  const isFree = price === 0 || (price === null && unknownPrice(driver.name) === '');
  const cost = isFree ? 'no charge' : price === null ? 'an unknown price' : `${price.toFixed(4)} per hour in total`;
  return `Create 2 machines of size ${size.type} on ${driver.name} (${regions.join(', ')}) at ${cost}, test them, and destroy them?`;
}

/** Fires `ms` after `signal`. */
function delayed(signal: AbortSignal, ms: number): AbortSignal {
  const late = new AbortController();
  signal.addEventListener('abort', () => setTimeout(() => late.abort(signal.reason), ms).unref(), { once: true });
  return late.signal;
}

async function runChecks(user: Workspace, cluster: TestCluster, plan: TestPlan, report: TestReport): Promise<void> {
  const { signal } = user;
  const abilities = await abilitiesOf(user, plan.driver.name);
  const applies: Readonly<Record<string, boolean>> = {
    tasks: plan.hasEngines,
    mesh: plan.hasEngines && plan.regions.length > 1,
    restore: plan.restores,
    disks: abilities.includes('disks'),
  };
  const whySkip = async (name: string): Promise<string | null> => {
    if (signal.aborted) return 'interrupted';
    if (report.firstFailure !== undefined) return 'an earlier check failed';
    if (name === 'power' && !abilities.includes('power')) return 'not supported by the driver';
    if (name === 'mesh' && agentCache(cluster.workspace(signal).cluster().files).network !== 'mesh')
      return 'the regions share a private network';
    return name === 'disks' ? whyNoDisks(cluster.workspace(signal), plan.driver.name) : null;
  };

  for (const [name, check] of Object.entries(CHECKS).filter(([one]) => applies[one] !== false)) {
    const reason = await whySkip(name);
    if (reason !== null) {
      report.skip(name, reason);
      continue;
    }

    const ws = cluster.workspace(name === 'create' ? delayed(signal, CREATE_GRACE_MS) : signal);
    const { result } = await report.run(name, () => check(ws, plan));
    if (!signal.aborted && (result === 'failed' || name === 'swarm')) await report.inspect(cluster.workspace(signal));
  }
}

/** Checks the account and the request. Creates nothing. */
async function planTest(user: Workspace, cluster: TestCluster, request: DriverTest): Promise<TestPlan> {
  const driver = await user.driver();
  const options = await user.driverOptions(driver.name, await user.settings());
  if (options['firewall'] === true && options['allow_from'] === undefined) {
    const { address, by } = await detectOwnAddress(user);
    user.tell('own_address', `The test machines admit ${address}, ${by}`);
    cluster.admit(address);
  }

  const { region, image, names: ranges, restore: restores = false } = request;
  const size = request.size ?? (await defaultSize(user, driver));
  const words = { size, ranges, region, image, timeout: '10m', spot: false };
  const resolved = await resolveCreateRequest(cluster.workspace(user.signal), words);
  const regions = [...new Set(resolved.ask.machines.map((machine) => machine.region))];
  const hasEngines = driver.name !== 'local' && (await engineSpec(user)).kind === 'docker';
  return { ...resolved, regions, hasEngines, restores };
}

/** A cloud that refuses the first requests leaves a report too. */
async function planOrReport(
  user: Workspace,
  cluster: TestCluster,
  request: DriverTest,
  report: TestReport,
): Promise<TestPlan> {
  try {
    return await report.watch('account', () => planTest(user, cluster, request));
  } catch (error) {
    if (!report.hasFailedRequests || user.signal.aborted) throw error;

    await report.run('account', () => Promise.reject(error));
    const { driver, size = SIZE, region, image = null } = request;
    const subject = { driver, size, regions: region?.split(',') ?? [], image, pricePerHour: null };
    const { file } = report.write(cluster.name, subject);
    if (file !== null) user.tell('driver_test', `Wrote the report to ${file}`);
    throw error;
  }
}

function subjectOf({ driver, size, regions, ask, options, names }: TestPlan): TestSubject {
  return {
    driver: driver.name,
    size: size.type,
    regions,
    image: ask.image ?? (typeof options['image'] === 'string' ? options['image'] : null),
    pricePerHour: size.pricePerHour === null ? null : size.pricePerHour * names.length,
  };
}

async function confirm(user: Workspace, plan: TestPlan): Promise<void> {
  const sentences = [questionFor(plan, subjectOf(plan).pricePerHour)];
  if ((await abilitiesOf(user, plan.driver.name)).includes('disks'))
    sentences.push('The test also uses one small disk.');
  if (plan.restores) sentences.push('The restore creates 2 more machines at the same price.');
  await user.ask({ code: 'create', message: sentences.join(' '), default: false });
}

/** Reports the machines that stay. Returns false if there are none. */
function keepMachines(user: Workspace, cluster: TestCluster, { name, abilities }: Driver): boolean {
  const { files, state } = cluster.workspace(user.signal).cluster();
  const logins = Object.values(state.machines).map((machine) => {
    const login = `${machine.sshUser}@${operatorAddress(machine) ?? machine.name}`;
    return `  ${machine.name}: ${quoteCommand(['ssh', '-i', files.sshKey, '-p', String(machine.sshPort), login])}`;
  });
  if (logins.length === 0) return false;

  const fate = abilities.destroys && isBilled(name) ? 'are billed' : 'stay';
  user.tell(
    'machines_billed',
    `The test machines ${fate} until you run belt driver test ${name} --cleanup, or the next test.\n${logins.join('\n')}`,
  );
  return true;
}

/** Removes or keeps the machines, and returns the error to exit with. */
async function finish(
  user: Workspace,
  cluster: TestCluster,
  report: TestReport,
  { driver, keep }: DriverTest,
): Promise<BeltError | null> {
  const failed = report.firstFailure;
  const isKept = keep && failed && !user.signal.aborted && keepMachines(user, cluster, await user.driver());
  if (isKept) report.skip('destroy', 'the machines were kept (--keep)');
  else {
    const cleanup = await report.run('destroy', () => cluster.remove().then(() => 'nothing is left'));
    if (cleanup.result === 'failed') return cluster.leftOver(cleanup.detail);
  }

  if (user.signal.aborted) return new BeltError('interrupted', 'Interrupted. The test machines were removed.');
  if (failed === undefined) return null;
  return new BeltError('failed', `Driver ${driver} failed check ${failed.check}: ${failed.detail}`, {
    hint: isKept
      ? { commands: [cmd`belt driver test ${driver} --cleanup`], verbatim: true }
      : { rerun: true, text: 'The test machines were removed. Pass --keep to inspect them.' },
  });
}

/**
 * Throws before anything is created if the configuration is invalid or the user declines. Later failures are in the
 * report, and `failure` is the error to exit with.
 */
export async function testDriver(
  ws: Workspace,
  request: DriverTest,
): Promise<{ readonly report: DriverReport & { readonly file: string | null }; readonly failure: BeltError | null }> {
  const { user, settings } = await configured(ws, request.driver);
  const driver = await user.driver();
  const names = namesFor(driver, request.names);
  if (request.restore && !driver.abilities.destroys)
    throw new BeltError('usage', `--restore requires a driver that creates machines, which ${driver.name} does not`);
  if (!driver.abilities.destroys) requireCluster(user);

  const earlier = await removeTestClusters(ws, driver.name);
  for (const name of earlier.removed) ws.tell('driver_test', `Removed cluster ${name} of an earlier test`);
  for (const { message } of earlier.failures) ws.tell('left_behind', message);
  await requireFactConsent(user);
  await reportOptionEffects(user, driver.name);

  const report = new TestReport(ws, await secretsOf(user, settings));
  const cluster = new TestCluster(user, settings);
  const plan = await planOrReport(user, cluster, { ...request, names }, report);
  await confirm(user, plan);

  using _lock = cluster.lock();
  const announce = (): void => ws.tell('driver_test', 'Interrupted. Removing the test machines, please wait.');
  ws.signal.addEventListener('abort', announce, { once: true });
  let failure: BeltError | null;
  try {
    await cluster.create(!driver.abilities.destroys);
    await runChecks(user, cluster, plan, report);
    // The evidence must survive a cleanup that is killed.
    if (report.firstFailure !== undefined) report.write(cluster.name, subjectOf(plan));
  } finally {
    failure = await finish(user, cluster, report, request);
    ws.signal.removeEventListener('abort', announce);
  }
  return { report: report.write(cluster.name, subjectOf(plan)), failure };
}
