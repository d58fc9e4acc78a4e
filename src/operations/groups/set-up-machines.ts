/** The `setup` step of a round: runs each group's packages, files and scripts on its machines. */
import type { SetupFailure } from '../../bootstrap/group-setup.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { asBeltError, type Outcome } from '../../errors.ts';
import { type Machine, SPEC_TAG } from '../../machines/machine.ts';
import { type Group, ownersOf } from '../../planning/groups/group.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import { SETUP_FAILED, setupsOf } from '../../planning/groups/setup-state.ts';
import { compressNames } from '../../range/compress.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { updateFirewalls } from '../../workspace/network/network-plan.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { bootstrapMachines } from '../machines/bootstrap-machines.ts';
import type { GroupContext } from './context.ts';
import { failureText } from '../../machines/outcome-error.ts';
import { setUpMachine, showSetupOutput } from '../lifecycle/set-up.ts';
import type { AdmitRequest } from '../lifecycle/admit.ts';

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
  return outcomes.filter(({ ok }) => !ok);
}

type SetUp = NonNullable<AdmitRequest['setUp']>;
/** Joins workers, each as soon as its setup has finished. */
export type AdmitWithSetup = (names: readonly string[], setUp: SetUp) => Promise<void>;

interface SetupStep {
  readonly results: SetupResults;
  readonly admit: AdmitWithSetup;
  /** The setups that have run in the background. */
  readonly early?: Map<string, SetupFailure | null> | undefined;
}

function setUpAll({ ws }: GroupContext, machines: readonly Machine[], setUp: SetUp): Promise<void> {
  return withSwarmAccess(ws, (access) =>
    ws.during('bootstrap', 'setting up machines', machines.length, async (report) => {
      await runAll(machines, (machine) => setUp(machine, access, report), {
        limit: access.limit,
        signal: ws.signal,
        nameOf: ({ name }) => name,
        onDone: (_outcome, done, failed) => report({ done, failed }),
      });
    }),
  );
}

/** Returns a failure or null for each machine that was reached. A stalled setup keeps no new worker from joining. */
async function runSetups(
  ctx: GroupContext,
  { members, voters }: ObservedState,
  names: readonly string[],
  { results, admit, early }: SetupStep,
): Promise<Map<string, SetupFailure | null>> {
  const { ws, desired, declared } = ctx;
  const owners = ownersOf(desired.groups);
  const outcomes = new Map([...(early ?? [])].filter(([name]) => names.includes(name)));
  for (const name of names) early?.delete(name);
  const setUp: SetUp = async (machine, access, report) => {
    const { name } = owners.get(machine.name) as Group;
    const group = { name, entry: declared.groups[name] ?? {} };
    const failure = await setUpMachine(ws, access, { machine, group }, report).catch((cause: unknown) => ({
      error: asBeltError(cause),
      output: [],
    }));
    outcomes.set(machine.name, failure);
    if (failure !== null) throw failure.error;
  };

  const due = names.filter((name) => !outcomes.has(name));
  const joining = due.filter((name) => owners.get(name)?.role !== 'none' && members.get(name)?.node === null);
  const workers = joining.filter((name) => owners.get(name)?.role === 'worker');
  const admitted = voters.length > 0 && workers.length > 1 ? workers : [];
  if (admitted.length > 0) await admit(admitted, setUp);
  for (const name of admitted) if (outcomes.get(name)) delete results.joinFailures[name];

  const others = due.filter((name) => !admitted.includes(name));
  if (others.length === 0) return outcomes;

  for (const outcome of await bootstrapFirst(
    ctx,
    joining.filter((name) => others.includes(name)),
  )) {
    if (!outcome.ok && voters.length === 0) throw outcome.error;
    if (!outcome.ok) results.joinFailures[outcome.name] = failureText(outcome.error);
  }
  const ready = others.filter((name) => results.joinFailures[name] === undefined);
  await setUpAll(ctx, await requireMachines(ws, ws.cluster(), ready), setUp);
  return outcomes;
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
  step: SetupStep,
): Promise<void> {
  const { ws, desired, groupState } = ctx;
  const { results } = step;
  const owners = ownersOf(desired.groups);
  const byName = await runSetups(ctx, observed, names, step);
  ws.signal.throwIfAborted();

  const reached = names.filter((name) => byName.has(name));
  const machines = await requireMachines(ws, ws.cluster(), reached);
  const targets = machines.map((machine) => [machine, owners.get(machine.name) as Group] as const);
  const outcomes = machines.map(({ name }) => byName.get(name));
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
