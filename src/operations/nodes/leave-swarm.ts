/** Removes nodes from the swarm and keeps their machines. */
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { type Left, leaveWork } from '../../swarm/nodes/leave.ts';
import { guardLoss } from '../../swarm/nodes/roles.ts';
import { leaveSteps } from '../../planning/swarm/leave-steps.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { confirmPlan } from '../../workspace/confirm-plan.ts';
import { eraseState, type IrreversibleAct } from '../../planning/steps/grants.ts';
import { isAllOf } from '../../planning/swarm/survey.ts';
import type { ClusterView, Workspace } from '../../workspace/workspace.ts';
import { clearHosts } from '../hosts/uninstall-hosts.ts';
import { drain } from '../tasks/drain.ts';
import { stepsAround, type EvacuationOptions, warnAboutMovedData, warnAboutStoppedTasks } from '../tasks/evacuate.ts';
import type { Preview } from '../preview.ts';
import { inspectMachines, mayHoldData } from '../volumes/inspect.ts';
import { recordBeforeLeave } from '../volumes/sync-data.ts';
import { withdrawIfPossible } from '../load-balancers/maintenance.ts';
import { holdServices } from '../volumes/restart-holds.ts';
import { guardForeignSwarm } from '../hosts/foreign-swarm.ts';
import { endWithPreview } from '../preview.ts';
import { beforeRemoval } from '../declaration/kind-hooks.ts';
import { keepImages } from '../images/keep-images.ts';
import { afterNodesChangedIfLed } from '../lifecycle/nodes-changed.ts';

/** Throws `unknown_machine` if a name is neither a machine nor a node. */
function previewLeave(ws: Workspace, names: readonly string[], options: EvacuationOptions): Promise<Preview> {
  return withSwarmAccess(ws, async ({ swarm }, { store }) => {
    await requireKnown(swarm, Object.keys(store.state.machines), names);
    await guardForeignSwarm(ws, names, options);
    return { steps: leaveSteps(names, await swarm.census(), await stepsAround(ws, names, options)) };
  });
}

/** Removes nodes (`force`: even unreachable ones or all managers). Throws `unknown_machine`, `refused`, `protected`. */
export async function leaveSwarm(
  ws: Workspace,
  names: readonly string[],
  options: EvacuationOptions,
): Promise<Outcome<Left>[]> {
  if (ws.choice.dryRun) endWithPreview(ws, await previewLeave(ws, names, options));

  await confirmLeave(ws, names, options);
  await holdServices(ws, await inspectMachines(ws, names), true);
  const leaveLeased = async (leased: Workspace): Promise<Outcome<Left>[]> => {
    const outcomes = await leave(leased, names, options);
    if (outcomes.some(({ ok }) => ok)) await afterNodesChangedIfLed(leased);
    return outcomes;
  };
  const action = () => withLease(ws, leaveLeased, { allowWithoutQuorum: true });
  return withHooks(ws, { leave: names }, action, (outcomes) => outcomeError(outcomes, 'removed from the swarm'));
}

/** Runs the guards before and after the prompt. The warnings are repeated only if the plan has changed. */
async function confirmLeave(ws: Workspace, names: readonly string[], options: EvacuationOptions): Promise<void> {
  let warned: string | null = null;
  await confirmPlan(ws, async () => {
    const cluster = ws.cluster();
    const survey = await withSwarm(ws, cluster, async (swarm) => {
      await requireKnown(swarm, Object.keys(cluster.state.machines), names);
      await guardLoss(swarm, 'leave', names, options.force);
      return swarm.census();
    });
    const terms = names.filter((name) => survey.voters.some((one) => one.name === name)).join();
    const ends = survey.voters.length > 0 && isAllOf(survey, names);
    const loss = ends ? ' That dissolves the swarm, and erases its services, secrets and configs.' : '';
    const message = `Remove ${compressNames(names)} from the swarm?${loss}`;

    if (warned !== message + terms) await checkEffects(ws, names, options);
    warned = message + terms;
    return { question: { code: 'leave', message, default: false }, acts: erasuresOf(cluster, names), terms: warned };
  });
}

/** Throws `refused` if a foreign swarm or a stored image would be lost, and warns about tasks and data. */
async function checkEffects(ws: Workspace, names: readonly string[], options: EvacuationOptions): Promise<void> {
  await guardForeignSwarm(ws, names, options);
  if (mayHoldData(ws.cluster(), names)) await keepImages(ws, names, { force: options.force, onlyUnreachable: true });
  if (options.drain) return;

  const inspection = await inspectMachines(ws, names);
  // Standalone containers keep running on a machine that leaves the swarm.
  await warnAboutStoppedTasks(ws, inspection, { containers: false });
  warnAboutMovedData(ws, inspection);
}

const erasuresOf = ({ state }: ClusterView, names: readonly string[]): IrreversibleAct[] =>
  names.flatMap((name) => state.machines[name] ?? []).map(eraseState);

function leave(ws: Workspace, names: readonly string[], options: EvacuationOptions): Promise<Outcome<Left>[]> {
  const { force } = options;
  return withSwarmAccess(ws, async (access, open) => {
    const { swarm } = access;
    // Check again, because other operators may have changed the cluster before this command got the lease.
    await guardLoss(swarm, 'leave', names, force);
    ws.grants.require(erasuresOf(ws.cluster(open.store), names));
    if (mayHoldData(ws.cluster(open.store), names)) await recordBeforeLeave(access);
    const job = leaveWork(access, names, await swarm.census(), { force });
    const actions: Actions = {
      drain: async ({ on }) => void (await drain(ws, on)),
      leave: async ({ on }) => {
        await withdrawIfPossible(ws, on);
        await beforeRemoval(ws, swarm);
        await ws.during('leave', 'leaving the swarm', on.length, (report) => job.leave(on, report));
      },
      // Do not uninstall from a host that failed to leave the swarm.
      clear: ({ on }) => {
        const left = new Set(job.end().flatMap(({ ok, name }) => (ok ? [name] : [])));
        const hosts = on.filter((name) => left.has(name));
        return clearHosts(ws, access, open, hosts);
      },
    };
    const steps = leaveSteps(names, await swarm.census(), await stepsAround(ws, names, options));
    await runPlan(ws, { steps, actions, managers: null });
    return job.end();
  });
}

/** Throws for a name that is neither a machine nor a node. A node whose machine is gone is accepted. */
async function requireKnown(swarm: Swarm, machines: readonly string[], names: readonly string[]): Promise<void> {
  const nodes = await swarm.cluster('cluster.nodes', {}).then(
    ({ nodes: rows }) => rows.map(({ name }) => name),
    () => [] as string[],
  );
  const known = new Set([...machines, ...nodes]);
  const absent = names.filter((name) => !known.has(name));
  if (absent.length > 0)
    throw new BeltError('unknown_machine', `No machine or node named ${compressNames(absent)}. Nothing was changed.`, {
      hint: cmd`belt swarm nodes`,
    });
}
