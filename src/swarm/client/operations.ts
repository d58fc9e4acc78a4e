/** Bootstraps the machines of an operation on a swarm. */
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import { type BootstrapOrder, executeBootstrap } from '../../bootstrap/bootstrap-machines.ts';
import type { OtherHost } from '../../bootstrap/origin.ts';
import type { RecordedIdentity } from '../../bootstrap/recorded-identity.ts';
import { openShell } from '../../bootstrap/login.ts';
import { renderShell } from '../../files/template.ts';
import { authoritySigner } from '../../bootstrap/signer.ts';
import { splitPem } from '../../certs/identity.ts';
import { BeltError, FOREIGN_MANAGER, failureIn, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import { readRecordedIdentities } from './machine-status.ts';
import type { Swarm } from './swarm.ts';
import type { SwarmAccess } from './access.ts';
import { connectAfterFirstBoot, hasFirstBoot } from './first-boot.ts';
import { recordBootstrapped } from './record-bootstrap.ts';
import { failureLines } from '../../machines/outcome-error.ts';
import { clockGuard } from './clock-guard.ts';
import { requireCorrectClock } from './clocks.ts';

export type BootstrapChoice = Pick<BootstrapOrder, 'dryRun' | 'renew' | 'only' | 'anew' | 'restartEngine'> & {
  /** Accepts machines whose cloud-init has failed, or has not ended. */
  readonly acceptCloudInit?: boolean | undefined;
};

/** Puts agent and certificates on machines, and remembers whose keys they have. Outcomes in the machines' order. */
export async function bootstrapAll(
  access: SwarmAccess,
  machines: readonly Machine[],
  choice: BootstrapChoice,
  report: Report,
): Promise<Outcome<Bootstrapped>[]> {
  const { swarm } = access;
  const groups = choice.dryRun === true ? [machines] : apart(swarm, machines);
  if (groups.length > 1) {
    const done: Outcome<Bootstrapped>[] = [];
    for (const group of groups) done.push(...(await bootstrapAll(access, group, choice, report)));
    return machines.map(({ name }) => done.find((outcome) => outcome.name === name) as Outcome<Bootstrapped>);
  }
  const renews = (choice.renew ?? false) !== false;
  if (renews) await requireCorrectClock(swarm, access.now);
  const standings = await readRecordedIdentities(swarm, renews);
  const install = access.agents?.install ?? executeBootstrap;
  const outcomes = await install({ ...bootstrapOrder(access, standings, report, choice), machines, ...choice });
  await recordBootstrapped(access, outcomes, { dryRun: choice.dryRun });
  return outcomes;
}

/** The part of a bootstrap order that is the same for all machines. */
export function bootstrapOrder(
  access: SwarmAccess,
  standings: (machine: string) => RecordedIdentity | Promise<RecordedIdentity>,
  report: Report,
  { acceptCloudInit, dryRun }: BootstrapChoice = {},
): Omit<BootstrapOrder, 'machines'> {
  const { connections, cluster, authority, roots, signal, now, limit, engineOf, renameHosts } = access;
  return {
    standingOf: ({ name }) => standings(name),
    cluster: { ...cluster, roots: splitPem(roots) },
    signer: authoritySigner(authority, now, cluster.certificateLifetimeMs),
    checkClock: clockGuard(access),
    engineOf,
    renameHosts,
    grants: access.grants,
    signal,
    now,
    limit,
    connect: async (machine) => {
      const firstBoot = { accepts: acceptCloudInit, dryRun, report };
      const { connection, pinned } = hasFirstBoot(access, machine)
        ? { connection: await connectAfterFirstBoot(access, machine, firstBoot), pinned: undefined }
        : await connections.connectAtOnce(machine, signal);
      return { stream: (command) => connection.stream(command), close: () => connection.close(), pinned };
    },
    hasFirstBoot: (machine) => hasFirstBoot(access, machine),
    hostOf: (name) => hostOf(access, name),
    report,
  };
}

/** How long another machine may take to say which host it is, ms. */
const HOST_MS = 10_000;

/** Which host another machine of the cluster stands on, by its own word over SSH. */
async function hostOf({ swarm, connections, signal }: SwarmAccess, name: string): Promise<OtherHost> {
  const machine = swarm.machine(name);
  if (machine === undefined) return 'gone';
  try {
    const connection = await connections.connect(machine, signal, HOST_MS);
    try {
      const shell = await openShell(connection, machine, signal);
      await shell.send(`${renderShell('bootstrap/instance.sh')}echo "belt: host $(machine_id) $(instance)"`);
      const said = await shell.hear(HOST_MS, signal);
      const [machineId = '', ...instance] =
        typeof said !== 'string' && said.word === 'host' ? said.rest.split(' ') : [];
      return instance.length === 0 ? null : { machineId, instance: instance.join(' ') };
    } finally {
      await connection.close();
    }
  } catch (error) {
    failureIn(error);
    return null;
  }
}

/** An agent that is replaced is away for a moment: managers go one at a time, so that the others keep their quorum. */
function apart({ cache }: Swarm, machines: readonly Machine[]): (readonly Machine[])[] {
  const names = new Set(cache.managers.map(({ name }) => name));
  const managers = machines.filter(({ name }) => names.has(name) && cache.keyOf(name) !== undefined);
  if (managers.length < 2) return [machines];
  const others = machines.filter((machine) => !managers.includes(machine));
  return [...(others.length > 0 ? [others] : []), ...managers.map((machine) => [machine])];
}

/** The machines that no bootstrap of ours has finished with. */
export function unbootstrapped(access: SwarmAccess, machines: readonly Machine[]): Machine[] {
  const there = new Set(access.swarm.cache.bootstrapped);
  return machines.filter(({ name }) => !there.has(name));
}

/** The machines that this command has not bootstrapped in advance for the cluster's kind of network. */
export function unprepared({ prepared, cluster }: SwarmAccess, machines: readonly Machine[]): readonly Machine[] {
  if (prepared === undefined || prepared.size === 0) return machines;
  const hasMesh = cluster.mesh === true;
  return machines.filter(({ id }) => prepared.get(id) !== hasMesh);
}

/** Bootstraps what lacks it; throws the first failure where one of these machines is needed. */
export async function needBootstrapped(
  access: SwarmAccess,
  machines: readonly Machine[],
  report: Report,
): Promise<void> {
  throwBootstrapFailures(await bootstrapAll(access, machines, {}, report));
}

/**
 * Throws if a dry run of the bootstrap fails, as on an unreachable or unsuitable host. Call it before erasing what the
 * machines have. It ignores their current certificates, which that erasure replaces.
 */
export async function requireBootstrappable(
  access: SwarmAccess,
  machines: readonly Machine[],
  choice: BootstrapChoice = {},
): Promise<void> {
  const outcomes = await bootstrapAll(access, machines, { ...choice, dryRun: true }, () => undefined);
  throwBootstrapFailures(outcomes.filter((one) => one.ok || one.error.code !== 'certificate'));
}

/** Throws if any of the machines failed. */
export function throwBootstrapFailures(outcomes: readonly Outcome<Bootstrapped>[]): void {
  const failed = outcomes.filter((outcome) => !outcome.ok);
  if (failed[0] !== undefined) {
    const names = failureLines(failed).join('\n');
    const refusals = failed.map(({ error }) => error).filter(({ code }) => code === 'refused');
    throw failed.length === 1
      ? failed[0].error
      : new BeltError(failed[0].error.code, `Failed to bootstrap ${failed.length} machines:\n${names}`, {
          // A refusal does not pass with time. A manager's names the command that adopts its swarm.
          hint: refusals.find(({ reason }) => reason === FOREIGN_MANAGER)?.hint ?? refusals[0]?.hint ?? { rerun: true },
        });
  }
}
