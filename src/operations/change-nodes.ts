/**
 * Carries out plans on the nodes of a living swarm: read, planned, shown or asked about, then done step by step, each
 * written down in the cluster. What decides is in src/plan.
 */
import { type BeltError, isBeltError } from '../errors.ts';
import { throwFailure } from '../machines/outcome-error.ts';
import type { Actions, Step } from '../plan/step.ts';
import { destroyMachines } from '../provision/bulk.ts';
import { compressNames } from '../range/compress.ts';
import { drainWork } from '../swarm/drain.ts';
import { type DrainPlan, planDrain } from '../swarm/drain-plan.ts';
import { joinMachines } from '../swarm/join.ts';
import { journaled, journalOf, type Undertaking, undertake } from '../swarm/journal.ts';
import { executeLeave } from '../swarm/leave.ts';
import { leftIdle, loanRecords, type Loans, loansIn, ownAvailability, succeededIn } from '../swarm/loans.ts';
import type { NodeRow } from '../swarm/nodes.ts';
import type { Report } from '../machines/progress.ts';
import { type SwarmAccess, needBootstrapped } from '../swarm/operations.ts';
import { type FleetView, readFleet } from '../swarm/read-fleet.ts';
import { changeRoles } from '../swarm/roles.ts';
import { settleSurges } from '../swarm/surge.ts';
import { carryPlan } from '../workspace/carry-plan.ts';
import { type Happening, withHooks } from '../workspace/hooks.ts';
import { clearHosts } from './clear-hosts.ts';
import { machinesCalled, requireMachines } from '../workspace/machines.ts';
import { followLabels, openPaths } from '../workspace/network-plan.ts';
import { withSwarmAccess } from '../workspace/swarm-session.ts';
import { beltLine } from '../workspace/typed-line.ts';
import { underLease } from '../workspace/under-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../workspace/workspace.ts';

/** How long nodes that are drained together may take where no time is given, ms. */
export const DRAIN_MS = 600_000;

/** What a successor takes over. */
export type Heritage = Pick<NodeRow, 'labels' | 'availability'>;

/** A change that is planned and not begun. */
export interface Prepared extends Undertaking {
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
  /** Why it is not begun, though its plan can be shown. */
  readonly refusal?: BeltError | null;
  /** What is asked before it begins; null: nothing. */
  readonly question: string | null;
  readonly heritage?: Heritage | undefined;
  /** Functions for acts of this change alone. */
  readonly actions?: Actions;
  /** Called when no step is left to do. */
  readonly atEnd?: () => Promise<void>;
}

export interface Changed {
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
  /** False: it was only planned. */
  readonly done: boolean;
}

export interface ChangeOptions {
  readonly dryRun: boolean;
  readonly timeoutMs?: number;
  /** Give services more tasks first, so that they never have fewer than they want. */
  readonly surge?: boolean;
}

/** What a change is planned from. */
export interface SwarmSight extends FleetView {
  readonly access: SwarmAccess;
  readonly open: LockedCluster;
  /** What runs that did not end still owe to nodes. */
  readonly loans: Loans;
  /** Managers whose place a run that did not end has given to another. */
  readonly succeeded: readonly string[];
}

/**
 * Plans with `prepare`, and does it unless only the plan is wanted. Rejects as the first step that fails, and with
 * `locked` where another operator changes the cluster.
 */
export function changeNodes(
  ws: Workspace,
  prepare: (sight: SwarmSight) => Promise<Prepared>,
  options: ChangeOptions,
): Promise<Changed> {
  return options.dryRun
    ? changeNow(ws, prepare, options)
    : underLease(ws, (leased) => changeNow(leased, prepare, options));
}

function changeNow(
  ws: Workspace,
  prepare: (sight: SwarmSight) => Promise<Prepared>,
  { dryRun, timeoutMs = DRAIN_MS, surge = false }: ChangeOptions,
): Promise<Changed> {
  return withSwarmAccess(ws, async (access, open) => {
    const journal = await journalOf(access.swarm);
    const view = await readFleet(access.swarm);
    const loans = loansIn(journal, view.rows, ws.ports.now());
    const succeeded = succeededIn(journal, view.fleet.managers, ws.ports.now());
    const sight = { ...view, access, open, loans, succeeded };
    const prepared = await prepare(sight);
    const { steps, question, refusal = null } = prepared;
    if (refusal !== null && !dryRun) throw refusal;
    const warnings = [
      ...prepared.warnings,
      ...stillIdle(sight, prepared),
      ...(refusal === null ? [] : [`refused without --force: ${refusal.message}`]),
    ];
    if (!dryRun) for (const warning of warnings) ws.tell('work_moves', warning);
    if (!dryRun && steps.length === 0) await prepared.atEnd?.();
    if (dryRun || steps.length === 0) return { steps, warnings, done: !dryRun };
    const records = loanRecords(steps, ownAvailability(loans, sight.rows));
    await settleSurges(access.swarm, prepared.subject, ws.ports.now());
    if (question !== null) await ws.ask({ code: 'destroy', message: question, default: false });
    const act = () =>
      ws.during('change', prepared.action.replace(/^swarm /, ''), steps.length, async (report) => {
        const stepReport: Report = ({ note }) => (note === undefined ? undefined : report({ note }));
        const drain = drainWork(access.swarm, { timeoutMs, surge, signal: ws.signal }, stepReport);
        const own = { ...nodeActions(ws, access, open, prepared, stepReport), ...drain.actions, ...prepared.actions };
        try {
          await undertake(access.swarm, prepared, () =>
            carryPlan(ws, steps, journaled(access.swarm, own, records), (step, at) =>
              report({ done: at, note: `${step.do} ${step.on.slice(0, 3).join(' ')}` }),
            ),
          );
        } catch (error) {
          await drain.undo();
          throw error;
        }
        await prepared.atEnd?.();
        report({ done: steps.length });
      });
    await withHooks(ws, happeningIn(steps), act);
    return { steps, warnings, done: true };
  });
}

/** Tells of nodes that a run which did not end has left without work, and that this one passes by. */
function stillIdle({ loans, rows }: SwarmSight, { steps }: Prepared): string[] {
  const touched = new Set(
    steps.flatMap(({ do: act, on }) => (act === 'activate' || act === 'leave' || act === 'forget' ? on : [])),
  );
  const range = compressNames(leftIdle(loans, rows).filter((name) => !touched.has(name)));
  if (range === '') return [];
  return [
    `a line that did not end has left ${range} without work: type it again, or ${beltLine(['swarm', 'activate', range])}`,
  ];
}

/** What steps do to machines, in the words of hooks. */
function happeningIn(steps: readonly Step[]): Happening {
  const named = (...acts: readonly Step['do'][]): string[] => [
    ...new Set(steps.filter((step) => acts.includes(step.do)).flatMap(({ on }) => on)),
  ];
  return { bootstrap: named('bootstrap'), join: named('join'), leave: named('leave', 'forget'), rm: named('destroy') };
}

/** The drain of those of `names` that are alive: what ran on a dead node runs elsewhere already. */
export function drainLiving({ fleet, rows, work }: FleetView, names: readonly string[]): DrainPlan {
  const alive = new Set([...fleet.managers, ...fleet.workers].filter((one) => one.alive).map(({ name }) => name));
  return planDrain(
    names.filter((name) => alive.has(name)),
    rows,
    work,
  );
}

function nodeActions(
  ws: WorkspaceView,
  access: SwarmAccess,
  open: LockedCluster,
  { heritage }: Prepared,
  report: Report,
): Actions {
  const { swarm, signal } = access;
  const { store } = open;
  const machinesOf = (names: readonly string[]) => requireMachines(ws, ws.cluster(store), names);
  return {
    promote: async ({ on }) => {
      await openPaths(ws, store, { managers: on });
      throwFailure(await changeRoles(swarm, 'promote', on, false, signal, report));
    },
    demote: async ({ on }) => {
      throwFailure(await changeRoles(swarm, 'demote', on, false, signal, report));
      await openPaths(ws, store, { leaving: on });
    },
    lead: async ({ on: [node = ''] }) => {
      await swarm.cluster('nodes.lead', { node }).catch((error: unknown) => {
        // Managers of the release before cannot be told to: they hand over by themselves when they stop.
        if (!isBeltError(error, 'bad_request')) throw error;
      });
      swarm.forgetSurvey();
    },
    leave: async ({ on }) => throwFailure(await executeLeave(access, on, report)),
    forget: async ({ on }) => {
      for (const node of on) await swarm.cluster('nodes.remove', { node, force: true }, { timeoutMs: 60_000 });
      swarm.forgetSurvey();
    },
    bootstrap: async ({ on }) => needBootstrapped(access, await machinesOf(on), report),
    join: async ({ on }) => {
      await openPaths(ws, store, { joining: on });
      const { voters, reachable } = await swarm.survey();
      const managers = voters.filter(({ name }) => reachable.includes(name)).map(({ address }) => address);
      throwFailure(await joinMachines(access, { machines: await machinesOf(on), role: 'worker', managers }, report));
    },
    label: async ({ on }) => {
      if (heritage === undefined) return;
      for (const node of on) {
        await swarm.cluster('nodes.label', { node, set: heritage.labels });
        await swarm.cluster('nodes.availability', { node, availability: heritage.availability });
      }
      await followLabels(ws, store);
    },
    destroy: async ({ on }) => {
      await clearHosts(ws, access, open, on);
      const machines = await machinesCalled(ws, ws.cluster(store), on);
      throwFailure(await destroyMachines(store, machines, ws));
      swarm.cache.forget(on);
    },
  };
}
