/** What a command does when it meets agents below the minimum version. */
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { type AgentVersion, describeOldAgents, oldAgentsError } from '../../planning/swarm/agent-version.ts';
import { compressNames } from '../../range/compress.ts';
import { AgentCheck } from '../../swarm/client/agent-check.ts';
import type { Workspace } from '../../workspace/workspace.ts';

type Act<T> = (ws: Workspace) => Promise<T>;

type Attempt<T> = { readonly result: T } | { readonly old: readonly AgentVersion[] };

interface AttemptOptions {
  readonly checksAnswers: boolean;
  /** Machines whose agents do not stop the command. */
  readonly ignored: ReadonlySet<string>;
}

/**
 * Runs `act`, and interrupts it like Ctrl-C when it meets an old agent. Many steps tolerate a failed call, so they would
 * continue after an ordinary error.
 */
async function attempt<T>(ws: Workspace, act: Act<T>, { checksAnswers, ignored }: AttemptOptions): Promise<Attempt<T>> {
  const stop = new AbortController();
  const found = new Map<string, AgentVersion>();
  const onOldAgents = (agents: readonly AgentVersion[]): void => {
    for (const agent of agents) if (!ignored.has(agent.name)) found.set(agent.name, agent);
    if (found.size === 0) return;

    stop.abort(new BeltError('interrupted', describeOldAgents([...found.values()])));
    throw stop.signal.reason;
  };

  const agentCheck = new AgentCheck({ onOldAgents, checksAnswers, dryRun: ws.choice.dryRun === true });
  try {
    const result = await act(ws.with({ agentCheck }, { signal: AbortSignal.any([ws.signal, stop.signal]) }));
    if (found.size === 0) return { result };
  } catch (error) {
    if (found.size === 0 || ws.signal.aborted) throw error;
  }
  return { old: [...found.values()] };
}

/** Throws `refused` with the upgrade command as soon as `act` uses a swarm that has an old agent. */
export async function refuseOldAgents<T>(ws: Workspace, act: Act<T>): Promise<T> {
  const outcome = await attempt(ws, act, { checksAnswers: false, ignored: new Set() });
  if ('old' in outcome) throw oldAgentsError(outcome.old);
  return outcome.result;
}

/** For a recovery: upgrades the old agents that `act` meets, over SSH and without quorum, and runs it again. */
export async function upgradeOldAgents<T>(ws: Workspace, act: Act<T>): Promise<T> {
  if (ws.choice.dryRun) return preview(ws, act);

  const tried = new Set<string>();
  for (;;) {
    const outcome = await attempt(ws, act, { checksAnswers: true, ignored: tried });
    if ('result' in outcome) {
      if (tried.size > 0) await warnOfStoppedSchedule(ws.with({}));
      return outcome.result;
    }

    await upgrade(ws.with({}), outcome.old);
    for (const { name } of outcome.old) tried.add(name);
    ws.recent.clear();
  }
}

/** Status reports the schedule too, so a failure here must not fail the recovery. */
async function warnOfStoppedSchedule(ws: Workspace): Promise<void> {
  const { warnOfOldSchedule } = await import('../backup-store/old-schedule.ts');
  const { withSwarm } = await import('../../workspace/swarm-session.ts');
  await withSwarm(ws, ws.cluster(), (swarm) => warnOfOldSchedule(ws, swarm)).catch(failureIn);
}

/** Plans with the old agents. Throws `refused` if they lack a call that the plan requires. */
async function preview<T>(ws: Workspace, act: Act<T>): Promise<T> {
  const reported = new Set<string>();
  const onOldAgents = (agents: readonly AgentVersion[]): void => {
    const others = agents.filter(({ name }) => !reported.has(name));
    for (const { name } of others) reported.add(name);
    if (others.length > 0) ws.tell('agent_problem', `${describeOldAgents(others)} The recovery upgrades it first.`);
  };

  try {
    return await act(ws.with({ agentCheck: new AgentCheck({ onOldAgents, checksAnswers: true, dryRun: true }) }));
  } catch (error) {
    if (reported.size === 0 || !isBeltError(error, 'bad_request')) throw error;
    throw new BeltError('refused', 'A dry run cannot plan the recovery with agents that old', {
      cause: error,
      hint: {
        commands: [cmd`belt bootstrap ${compressNames([...reported])}`],
        text: 'Upgrade them with this command, which requires no quorum, or run the recovery without --dry-run.',
      },
    });
  }
}

/** A machine that cannot be upgraded must not block the recovery of the others. */
async function upgrade(ws: Workspace, agents: readonly AgentVersion[]): Promise<void> {
  const message = `${describeOldAgents(agents)} Upgrade it now? Tasks keep running.`;
  await ws.ask({ code: 'recover', message, default: true });

  const { bootstrapMachines } = await import('../machines/bootstrap-machines.ts');
  const names = agents.map(({ name }) => name);
  const failure = await bootstrapMachines(ws, names, { anew: false, restartEngine: false, acceptNewHostKey: false })
    .then((outcomes) => outcomeError(outcomes, 'upgraded'))
    .catch(failureIn);
  if (failure !== null) ws.tell('agent_problem', `The recovery continues with old agents: ${failure.message}`);
}
