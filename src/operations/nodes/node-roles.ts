/** Changes the role and availability of existing nodes. */
import { BeltError, type Outcome } from '../../errors.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { closest } from '../../input/closest.ts';
import { lossOrder } from '../../planning/topology/quorum.ts';
import { type Action, type Step, StepList } from '../../planning/steps/step.ts';
import type { Survey } from '../../planning/swarm/survey.ts';
import { managersOf } from '../../planning/swarm/steps.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { changeRoles, guardLoss, requireNodes, type RoleChange } from '../../swarm/nodes/roles.ts';
import { dataRefusal, judgeImpacts, refusedWarning } from '../../planning/volumes/guard.ts';
import { updateFirewalls } from '../../workspace/network/network-plan.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { warnAboutMovedData } from '../tasks/evacuate.ts';
import { inspectMachines, mayHoldData } from '../volumes/inspect.ts';
import { holdServices, releaseHoldsOn } from '../volumes/restart-holds.ts';
import { BalancerMaintenance, WITHOUT_WAITING } from '../load-balancers/maintenance.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { confirmManagers } from '../../swarm/nodes/docker-managers.ts';
import { endWithPreview } from '../preview.ts';
import { keepImages } from '../images/keep-images.ts';
import { prepareForManagers } from '../../swarm/network/compact-log.ts';
import { acceptDefects } from '../../swarm/nodes/defects.ts';

const NODE_CONCURRENCY = 20;

type Availability = 'active' | 'pause' | 'drain';

/** Parses an availability argument. Throws `usage`. */
export function readAvailability(text: string): Availability {
  const known = ['active', 'pause', 'drain'] as const;
  const parsed = known.find((value) => value === text);
  if (parsed !== undefined) return parsed;
  const suggestion = closest(text, known);
  throw new BeltError('usage', `Invalid availability '${text}'. Use one of ${known.join(', ')}.`, {
    slip: suggestion === null ? undefined : { typed: text, meant: suggestion },
  });
}

/** Promotes or demotes nodes, and returns which changed. First throws `unknown_machine`, or `refused` (quorum). */
export function changeNodeRoles(
  workspace: Workspace,
  operation: RoleChange,
  names: readonly string[],
  force: boolean,
): Promise<Outcome<boolean>[]> {
  return withLeasedSwarm(workspace, async (ws, swarm) => {
    await requireNodes(swarm, names);
    const { refusal, warnings } = await assessRoleChange(ws, operation, names, force);
    if (operation === 'demote') await guardLoss(swarm, 'demote', names, force);
    if (operation === 'demote' && mayHoldData(ws.cluster(), names))
      await keepImages(ws, names, { force, onlyUnreachable: true });
    if (ws.choice.dryRun)
      endWithPreview(ws, {
        steps: roleSteps(operation, names, await swarm.census()),
        warnings: refusal === null ? warnings : [refusedWarning(refusal)],
        refused: refusal !== null,
      });

    if (refusal !== null) throw refusal;
    for (const warning of warnings) ws.tell('work_moves', warning);
    if (operation === 'promote') await updateFirewalls(ws, { managers: names });
    const title = operation === 'promote' ? 'promoting' : 'demoting';
    const survey = await swarm.census();
    const steps = roleSteps(operation, names, survey);
    let outcomes: Outcome<boolean>[] = [];
    await ws.during(operation, title, names.length, async (report) => {
      const apply = async (on: readonly string[]): Promise<void> => {
        outcomes.push(
          ...(await changeRoles(swarm, operation, on, force && operation === 'demote', ws.signal, () => undefined)),
        );
        report({ done: outcomes.length, failed: outcomes.filter(({ ok }) => !ok).length });
      };
      if (operation === 'promote') {
        const { nodes } = await swarm.cluster('cluster.nodes', {});
        await prepareForManagers(swarm, { nodes, names: steps.flatMap(({ on }) => on) }, ws.signal);
      }

      // These have no step, but an earlier change of their role may still be under way.
      await apply(names.filter((name) => !steps.some(({ on }) => on.includes(name))));
      const action: Action = ({ on }) => apply(on);
      // guardLoss has checked a demotion, and the managers journal role changes themselves.
      const managers = operation === 'promote' ? managersOf(survey) : null;
      await runPlan(ws, { steps, actions: { [operation]: action }, managers, journal: 'caller' });
      if (operation === 'promote') outcomes = await confirmManagers({ swarm, signal: ws.signal, report }, outcomes);
    });
    const changed = outcomes.toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name));
    if (operation === 'demote')
      await updateFirewalls(ws, { leaving: changed.filter(({ ok }) => ok).map(({ name }) => name) });
    return changed;
  });
}

/** One step for each node that does not have the role yet. */
function roleSteps(operation: RoleChange, names: readonly string[], { voters, reachable }: Survey): Step[] {
  const managers = voters.map(({ name }) => name);
  const ordered = operation === 'promote' ? names : lossOrder({ voters: managers, reachable, losing: names });
  const list = new StepList(managers, reachable);
  for (const name of ordered.filter((one) => managers.includes(one) === (operation === 'demote')))
    list.add(
      operation,
      [name],
      'as requested',
      operation === 'promote' ? { as: 'manager', gains: [name] } : { loses: [name] },
    );
  return list.steps;
}

/** A refusal if Swarm would evict a stateful task, unless `force`, and warnings about other evictions. */
async function assessRoleChange(
  ws: Workspace,
  operation: RoleChange,
  names: readonly string[],
  force: boolean,
): Promise<{ readonly refusal: BeltError | null; readonly warnings: readonly string[] }> {
  const { hosts, workload } = await inspectMachines(ws, names);
  const impact = operation === 'promote' ? 'promoted' : 'demoted';
  const { objections, warnings } = judgeImpacts(new Map(names.map((name) => [name, impact])), hosts, workload);
  return {
    refusal: force || ws.choice.allowDataLoss ? null : dataRefusal({ objections }),
    warnings: [...objections.map(({ text }) => text), ...warnings],
  };
}

/** Sets whether nodes receive tasks. An outcome is true if the node changed. Throws `unknown_machine`. */
export function changeAvailability(
  ws: Workspace,
  availability: Availability,
  names: readonly string[],
): Promise<Outcome<boolean>[]> {
  return withLeasedSwarm(ws, async (leased, swarm) => {
    await requireNodes(swarm, names);
    const inspection = availability === 'drain' ? await inspectMachines(leased, names) : null;
    if (inspection !== null) warnAboutMovedData(leased, inspection);
    const action = availability === 'active' ? 'activate' : availability;
    endDryRun(ws, stepOn(action, names, `set the availability to ${availability}`));
    if (inspection !== null) await holdServices(leased, inspection);
    const balancers = await BalancerMaintenance.open({ ws: leased, swarm }, WITHOUT_WAITING);
    if (availability === 'drain') await balancers.withdraw(names);
    const set = async (node: string): Promise<boolean> =>
      (await swarm.cluster('nodes.availability', { node, availability })).changed;
    const runOptions = { limit: NODE_CONCURRENCY, signal: leased.signal, nameOf: (name: string) => name };
    const outcomes = await withJournalEntry(swarm, { action, subject: names, keeps: {} }, () =>
      runAll(names, set, runOptions),
    );
    await acceptDefects({ swarm, signal: leased.signal }, names);
    if (availability === 'active') await releaseHoldsOn(leased, names);
    await balancers.release(names);
    return outcomes;
  });
}
