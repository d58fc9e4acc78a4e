/** `--relocate` for a swarm that has a surviving manager: observe, plan, ask, and run the stages of phases.ts. */
import { whileFailing } from '../../../concurrency/poll.ts';
import type { LostMachine } from '../../../state/deferred-entry.ts';
import { stopReturned } from '../../deferred/finish-deferred.ts';
import { BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { cmd, type Command } from '../../../hint.ts';
import { parseRelocations, relocateFlags } from '../../../planning/recovery/relocate-regions.ts';
import { withSilenceWatch } from '../../../workspace/silence-watch.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { endWithPreview } from '../../preview.ts';
import { rebuildFailure, rebuildSwarm } from '../rebuild/rebuild-swarm.ts';
import { addOperatorAccess, admitOperator } from '../operator-access.ts';
import { volumeFailure } from '../volume-outcome.ts';
import { planSwarmRelocation, type RelocationPlan } from './phases.ts';
import { type ObservedRelocation, observeRelocation, type RelocatingRequest } from './plan-move.ts';
import { cancelIfReturned, type Relocated, runRelocation } from './run-relocation.ts';
import { compressNames } from '../../../range/compress.ts';
import { afterNodesChangedIfLed } from '../../lifecycle/nodes-changed.ts';
import { consentIn, describeSuccession } from '../../../planning/lifecycle/succession.ts';
import { confirmSuccession } from '../../lifecycle/succession.ts';
import { rebuildCommand } from '../rebuild/fence-rebuild.ts';
import { findStillRunning, withStillRunning } from '../../lifecycle/still-running.ts';
import { withDrainedNodes } from '../../../planning/recovery/defects.ts';
import { findDrainedNodes, toleratingDefects } from '../drained-nodes.ts';

export type { Relocated, RelocatingRequest };

/** A leader takes some seconds to notice that it has lost its quorum. */
const STEP_DOWN = { forMs: 20_000, everyMs: 2_000 } as const;

/** Rebuilds the swarm if it has lost quorum, and replaces the nodes of the regions that `relocate` declares lost. */
export async function rebuildAndRelocate(origin: Workspace, request: RelocatingRequest): Promise<Relocated> {
  const { relocate: rules = [], allowFrom } = request;
  parseRelocations(rules);
  if (rules.length > 0 && request.create === false) throw new BeltError('usage', '--relocate requires --create');
  if (rules.length === 0 && request.withoutBackups)
    throw new BeltError('usage', '--without-backups requires --relocate');

  if (allowFrom !== undefined) {
    await addOperatorAccess(origin, allowFrom);
    await admitOperator(origin.with({}));
  }
  const ws = toleratingDefects(origin).with({ plannedBackups: origin.choice.plannedBackups ?? new Map() });
  const recover = rules.length === 0 ? rebuild : relocate;
  const result = await withSilenceWatch(ws, rules, (watched) => recover(watched, request));

  // `belt recover` reports them at its own end.
  if (origin.choice.defects !== undefined) return result;

  const drained = await findDrainedNodes(ws);
  const stillRunning = await findStillRunning(ws);
  return { ...result, ...(drained.length > 0 && { drained }), ...(stillRunning.length > 0 && { stillRunning }) };
}

async function rebuild(ws: Workspace, request: RelocatingRequest): Promise<Relocated> {
  const rebuilt = await rebuildSwarm(ws, request);
  const failed = rebuilt.replaced.flatMap(({ ok, name }) => (ok ? [] : name));
  const lacking = [...new Set([...rebuilt.missing, ...rebuilt.absent])].filter((name) => !failed.includes(name));

  const isIncomplete = request.create !== false && lacking.length > 0;
  const problems = isIncomplete ? [`These managers were not recreated: ${compressNames(lacking)}`] : [];
  if (rebuilt.replaced.length + rebuilt.removed.length > 0) {
    // The command that lost the quorum could not release its lease, and a rebuild does not wait for that to expire.
    const failure = await afterNodesChangedIfLed(ws.with({})).catch(failureIn);
    if (failure !== undefined) problems.push(failure.message);
  }
  return { ...rebuilt, volumes: [], problems };
}

async function relocate(ws: Workspace, request: RelocatingRequest): Promise<Relocated> {
  // An interrupted run may have ordered machines.
  const observed = await observeWithoutReturned(ws, request).catch((error: unknown) => cancelIfReturned(ws, error));
  const plan = planSwarmRelocation(observed);
  await confirm(ws, request, plan);
  return runRelocation(ws, request, plan);
}

/**
 * Lost managers that return between their declaration and their removal rejoin as voters, although belt no longer counts
 * them. The earlier run has the consent to stop them, after which the survivor can be rebuilt.
 */
async function observeWithoutReturned(ws: Workspace, request: RelocatingRequest): Promise<ObservedRelocation> {
  const observe = (): Promise<ObservedRelocation> => observeRelocation(ws.with({}), request);
  try {
    return await observe();
  } catch (error) {
    if (!isBeltError(error, 'no_quorum') || ws.choice.dryRun) throw error;

    await ws.choice.silence?.settle();
    const isPendingManager = ({ replacement }: LostMachine): boolean =>
      replacement?.role === 'manager' && !replacement.isDone;
    if ((await stopReturned(ws, isPendingManager)) === 0) throw error;
    return whileFailing('no_quorum', observe, STEP_DOWN, ws.signal);
  }
}

function commandOf(request: RelocatingRequest): Command {
  const replace = cmd`belt swarm replace ${relocateFlags(request.relocate ?? [])}`;
  const command = request.requiresQuorum ? replace : rebuildCommand(request);
  return request.withoutBackups ? [...command, '--without-backups'] : command;
}

/** Ends a dry run, or asks. */
async function confirm(ws: Workspace, request: RelocatingRequest, plan: RelocationPlan): Promise<void> {
  if (plan.survivor !== null && request.requiresQuorum === true)
    throw new BeltError('no_quorum', 'The swarm has lost quorum, so it must be rebuilt first', {
      hint: { commands: [cmd`belt swarm rebuild --create ${relocateFlags(request.relocate ?? [])}`], verbatim: true },
    });

  // `--yes` prints no prompt.
  for (const note of plan.notes) ws.tell('relocation', note);
  if (ws.choice.dryRun)
    endWithPreview(ws, { steps: plan.steps, warnings: plan.warnings, ...consentIn(plan.succession) });
  for (const warning of describeSuccession(plan.succession)) ws.tell('recovery_unverified', warning);
  await confirmSuccession(ws, plan.succession, {
    allowSplitBrain: request.allowSplitBrain,
    command: commandOf(request),
  });
  if (plan.question !== null) await ws.ask({ code: 'rebuild', message: plan.question, default: false }, plan.acts);
}

/** The error for everything that is not back, or null. */
export const relocationFailure = (result: Relocated): BeltError | null =>
  withStillRunning(withDrainedNodes(lossesOf(result), result.drained ?? []), result.stillRunning ?? []);

function lossesOf(result: Relocated): BeltError | null {
  const nodes = rebuildFailure(result);
  const lines = [volumeFailure(result.volumes)?.message ?? [], result.problems].flat();
  if (lines.length === 0) return nodes;

  const withoutData =
    ' A rerun copies the data from the lost machines once they answer, so do not remove them yet. To start a service without its data, run belt deploy --allow-data-loss first.';
  const lacksData = result.volumes.some(({ status }) => status === 'failed');
  return new BeltError('partly', [nodes?.message ?? [], lines].flat().join('\n'), {
    hint: { rerun: true, text: `Fix the cause, and rerun the command.${lacksData ? withoutData : ''}` },
  });
}
