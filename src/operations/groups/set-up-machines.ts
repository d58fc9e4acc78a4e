/** The `setup` step of a round: runs each group's packages, files and scripts on its machines. */
import type { SetupFailure } from '../../bootstrap/group-setup.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Outcome } from '../../errors.ts';
import { type Machine, SPEC_TAG } from '../../machines/machine.ts';
import { type Group, ownersOf } from '../../planning/groups/group.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import { SETUP_FAILED, setupsOf } from '../../planning/groups/setup-state.ts';
import { compressNames } from '../../range/compress.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { updateFirewalls } from '../../workspace/network/network-plan.ts';
import { warnOfSkippedConfig } from '../../workspace/skipped-engine-config.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { bootstrapMachines } from '../machines/bootstrap-machines.ts';
import type { GroupContext } from './context.ts';
import { failureText } from '../../machines/outcome-error.ts';
import { setUpMachine, showSetupOutput } from '../lifecycle/set-up.ts';

interface SetupResults {
  /** The groups to pause, with the reason. */
  readonly rejectedSpecs: Record<string, string>;
  /** Machines that could not be bootstrapped, with the reason. */
  readonly joinFailures: Record<string, string>;
}

/** Bootstraps future nodes, so that a script always finds Docker Engine installed. Returns the failures. */
async function bootstrapFirst({ ws }: GroupContext, joining: readonly string[]): Promise<Outcome<unknown>[]> {
  // The firewall has to admit a controller before it can log in.
  await updateFirewalls(ws, { joining });
  if (joining.length === 0) return [];

  // Also those in the agent cache, which goes by name and may describe an earlier machine.
  const choice = { anew: false, restartEngine: false, acceptNewHostKey: false };
  const outcomes = await bootstrapMachines(ws, joining, choice);
  warnOfSkippedConfig(ws, outcomes);
  return outcomes.filter(({ ok }) => !ok);
}

/** Returns a failure or null for each of `targets`, in their order. */
function setUpAll(
  ctx: GroupContext,
  targets: readonly (readonly [Machine, Group])[],
): Promise<(SetupFailure | null)[]> {
  const { ws } = ctx;
  return withSwarmAccess(ws, (access) =>
    ws.during('bootstrap', 'setting up machines', targets.length, async (report) => {
      const counts = { done: 0, failed: 0 };
      const run = async ([machine, { name }]: readonly [Machine, Group]): Promise<SetupFailure | null> => {
        const group = { name, entry: ctx.declared.groups[name] ?? {} };
        const failure = await setUpMachine(ws, access, { machine, group }, report);
        counts[failure === null ? 'done' : 'failed'] += 1;
        report(counts);
        return failure;
      };
      const outcomes = await runAll(targets, run, {
        limit: access.limit,
        signal: ws.signal,
        nameOf: ([{ name }]) => name,
      });
      ws.signal.throwIfAborted();
      return outcomes.map((outcome) => (outcome.ok ? outcome.value : { error: outcome.error, output: [] }));
    }),
  );
}

/** Shows the output of the group's first failure, and returns the reason for its pause. */
function reportFailures({ ws }: GroupContext, failures: readonly (SetupFailure & { readonly name: string })[]): string {
  const [first, ...others] = failures;
  if (first === undefined) return '';
  const { name, error } = first;
  showSetupOutput(ws, name, first);
  const also = others.length === 0 ? '' : ` (also on ${compressNames(others.map((other) => other.name))})`;
  return `${error.code === 'remote_command' ? '' : `Setup failed on ${name}: `}${error.message}${also}`;
}

/** Records a failure as a pause of its group. Before the swarm exists to store the pause, throws the failure instead. */
export async function setUpMachines(
  ctx: GroupContext,
  observed: ObservedState,
  names: readonly string[],
  results: SetupResults,
): Promise<void> {
  const { ws, desired, groupState } = ctx;
  const owners = ownersOf(desired.groups);
  const joining = names.filter(
    (name) => owners.get(name)?.role !== 'none' && observed.members.get(name)?.node === null,
  );
  for (const outcome of await bootstrapFirst(ctx, joining)) {
    if (!outcome.ok && observed.voters.length === 0) throw outcome.error;
    if (!outcome.ok) results.joinFailures[outcome.name] = failureText(outcome.error);
  }
  const ready = names.filter((name) => results.joinFailures[name] === undefined);
  const machines = await requireMachines(ws, ws.cluster(), ready);
  const targets = machines.map((machine) => [machine, owners.get(machine.name) as Group] as const);
  const outcomes = await setUpAll(ctx, targets);
  const changes: Record<string, string> = {};
  for (const [at, [{ name, tags }, { mark }]] of targets.entries())
    if (outcomes[at] === null) changes[name] = mark;
    // A machine that the group did not create may already be in service. So may one that belt could not log in to.
    else if (
      tags[SPEC_TAG] !== undefined &&
      observed.members.get(name)?.mark === mark &&
      outcomes[at]?.error.code === 'remote_command'
    )
      changes[name] = SETUP_FAILED;
  groupState.update({ history: { ...groupState.current.history, setups: setupsOf(observed, changes) } });
  const failures = targets.flatMap(([{ name }, group], at) => (outcomes[at] ? [{ ...outcomes[at], name, group }] : []));
  for (const [group, those] of Map.groupBy(failures, (failure) => failure.group.name)) {
    const why = reportFailures(ctx, those);
    if (observed.voters.length === 0) throw those[0]?.error;
    results.rejectedSpecs[group] = why;
  }
}
