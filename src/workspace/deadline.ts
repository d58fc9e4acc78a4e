/** The time limit of a deployment. */
import { BeltError } from '../errors.ts';
import { spanOf } from '../range/counted.ts';
import { CommandLink } from '../swarm/client/command-link.ts';
import type { Workspace } from './workspace.ts';

const DEFAULT_MS = 600_000;
/** The longest delay that a timer accepts. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Times are in ms of `performance.now()`. */
export class Deadline {
  readonly timeoutMs: number;
  /** The time at the end that is kept for the diagnosis and the rollback. */
  readonly reserveMs: number;
  readonly #isFixed: boolean;
  readonly #expiry = new AbortController();
  #end: number;
  #timer: NodeJS.Timeout | undefined;

  constructor(timeoutMs: number | undefined) {
    this.#isFixed = timeoutMs !== undefined;
    this.timeoutMs = timeoutMs ?? DEFAULT_MS;
    this.reserveMs = Math.min(this.timeoutMs / 3, 90_000);
    this.#end = performance.now() + this.timeoutMs;
    this.#arm();
  }

  get signal(): AbortSignal {
    return this.#expiry.signal;
  }

  get verdictBy(): number {
    return this.#end - this.reserveMs;
  }

  /** When the rollback must have ended. */
  get endBy(): number {
    return this.#end - this.reserveMs / 4;
  }

  /** Runs `act`, which has its own limit. Its time does not count against the default timeout. */
  async excluding<T>(act: () => Promise<T>): Promise<T> {
    if (this.#isFixed) return act();
    const began = performance.now();
    clearTimeout(this.#timer);
    try {
      return await act();
    } finally {
      this.#end += performance.now() - began;
      this.#arm();
    }
  }

  /** Adds a wait that a service's own settings require to the default timeout. */
  extend(ms: number): void {
    if (this.#isFixed) return;
    clearTimeout(this.#timer);
    this.#end += ms;
    this.#arm();
  }

  /** The limit for a wait inside {@link excluding}: `ms`, unless an explicit timeout ends at `by` first. */
  allowance(ms: number, by: number): number {
    return this.#isFixed ? Math.min(ms, by - performance.now()) : ms;
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
  }

  #arm(): void {
    const expire = (): void => this.#expiry.abort(new DOMException('The operation timed out', 'TimeoutError'));
    this.#timer = setTimeout(expire, Math.max(0, Math.min(TIMER_MAX_MS, this.#end - performance.now()))).unref();
  }
}

/** Runs `act` with a workspace that is aborted at the time limit and reuses its connections. Throws `timeout` then. */
export async function withinTimeout<T>(
  ws: Workspace,
  { timeoutMs: given, healthyMs }: { readonly timeoutMs: number | undefined; readonly healthyMs: number },
  act: (ws: Workspace, deadline: Deadline) => Promise<T>,
): Promise<T> {
  using deadline = new Deadline(given);
  const { timeoutMs, reserveMs, signal } = deadline;
  if (healthyMs >= timeoutMs - reserveMs)
    throw new BeltError(
      'usage',
      `--timeout ${spanOf(timeoutMs)} leaves no time for --healthy-for ${spanOf(healthyMs)} and a rollback`,
    );
  const ports = { ...ws.ports, signal: AbortSignal.any([ws.signal, signal]) };
  using own = new CommandLink();
  try {
    return await act(ws.with({ link: ws.choice.link ?? own }, ports), deadline);
  } catch (cause) {
    if (!signal.aborted || ws.signal.aborted || (cause instanceof BeltError && cause.code === 'failed')) throw cause;
    throw new BeltError('timeout', `Timed out after ${spanOf(timeoutMs)}`, {
      cause,
      hint: { rerun: true, text: 'Rerun the command to resume, with a longer --timeout if needed.' },
    });
  }
}
