/**
 * The one loop that repairs Docker's engines: read, diagnose, apply the cheapest repair, and read again. It ends when no
 * finding has a repair left that it may run, or at the deadline. Each repair runs at most once for each finding.
 */
import { monotonicMs } from '../../concurrency/clock.ts';
import { pausePoll, pollDelayMs } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { BeltError } from '../../errors.ts';
import { describeFindings, describeRepairs } from '../../planning/engines/describe.ts';
import { diagnoseEngines } from '../../planning/engines/diagnose.ts';
import {
  attemptKey,
  type EngineDiagnosis,
  type EngineFinding,
  isRunnable,
  type ObservedEngines,
} from '../../planning/engines/findings.ts';
import { nextBatch, patienceFor, type RepairBatch } from '../../planning/engines/next-repairs.ts';
import type { SwarmAccess } from '../client/access.ts';
import { applyRepair } from './apply-repair.ts';
import { type ReadOptions, readEngines } from './read-engines.ts';

const SLOWEST_POLL_MS = 1_000;

export interface EngineState extends EngineDiagnosis {
  readonly observed: ObservedEngines;
}

export interface LoopOptions extends Omit<ReadOptions, 'rows'> {
  /** When to give up, in monotonic ms. A repair that has begun is finished. */
  readonly deadline: number;
  /** The findings to act on. By default those of `nodes` and of the swarm as a whole, or all. */
  readonly concerns?: (finding: EngineFinding) => boolean;
  /** Returns those of the unsafe repairs that may run. Without it, only safe ones do. */
  readonly consent?: (
    findings: readonly EngineFinding[],
    observed: ObservedEngines,
  ) => Promise<readonly EngineFinding[]>;
  /** Ends the loop although findings are left. */
  readonly isDone?: (state: EngineState) => boolean;
  /** The caller has already waited for the nodes. */
  readonly hasWaited?: boolean;
  readonly report?: ((progress: { readonly note: string }) => void) | undefined;
}

/** `findings` are those that remain, and that the options concern. */
export interface RepairResult extends EngineState {
  /** The repairs that have run without an error. */
  readonly applied: readonly EngineFinding[];
  readonly failures: readonly BeltError[];
}

const keyOf = (finding: EngineFinding): string => attemptKey(finding, finding.repair);

class RepairLoop {
  readonly #access: SwarmAccess;
  readonly #options: LoopOptions;
  readonly #tried = new Set<string>();
  /** Whether each unsafe repair may run. */
  readonly #consents = new Map<string, boolean>();
  /** When each wait began, in monotonic ms. */
  #waits = new Map<string, number>();
  /** The time that the operator has taken to answer, ms. It postpones the deadline. */
  #pausedMs = 0;
  readonly #applied: EngineFinding[] = [];
  readonly #failures: BeltError[] = [];

  constructor(access: SwarmAccess, options: LoopOptions) {
    this.#access = access;
    this.#options = options;
  }

  async run(): Promise<RepairResult> {
    const { deadline, isDone, report } = this.#options;
    for (let poll = 0; ; poll += 1) {
      const state = await this.#look();
      const result = { ...state, applied: this.#applied, failures: this.#failures };
      if (isDone?.(state) || monotonicMs() >= deadline + this.#pausedMs) return result;

      const batch = nextBatch(
        state.findings.filter((one) => this.#mayRun(one)),
        state.observed,
      );
      // The engines may change during a prompt, so a new look follows it.
      if (batch === null && (await this.#obtainConsent(state))) continue;

      const waits = state.findings.filter(({ repair }) => repair === 'wait');
      if (batch === null && waits.length === 0) return result;

      if (batch === null) report?.({ note: `waiting: ${describeFindings(waits)}` });
      else await this.#apply(batch, state.observed);
      await pausePoll(pollDelayMs(poll, state.observed.nodes.length, SLOWEST_POLL_MS), this.#access.signal);
    }
  }

  async #look(): Promise<EngineState> {
    const { nodes, suspects = [], concerns } = this.#options;
    // Docker's list can lag behind a repair, and does not show every fault.
    const touched = this.#applied.flatMap(({ node }) => node ?? []);
    const asked = suspects === 'all' ? suspects : [...suspects, ...touched];
    const observed = await readEngines(this.#access, { ...this.#options, suspects: asked });

    const isOwn = ({ node, cause }: EngineFinding): boolean =>
      nodes === undefined || (node === null ? cause !== 'dead-entry' : nodes.includes(node));
    const diagnose = (): EngineState => {
      const diagnosis = diagnoseEngines(observed, this.#tried);
      return { ...diagnosis, observed, findings: diagnosis.findings.filter(concerns ?? isOwn) };
    };

    this.#noteWaits(diagnose().findings);
    return diagnose();
  }

  /** A wait counts as tried once it has lasted for too long without interruption. */
  #noteWaits(findings: readonly EngineFinding[]): void {
    const now = monotonicMs();
    const hasStarted = this.#applied.some(({ repair }) => repair === 'start' || repair === 'restart');
    const waits = new Map<string, number>();

    for (const finding of findings.filter(({ repair }) => repair === 'wait')) {
      const since = this.#waits.get(keyOf(finding)) ?? now;
      waits.set(keyOf(finding), since);
      const isOver = this.#options.hasWaited === true && finding.node !== null;
      if (isOver || now - since >= patienceFor(finding, { hasStarted })) this.#tried.add(keyOf(finding));
    }
    this.#waits = waits;
  }

  #mayRun(finding: EngineFinding): boolean {
    return finding.isSafe || this.#consents.get(keyOf(finding)) === true;
  }

  /** Asks once about each unsafe repair. Returns whether one more may run. */
  async #obtainConsent({ findings, observed }: EngineState): Promise<boolean> {
    const unasked = findings.filter((one) => isRunnable(one.repair) && !one.isSafe && !this.#consents.has(keyOf(one)));
    if (unasked.length === 0) return false;

    const askedAt = monotonicMs();
    const granted = (await this.#options.consent?.(unasked, observed)) ?? [];
    this.#pausedMs += monotonicMs() - askedAt;
    for (const finding of unasked) this.#consents.set(keyOf(finding), granted.includes(finding));
    return granted.length > 0;
  }

  async #apply({ repair, findings }: RepairBatch, observed: ObservedEngines): Promise<void> {
    const access = this.#access;
    const { limit, signal } = access;
    this.#options.report?.({ note: describeRepairs(findings) });

    const act = async (finding: EngineFinding): Promise<void> => {
      this.#tried.add(keyOf(finding));
      await applyRepair(repair, { access, finding, observed });
      this.#applied.push(finding);
    };
    const outcomes = await runAll(findings, act, { limit, signal, nameOf: keyOf });
    signal.throwIfAborted();
    this.#failures.push(...outcomes.flatMap((one) => (one.ok ? [] : one.error)));
    this.#waits.clear();
  }
}

/** A failed repair is a part of the result. Rejects only if no manager's agent answers, or if `consent` does. */
export const runRepairs = (access: SwarmAccess, options: LoopOptions): Promise<RepairResult> =>
  new RepairLoop(access, options).run();
