/** Journals a command after it has run, because it may create the swarm or restore the quorum that the journal needs. */
import { asBeltError, isBeltError } from '../errors.ts';
import type { Workspace } from './workspace.ts';
import { redact, secretsIn } from '../input/secrets.ts';

/** The command may have stopped the managers, so the attempt is short, ms. */
const JOURNAL_MS = 3_000;

/** Runs `act`, and journals what it has proposed. Without a swarm or a quorum there is no entry. */
export async function withCommandJournal<T>(ws: Workspace, act: () => Promise<T>): Promise<T> {
  try {
    const result = await act();
    await record(ws, null);
    return result;
  } catch (error) {
    if (!isBeltError(error, 'protected')) await record(ws, redact(asBeltError(error).message, secretsIn(ws.ports.env)));
    throw error;
  }
}

async function record(origin: Workspace, failure: string | null): Promise<void> {
  const { ports, listener, choice, command } = origin;
  const { proposed: steps = [] } = choice;
  if (steps[0] === undefined || ports.signal.aborted) return;
  const { agentCache, withSwarm } = await import('./swarm-session.ts');
  const { journalDecision } = await import('../swarm/records/journal.ts');
  const signal = AbortSignal.any([ports.signal, AbortSignal.timeout(JOURNAL_MS)]);
  const ws = origin.with({}, { signal, listener: { ...listener, tell: () => undefined } });
  const entry = {
    // The prefix keeps these entries apart from the steps that an interrupted operation resumes from.
    action: `belt ${command}`,
    on: [...new Set(steps.flatMap(({ on }) => on))],
    why: [...new Set(steps.map(({ why }) => why))].join('; '),
  };
  try {
    const cluster = ws.cluster();
    if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return;
    await withSwarm(ws, cluster, async (swarm) => {
      const survey = await swarm.survey();
      if (survey.reachable.length * 2 > survey.voters.length) await journalDecision(swarm, entry, failure);
    });
  } catch (error) {
    if (!isBeltError(error) && !signal.aborted) throw error;
  }
}
