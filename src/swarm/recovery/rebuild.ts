/**
 * Rebuilds a swarm from the survivor with the newest state, and reconnects every reachable node to it. Until the survivor
 * leads, it only calls single agents. Each step checks what is already done, so a rerun resumes.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { isBeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { isIpv4 } from '../../net/addresses.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { NodeRole } from '../../schemas/shapes.ts';
import { agentAddress } from '../client/agent-address.ts';
import type { Admit } from '../nodes/join.ts';
import { noteLostManagers, readLostManagers, recordedManagers, replaceLostManagers } from '../records/lost-managers.ts';
import type { Report } from '../../machines/progress.ts';
import type { SwarmAccess } from '../client/access.ts';
import type { RebuildPlan } from '../../planning/recovery/rebuild-plan.ts';
import { rebuildActs } from '../../planning/recovery/steps.ts';
import type { Swarm } from '../client/swarm.ts';
import { restoreGossip } from './restore-gossip.ts';
import { confirmManagers } from '../nodes/docker-managers.ts';
import { prepareSurvivors, repairRebuiltEngines } from './rebuild-engines.ts';
import { readEngineLogs } from './engine-logs.ts';
import { newestLog } from '../../planning/recovery/engine-source.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { hasEngines } from '../nodes/scale.ts';
import { compactDockerLog } from '../network/compact-log.ts';

export interface Rebuilt {
  readonly survivor: string;
  readonly reformed: boolean;
  readonly epoch: number;
  readonly rejoined: readonly Outcome<string>[];
  readonly replaced: readonly Outcome<string>[];
  readonly removed: readonly string[];
  /** Lost managers that have no successor. */
  readonly missing: readonly string[];
  readonly absent: readonly string[];
  /** The new leader's warnings, mostly about engines. */
  readonly warnings: readonly string[];
  /** False if Docker's swarm had not recovered when the wait ended, or no manager answered. */
  readonly enginesBack: boolean;
}

/** How long the survivor may take to lead, and a node to come back, ms. */
const REFORM_MS = 120_000;
const REJOIN_MS = 60_000;
/** The wait for Docker's swarm, ms. Docker takes up to 25 s to report that its quorum is lost. */
const ENGINES = { forMs: 180_000, everyMs: 1_000 } as const;

/** What the steps of a rebuild or a restore work with: the machines as they are recorded when the step begins. */
export interface StepContext {
  readonly access: SwarmAccess;
  readonly machines: ReadonlyMap<string, Machine>;
  readonly report: Report;
  readonly admit: Admit;
  /** Whether workers must leave a leader that is still running. */
  readonly takesWorkers?: boolean;
}

export type EndContext = Omit<StepContext, 'admit'>;

/** Executes the steps of a rebuild, and collects their results. */
export class RebuildWork {
  readonly #plan: RebuildPlan;
  #epoch: number;
  /** The survivor with the newest copy of Docker's state. */
  #engineSource: string;
  readonly #removed: string[] = [];
  readonly #rejoined: Outcome<string>[] = [];
  readonly #replaced: Outcome<string>[] = [];
  /** The workers that have joined, and the machines that have failed to start. */
  readonly #others: Outcome<string>[] = [];
  /** The lost managers' names. A successor that has one replaces that manager when it is admitted. */
  readonly #namesakes = new Set<string>();

  constructor(plan: RebuildPlan) {
    this.#plan = plan;
    this.#epoch = plan.survivor.raft.epoch;
    this.#engineSource = plan.survivor.machine;
  }

  actions(context: StepContext): Actions {
    const { access, machines, report } = context;
    const { swarm } = access;
    const { machine: survivor } = this.#plan.survivor;
    const machine = machines.get(survivor);
    const address = machine === undefined ? swarm.endpoint(survivor).address : agentAddress(machine);
    return {
      rebuild: async () => {
        access.grants.require(rebuildActs(this.#plan, [...machines.values()]));
        await prepareSurvivors(access, this.#plan, report);
        this.#engineSource = await newestEngine(context, this.#plan);
        // A follower may lack the agents' last writes.
        if (this.#plan.isDockerOnly) await swarm.cluster('nodes.lead', { node: survivor });
        await this.#reform(swarm, report);
        if (this.#engineSource !== survivor) await handOverRebuild(context, this.#engineSource, address);
      },
      forget: async ({ on }) => {
        const lost = (await recordedManagers(swarm, survivor)).filter(({ name }) => on.includes(name));
        await noteLostManagers(swarm, lost);
        this.#removed.push(...(await removeGone(swarm, on)));
      },
      rejoin: async ({ on }, reportFailure) => {
        report({ note: 'reconnecting nodes' });
        const rejoined = await rejoinNodes(context, on, { address, engine: await engineOf(swarm, this.#engineSource) });
        this.#rejoined.push(...rejoined);
        reportFailure(outcomeError(rejoined, 'reconnected')?.message ?? '');
      },
      join: async ({ on, as }, reportFailure) => {
        const successors = on.flatMap((name) => machines.get(name) ?? []);
        if (as === 'worker') {
          const joined = await joinThrough(context, 'worker', successors, address);
          this.#others.push(...joined);
          return reportFailure(outcomeError(joined, 'joined as workers')?.message ?? '');
        }

        for (const { name } of (await readLostManagers(swarm)).lost) this.#namesakes.add(name);
        if (access.cluster.mesh === true)
          await takeOverAddresses(
            swarm,
            on,
            this.#removed.filter((name) => this.#plan.gone.includes(name)),
          );
        const beforeJoin = async (): Promise<void> => {
          await access.beforeJoin?.();
          if (!hasEngines(access, successors)) return;
          const { enginesBack } = await this.#awaitEngines(context);
          if (enginesBack && !this.#plan.reform) await compactDockerLog(swarm, access.signal);
        };
        const replaced = await joinThrough(
          { ...context, access: { ...access, beforeJoin } },
          'manager',
          successors,
          address,
        );
        this.#replaced.push(...replaced);
        reportFailure(outcomeError(replaced, 'joined as managers')?.message ?? '');
      },
    };
  }

  addFailures(failures: readonly Outcome<never>[]): void {
    this.#others.push(...failures);
  }

  /** Makes the survivor the only manager. */
  async #reform(swarm: Swarm, report: Report): Promise<void> {
    const { survivor, epoch, force } = this.#plan;
    const { machine } = survivor;
    report({ note: `rebuilding from ${machine}` });
    const { raft } = await swarm.node(machine, 'node.reform', { epoch, force }, { timeoutMs: REFORM_MS });
    const self = raft.members.find(({ name }) => name === machine);
    if (self !== undefined) swarm.cache.learnManagers([self], self.name, { epoch: raft.epoch });
    swarm.forgetSurvey();
    this.#epoch = raft.epoch;
  }

  async #awaitEngines({ access, report }: EndContext): Promise<Pick<Rebuilt, 'warnings' | 'enginesBack'>> {
    const engines = await awaitDockerSwarm(access, report);
    if (!engines.enginesBack) return engines;

    const failed = this.#rejoined.flatMap(({ ok, name }) => (ok ? [] : name));
    const managers = this.#plan.survivors.map(({ machine }) => machine).filter((name) => !failed.includes(name));
    const { hasQuorum, warnings } = await repairRebuiltEngines(access, {
      managers,
      source: this.#engineSource,
      report,
    });
    return { enginesBack: hasQuorum, warnings: [...engines.warnings, ...warnings] };
  }

  /** After the last step: waits for Docker's swarm, and repairs its networks. */
  async end(context: EndContext): Promise<Rebuilt> {
    const { access, machines, report } = context;
    const { survivor, reform, absent } = this.#plan;
    access.swarm.forgetSurvey();
    const successors = this.#replaced
      .filter(({ ok, name }) => ok && !this.#namesakes.has(name))
      .flatMap(({ name }) => machines.get(name) ?? []);
    const missing = await replaceLostManagers(access.swarm, successors);
    const engines = await this.#awaitEngines(context);
    const confirmed = async (outcomes: Outcome<string>[]): Promise<Outcome<string>[]> =>
      engines.enginesBack ? confirmManagers({ ...access, report }, outcomes) : outcomes;
    const rejoined = await confirmed(this.#rejoined);
    const replaced = await confirmed(this.#replaced);

    // This may restart Docker, so it waits until the other managers have joined.
    const repairs = engines.enginesBack ? await this.#repairNetworks(context) : [];
    return {
      survivor: survivor.machine,
      reformed: reform,
      epoch: this.#epoch,
      rejoined,
      replaced: [...replaced, ...this.#others],
      removed: this.#removed,
      missing,
      absent,
      warnings: [...engines.warnings, ...repairs],
      enginesBack: engines.enginesBack,
    };
  }

  /** Any survivor's engine may have forced the new cluster, also in an interrupted run. Returns warnings. */
  async #repairNetworks({ access, machines, report }: EndContext): Promise<string[]> {
    const warnings: string[] = [];
    for (const { machine: name } of this.#plan.survivors) {
      const machine = machines.get(name);
      if (machine === undefined || (await engineOf(access.swarm, name)) === null) continue;

      report({ note: `checking the overlay networks on ${name}` });
      const warning = await restoreGossip(access, machine);
      if (warning !== null) warnings.push(warning);
    }
    return warnings;
  }
}

/** The two Raft groups advance independently. A log that cannot be read must not hold up the recovery. */
async function newestEngine(
  { access, machines }: StepContext,
  { survivor, survivors, force }: RebuildPlan,
): Promise<string> {
  const names = survivors.filter(({ raft }) => raft.epoch === survivor.raft.epoch).map(({ machine }) => machine);
  const hosts = names.flatMap((name) => machines.get(name) ?? []);
  if (force || names.length < 2 || !hasEngines(access, hosts)) return survivor.machine;

  const { logs } = await readEngineLogs(access, names);
  if (!logs.some(({ machine }) => machine === survivor.machine)) return survivor.machine;
  return (
    newestLog(
      logs.filter(({ state }) => state === 'running'),
      survivor.machine,
    )?.machine ?? survivor.machine
  );
}

/** The agents' leader forces Docker's new cluster on its own engine, after it has watched the quorum for 25 s. */
async function handOverRebuild(context: StepContext, node: string, address: string): Promise<void> {
  const { swarm } = context.access;
  const [rejoined] = await rejoinNodes(context, [node], { address, engine: null });
  if (rejoined?.ok !== true) return;
  swarm.forgetSurvey();
  await swarm.cluster('nodes.lead', { node });
  swarm.forgetSurvey();
}

/** Workers' engines look for managers at their former mesh addresses. A successor of the same name gets its own. */
async function takeOverAddresses(swarm: Swarm, successors: readonly string[], lost: readonly string[]): Promise<void> {
  const open = lost.filter((name) => !successors.includes(name));
  for (const name of successors) {
    const of = lost.includes(name) ? name : open.shift();
    if (of === undefined) continue;
    await swarm.cluster('nodes.inherit', { name, of }).catch((error: unknown) => {
      // The lost manager never had a mesh address.
      if (!isBeltError(error, 'refused')) throw error;
    });
  }
}

async function removeGone(swarm: Swarm, names: readonly string[]): Promise<string[]> {
  const removed: string[] = [];
  for (const node of new Set(names)) {
    if ((await swarm.cluster('nodes.remove', { node, force: true })).changed) removed.push(node);
  }
  return removed;
}

/** The addresses of the leading manager's agent, and of its engine if it has one. */
export interface Leader {
  readonly address: string;
  readonly engine: string | null;
}

/** The address of a manager's engine, or null if it is unknown. Engines then find their managers by themselves. */
async function engineOf(swarm: Swarm, name: string): Promise<string | null> {
  const listed = await swarm.cluster('cluster.nodes', {}).catch(() => null);
  const node = listed?.nodes.find((one) => one.name === name);
  const address = node?.nodeAddress ?? swarm.nodeAddress(name);
  return node?.dockerId != null && address !== null && isIpv4(address) ? address : null;
}

/** Points the nodes at the leader. Raft admits the managers among them one at a time. */
export async function rejoinNodes(
  { access, report, takesWorkers = false }: StepContext,
  names: readonly string[],
  { address, engine }: Leader,
): Promise<Outcome<string>[]> {
  const { swarm, signal, limit } = access;
  const led = engine === null ? {} : { engine };
  return runAll(
    names,
    async (name) =>
      (
        await swarm.node(
          name,
          'node.rejoin',
          { managers: swarm.addressesFor([address])(name), force: takesWorkers, ...led },
          { timeoutMs: REJOIN_MS },
        )
      ).role,
    {
      limit,
      signal,
      nameOf: (name) => name,
      onDone: (_outcome, done, failed) => report({ done, failed }),
    },
  );
}

/** Waits for Docker's swarm, which the agents recover whether or not belt waits. */
async function awaitDockerSwarm(
  { swarm, signal }: SwarmAccess,
  report: Report,
): Promise<Pick<Rebuilt, 'warnings' | 'enginesBack'>> {
  const deadline = performance.now() + ENGINES.forMs;
  for (;;) {
    // The rebuild has succeeded, even if no manager answers now.
    const status = await swarm.cluster('cluster.status', {}).catch(() => null);
    if (status === null || !status.rebuilding || performance.now() > deadline)
      return {
        warnings: status === null ? [] : await currentWarnings(swarm, status),
        enginesBack: status?.rebuilding === false,
      };
    report({ note: 'waiting for Docker Swarm to recover' });
    await sleep(ENGINES.everyMs, undefined, { signal });
    swarm.forgetSurvey();
  }
}

/** The leader reports a node that has just joined as unmanaged, until its next comparison with Docker. */
async function currentWarnings(
  swarm: SwarmAccess['swarm'],
  { warnings, reported = [] }: CallResult<'cluster.status'>,
): Promise<string[]> {
  const unmanaged = reported.filter(({ kind }) => kind === 'unmanaged');
  if (unmanaged.length === 0) return warnings;

  const listed = await swarm.cluster('cluster.nodes', {}).catch(() => null);
  const joined = unmanaged.filter(({ name }) => listed?.nodes.some(({ dockerId }) => dockerId === name));
  return warnings.filter((warning) => !joined.some(({ message }) => message === warning));
}

/** Admits machines through the manager at `address`. Only a few managers join at a time. */
export async function joinThrough(
  { access, admit, report }: StepContext,
  role: NodeRole,
  machines: readonly Machine[],
  address: string,
): Promise<Outcome<string>[]> {
  if (machines.length === 0) return [];
  const limit = role === 'manager' ? 9 : access.limit;
  const outcomes = await admit(
    { ...access, limit },
    { machines, role, managers: [address], hasFreshLog: true },
    report,
  );
  return outcomes.map((outcome) => (outcome.ok ? { ...outcome, value: outcome.value.says } : outcome));
}
