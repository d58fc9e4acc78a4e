/**
 * No manager is left: the swarm goes on from a backup. One machine becomes the first manager, takes over Docker's swarm
 * where the backup holds it, and learns what else the backup knows; every worker that answers comes to it, and other
 * managers join. Each part finds out what is done already, so the whole can be repeated.
 */
import { BeltError, isBeltError, type Outcome, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import { relocateNetwork } from '../../planning/recovery/relocate.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import type { Actions } from '../../planning/steps/step.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { agentAddress } from '../client/agent-address.ts';
import type { Report } from '../../machines/progress.ts';
import { bootstrapAll, throwBootstrapFailures, unbootstrapped, unprepared } from '../client/operations.ts';
import { handOverAuthority } from '../client/install-authority.ts';
import type { SwarmAccess } from '../client/access.ts';
import type { FullBackup } from './backup-archive.ts';
import { joinThrough, rejoinNodes, type StepContext } from './rebuild.ts';
import { packForRestore } from './restore-pack.ts';
import type { NodePlan } from '../../planning/recovery/restore-nodes.ts';
import { activateFirstManager, restoreNodeSettings } from './restore-node-settings.ts';
import type { Swarm } from '../client/swarm.ts';
import { putSwarm } from './swarm-folder.ts';
import { confirmManagers, requireDockerManagers } from '../nodes/docker-managers.ts';
import { compactDockerLog } from '../network/compact-log.ts';
import { sendRevocations } from './send-revocations.ts';

export interface Restored {
  readonly manager: string;
  /** All of the backup was there already. */
  readonly already: boolean;
  /** Docker's half came back: services, networks, configs and secrets. */
  readonly services: boolean;
  readonly rejoined: readonly Outcome<string>[];
  readonly joined: readonly Outcome<string>[];
  readonly silent: readonly string[];
  readonly warnings: readonly string[];
}

/** How long the first manager may take to be one and to write down what the backup holds, ms. */
const RESTORE_MS = 120_000;

/** Carries out the steps between machines and managers, and keeps what came of them. */
export class RestoreWork {
  /** The surviving copies on which Docker must not start a task. Add them before the step `restore`. */
  readonly doubtful: VolumeCopy[] = [];
  readonly #plan: NodePlan;
  readonly #backup: FullBackup;
  /** Names of workers whose machines were made again: they join anew. */
  readonly #remade: readonly string[];
  readonly #rejoined: Outcome<string>[] = [];
  readonly #joined: Outcome<string>[] = [];
  #already = false;

  constructor(plan: NodePlan, backup: FullBackup, remade: readonly string[]) {
    this.#plan = plan;
    this.#backup = backup;
    this.#remade = remade;
  }

  actions(context: StepContext): Actions {
    const { access, machines, report } = context;
    const called = (names: readonly string[]) => names.flatMap((name) => machines.get(name) ?? []);
    // Looked up by each step, because an earlier step may create the machine.
    const first = this.#plan.target.name;
    const target = () => machines.get(first) as Machine;
    return {
      bootstrap: ({ on }) => prepare(access, target(), called(on.filter((name) => name !== first)), report),
      restore: () => this.#restore(access, target(), report),
      rejoin: async ({ on }) => {
        report({ done: 0, failed: 0, total: on.length, note: 'reconnecting nodes' });
        const engine = this.#backupOn(target()).docker?.facts.address ?? null;
        this.#rejoined.push(...(await rejoinNodes(context, on, { address: agentAddress(target()), engine })));
      },
      join: async ({ on, as }) => {
        const address = agentAddress(target());
        const strangers = this.#plan.workers.map(({ name }) => name).filter((name) => on.includes(name));
        const joined =
          as === 'manager'
            ? await joinThrough(context, 'manager', called(on), address)
            : await joinAnew(context, on, strangers, address);
        this.#joined.push(...joined);
      },
    };
  }

  /** A new machine's address is only known once it exists. */
  #backupOn(target: Machine): FullBackup {
    if (this.#plan.isReaddressed !== true) return this.#backup;

    const replaced = this.#backup.agents.nodes.flatMap(({ name, dockerId }) =>
      this.#remade.includes(name) ? (dockerId ?? []) : [],
    );
    return { ...relocateNetwork(this.#backup, [target.name], ownAddress(target)), replaced };
  }

  /** The first manager takes over Docker's swarm where the backup holds it, and what else the backup knows. */
  async #restore(access: SwarmAccess, target: Machine, report: Report): Promise<void> {
    const { swarm } = access;
    const backup = this.#backupOn(target);
    const { agents } = backup;
    access.grants.require([eraseState(target)]);
    // A follower refuses to resume a restore, and the leader may have changed since an earlier run.
    if ((this.#plan.leader ?? target.name) !== target.name) await swarm.cluster('nodes.lead', { node: target.name });
    const engines = await seat(access, target, backup, { remade: this.#remade, doubtful: this.doubtful }, report);
    report({ note: `restoring the backup on ${target.name}` });
    await handOverAuthority(access, target);
    await sendRevocations(access, target.name, backup.revokedLater ?? []);
    const docker = engines === null ? {} : { docker: { nodes: engines } };
    const request = { backup: await packForRestore(agents), epoch: this.#plan.epoch, ...docker };
    const asked = swarm.node(target.name, 'node.restore', request, { timeoutMs: RESTORE_MS });
    const { id, already } = await asked.catch((error: unknown) => {
      throw isBeltError(error, 'refused') ? knowsMore(target.name, error) : error;
    });
    const manager = { name: target.name, id, address: agentAddress(target) };
    swarm.cache.learnManagers([manager], target.name, { mesh: agents.mesh !== null });
    swarm.forgetSurvey();
    await swarm.recordOwn();
    if (engines !== null && backup.replaced !== undefined) await compactDockerLog(swarm, access.signal);
    this.#already = already;
  }

  /** After the last step: new nodes get the labels and availability of the nodes that they replace. */
  async restoreSettings({ access }: StepContext): Promise<void> {
    const { swarm } = access;
    swarm.forgetSurvey();
    await swarm.survey();
    const back = this.#joined.flatMap(({ name, ok }) => (ok ? [name] : []));
    await restoreNodeSettings(access, this.#backup.agents, [this.#plan.target.name, ...back]);
  }

  /** Waits for Docker's managers, and lets the first one take tasks again. */
  async end({ access, report }: StepContext): Promise<Omit<Restored, 'warnings'>> {
    const { agents, docker } = this.#backup;
    const manager = this.#plan.target.name;
    const joined = await confirmManagers({ ...access, report }, this.#joined);
    if (docker === null) await requireDockerManagers({ ...access, report }, [manager]);
    else await activateFirstManager(access.swarm, agents, manager);
    return {
      manager,
      already: this.#already,
      services: docker !== null,
      rejoined: this.#rejoined,
      joined,
      silent: this.#plan.silent.filter((name) => !this.#remade.includes(name)),
    };
  }
}

const knowsMore = (machine: string, cause: BeltError): BeltError =>
  new BeltError('refused', cause.message, {
    machine,
    hint: {
      commands: [cmd`belt swarm status`, cmd`belt swarm rebuild --dry-run`],
      text: 'This manager has newer state than a backup. Rebuild the swarm instead.',
    },
    cause,
  });

/**
 * A manager that answers is either what a run before this one left, or of a swarm that lives, as one that was restored
 * before does. Throws `refused` for the latter.
 */
export async function needSameRestore(swarm: Swarm, manager: string, { agents }: FullBackup): Promise<void> {
  const question = { backup: await packForRestore(agents) };
  await swarm.node(manager, 'node.restorable', question, { timeoutMs: RESTORE_MS }).catch((error: unknown) => {
    throw isBeltError(error, 'refused') ? knowsMore(manager, error) : error;
  });
}

/**
 * Engines and agents for all that are to come, at once: the swarm is waited for by its services. Who fails is tried
 * again when it joins; the first manager is needed.
 */
async function prepare(
  access: SwarmAccess,
  target: Machine,
  joiners: readonly Machine[],
  report: Report,
): Promise<void> {
  const machines = [...unprepared(access, [target]), ...unbootstrapped(access, joiners)];
  if (machines.length === 0) return;
  report({ done: 0, failed: 0, total: machines.length, note: 'bootstrapping machines' });
  for (const outcome of await bootstrapAll(access, machines, {}, report))
    if (!outcome.ok && outcome.name === target.name) throw outcome.error;
}

/** The machines that have another cluster's identity. Asks over SSH, where the pinned host key proves who answers. */
export async function findTakenOver(access: SwarmAccess, machines: readonly Machine[]): Promise<string[]> {
  if (machines.length === 0) return [];
  const outcomes = await bootstrapAll(access, machines, { anew: true, dryRun: true }, () => undefined);
  return outcomes.flatMap((one) => (one.ok && one.value.foreign?.isOtherCluster ? one.name : []));
}

/** Gives future managers that have another cluster's identity a new one. That erases their Swarm state. */
export async function takeBack({ access, machines, report }: StepContext, names: readonly string[]): Promise<void> {
  const foreign = names.flatMap((name) => machines.get(name) ?? []);
  access.grants.require(foreign.map(eraseState));
  throwBootstrapFailures(await bootstrapAll(access, foreign, { anew: true }, report));
  access.swarm.forgetSurvey();
}

/** Docker's half first: what its workers run ends where they miss their managers for long. */
async function seat(
  { connections, signal }: SwarmAccess,
  target: Machine,
  { agents, docker, replaced, entersMesh }: FullBackup,
  { remade, doubtful }: { readonly remade: readonly string[]; readonly doubtful: readonly VolumeCopy[] },
  report: Report,
): Promise<string[] | null> {
  if (docker === null) return null;
  report({ note: `restoring Docker's Swarm state on ${target.name}` });
  const gone = agents.nodes.flatMap(({ name, dockerId }) => (remade.includes(name) ? (dockerId ?? []) : []));
  const seating = {
    folder: docker.folder,
    address: docker.facts.address,
    subnet: agents.mesh?.subnet ?? null,
    gone: replaced ?? gone,
    doubtful,
    isMoved: entersMesh === true || (replaced !== undefined && agents.mesh === null),
  };
  await using connection = await connections.connect(target, signal);
  return await putSwarm(connection, target, seating, signal);
}

/** `strangers`, nodes that the backup does not know or knows as other machines, leave first. */
async function joinAnew(
  context: StepContext,
  names: readonly string[],
  strangers: readonly string[],
  address: string,
): Promise<Outcome<string>[]> {
  const { access, machines, takesWorkers } = context;
  const { swarm, signal, limit, grants } = access;
  grants.require(strangers.flatMap((name) => machines.get(name) ?? []).map(eraseState));
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const left = await runAll(
    names,
    async (name) => {
      if (nodes.some((node) => node.name === name)) await swarm.cluster('nodes.remove', { node: name, force: true });
      if (strangers.includes(name)) await swarm.forget(name, { ifLeaderLost: takesWorkers !== true });
    },
    { limit, signal, nameOf: (name) => name },
  );
  const ready = left.flatMap(({ name, ok }) => (ok ? (machines.get(name) ?? []) : []));
  return [...left.filter((outcome) => !outcome.ok), ...(await joinThrough(context, 'worker', ready, address))];
}
