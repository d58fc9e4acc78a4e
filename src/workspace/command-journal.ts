/**
 * The journal entry of a command whose steps have none of their own.
 *
 * Such a command may create the swarm, restore its quorum or end it. So the entry is written to the cluster's folder
 * before the first change, and stays there until the managers have stored its result. A later command sends what is left.
 */
import { untilAborted, within } from '../concurrency/clock.ts';
import { asBeltError, isBeltError } from '../errors.ts';
import { redact, secretsIn } from '../input/secrets.ts';
import type { Step } from '../planning/steps/step.ts';
import { INTERRUPTED } from '../schemas/journal-actions.ts';
import { clusterExists, clusterFiles } from '../state/cluster.ts';
import type { PendingRun } from './pending-journal.ts';
import type { ProposalJournal, ProposalOptions } from './propose.ts';
import type { Workspace } from './workspace.ts';

/** The managers may be down, so the command only waits this long for them, ms. */
const WAIT_MS = { begin: 1_500, end: 3_000, interrupted: 1_000 } as const;

/** Most commands change nothing, and do not load this. */
const loadRuns = () => import('./command-runs.ts');

export class CommandJournal implements ProposalJournal {
  readonly #ws: Workspace;
  #steps: readonly Step[] = [];
  #reason = '';
  /** Whether the entry is only in the folder so far. The managers cannot amend one. */
  #isAmendable = false;
  #run: PendingRun | null = null;
  /** Whether the cluster had managers before the first change. The command may destroy them all. */
  #hadSwarm = false;
  /** Cancels the first attempt to reach the managers. */
  readonly #ending = new AbortController();

  constructor(ws: Workspace) {
    this.#ws = ws;
  }

  /** Writes the entry. A later proposal adds its targets, unless the entry has been sent. */
  async begin(steps: readonly Step[], { summary, hasQuorum = true }: ProposalOptions): Promise<void> {
    if (steps.length === 0) return;
    if (this.#steps.length > 0) return this.#amend(steps);
    this.#steps = steps;
    this.#ws.unsaved.hasChangedCluster = true;

    const runs = await loadRuns();
    const ws = this.#ws;
    this.#reason = summary || runs.describeSteps(steps);
    const run = runs.newRun(ws, steps, this.#reason, null);
    this.#run = run;
    this.#hadSwarm = runs.hasManagers(ws);
    runs.saveRun(ws, run);
    this.#isAmendable = !this.#hadSwarm || !hasQuorum;
    if (this.#isAmendable) return;

    // On a slow link, the attempt continues beside the command.
    const sent = runs.sendRuns(ws, [run], AbortSignal.any([ws.signal, this.#ending.signal]));
    await untilAborted(sent, within(WAIT_MS.begin, ws.signal)).catch((error: unknown) => {
      if (!isBeltError(error)) throw error;
    });
    ws.signal.throwIfAborted();
  }

  /** A recovery only learns in its course which manager it rebuilds the swarm from. */
  async #amend(steps: readonly Step[]): Promise<void> {
    const runs = await loadRuns();
    if (!this.#isAmendable) return;

    this.#steps = [...this.#steps, ...steps];
    this.#run = runs.newRun(this.#ws, this.#steps, this.#reason, this.#run);
    runs.saveRun(this.#ws, this.#run);
  }

  /** Runs the command and ends its entry. With `sendsBacklog`, a success also sends the entries of earlier commands. */
  async around<T>(act: () => Promise<T>, { sendsBacklog }: { readonly sendsBacklog: boolean }): Promise<T> {
    const result = await act().catch(async (error: unknown) => {
      await this.#end(this.#describeFailure(error));
      throw error;
    });

    if (this.#run !== null) await this.#end(null);
    else if (sendsBacklog) await this.#sendBacklog();
    return result;
  }

  #describeFailure(error: unknown): string {
    const { signal, ports } = this.#ws;
    if (signal.aborted || isBeltError(error, 'interrupted')) return INTERRUPTED;
    return redact(asBeltError(error).message, secretsIn(ports.env));
  }

  async #end(failure: string | null): Promise<void> {
    const ws = this.#ws;
    if (this.#run === null) return;
    this.#ending.abort();
    this.#isAmendable = false;

    const runs = await loadRuns();
    const run = runs.endedRun(ws, this.#run, failure);
    runs.saveRun(ws, run);
    // The command that forms the swarm sends these entries.
    if (!this.#hadSwarm && !runs.hasManagers(ws)) return runs.forgetOldRuns(ws);

    const limit = ws.signal.aborted
      ? within(WAIT_MS.interrupted, new AbortController().signal)
      : within(WAIT_MS.end, ws.signal);
    const earlier = runs.endedRuns(ws).filter(({ id }) => id !== run.id);
    await runs.sendRuns(ws, [...earlier, run], limit);
  }

  async #sendBacklog(): Promise<void> {
    const ws = this.#ws;
    if (ws.choice.dryRun || !clusterExists(ws.home, ws.clusterName)) return;

    const { readPendingRuns, hasEnded } = await import('./pending-journal.ts');
    const ended = readPendingRuns(clusterFiles(ws.home, ws.clusterName).folder).filter(hasEnded);
    if (ended.length > 0) await (await loadRuns()).sendRuns(ws, ended, within(WAIT_MS.end, ws.signal));
  }
}
