/** What this process has recently measured of each agent, so that a command's later steps wait long enough. */
import { monotonicMs } from '../../concurrency/clock.ts';
import type { BeltError } from '../../errors.ts';
import type { AgentEndpoint } from './agent-client.ts';

type Agent = Pick<AgentEndpoint, 'machine' | 'address'>;

/** A wait is at least this many times the slowest recent response. */
const MARGIN = 4;
/** The longest wait that a measurement can cause, and how long a measurement counts, ms. */
const MEASURED = { maxWaitMs: 60_000, keptMs: 120_000 } as const;
/** Faster responses change no wait, and are not recorded, ms. */
const FAST_MS = 250;
/**
 * How long a failed retry spares the command's other steps a retry of their own, ms. It outlasts a recovery's checks.
 * Each step still makes its first attempt, so it finds a machine that has returned.
 */
const FAILURE_KEPT_MS = 120_000;

const keyOf = ({ machine, address }: Agent): string => `${machine} ${address}`;

class ResponseTimes {
  readonly #slowest = new Map<string, { readonly ms: number; readonly until: number }>();
  readonly #failures = new Map<string, { readonly error: BeltError; readonly until: number }>();

  recordResponse(agent: Agent, ms: number): void {
    this.#failures.delete(keyOf(agent));
    if (ms < Math.max(FAST_MS, this.#slowestMs(agent))) return;

    dropExpired(this.#slowest);
    this.#slowest.set(keyOf(agent), { ms, until: monotonicMs() + MEASURED.keptMs });
  }

  recordFailedRetry(agent: Agent, error: BeltError): void {
    dropExpired(this.#failures);
    this.#failures.set(keyOf(agent), { error, until: monotonicMs() + FAILURE_KEPT_MS });
  }

  /** The error of a retry that has just failed. */
  failedRetry(agent: Agent): BeltError | undefined {
    const failure = this.#failures.get(keyOf(agent));
    return failure !== undefined && failure.until > monotonicMs() ? failure.error : undefined;
  }

  /** Returns `baseMs`, or more if one of the agents has been slow. */
  timeoutFor(agents: readonly Agent[], baseMs: number): number {
    const slowestMs = Math.max(0, ...agents.map((agent) => this.#slowestMs(agent)));
    return Math.max(baseMs, Math.min(Math.ceil(MARGIN * slowestMs), MEASURED.maxWaitMs));
  }

  /** For a process that runs commands as if each had its own. */
  clear(): void {
    this.#slowest.clear();
    this.#failures.clear();
  }

  #slowestMs(agent: Agent): number {
    const slowest = this.#slowest.get(keyOf(agent));
    return slowest !== undefined && slowest.until > monotonicMs() ? slowest.ms : 0;
  }
}

function dropExpired(entries: Map<string, { readonly until: number }>): void {
  const now = monotonicMs();
  for (const [key, { until }] of entries) if (until <= now) entries.delete(key);
}

/** Each step of a command opens its own `Swarm`, so they share this. */
export const responseTimes = new ResponseTimes();
