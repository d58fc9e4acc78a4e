/** Records the phases, waits and timeouts of a command. Only a traced command loads this module. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners } from 'node:events';

import { monotonicMs } from '../../concurrency/clock.ts';
import { installTracer, type Tracer, type Traffic } from '../../concurrency/trace.ts';
import { type BeltError, CONNECT_FAILURE, isBeltError } from '../../errors.ts';
import { type Phase, secondsText, type Timeout, type Wait } from './critical-path.ts';

/** A command on thousands of machines records only the first ones. */
const MAX = { parts: 100_000, sockets: 10_000, timeouts: 100 } as const;

interface Scope {
  readonly trace: Trace;
  readonly title: string;
  readonly parts: (Phase | Wait)[];
}

const scopes = new AsyncLocalStorage<Scope>();

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function isTimeout(error: unknown): error is BeltError {
  if (!isBeltError(error)) return false;
  return error.code === 'timeout' || error.reason === CONNECT_FAILURE.timedOut || error.reason === CONNECT_FAILURE.slow;
}

export class Trace {
  readonly timeouts: Timeout[] = [];
  /** The outermost phase that has ended last. A command with --watch has one for each refresh. */
  command: Phase | null = null;
  readonly #sockets: Traffic[] = [];
  /** An error passes through every phase above its wait, and is recorded once. */
  readonly #seen = new WeakSet<Error>();
  #parts = 0;

  /** Runs `act` as a phase, which is a part of `parent`. Resolves and rejects as `act` does. */
  async run<T>(title: string, act: () => Promise<T>, parent?: Scope): Promise<T> {
    installTracer(TRACER);
    const scope: Scope = { trace: this, title, parts: [] };
    const start = { startMs: monotonicMs(), cpuMs: cpuMs(), bytes: this.#bytes() };
    try {
      return await scopes.run(scope, act);
    } catch (error) {
      this.addFailure(scope, error);
      throw error;
    } finally {
      const used = { cpuMs: cpuMs() - start.cpuMs, bytes: this.#bytes() - start.bytes };
      const phase = { title, startMs: start.startMs, endMs: monotonicMs(), ...used, parts: scope.parts };
      if (parent === undefined) this.command = phase;
      else this.addPart(parent, phase);
    }
  }

  addPart({ parts }: Scope, part: Phase | Wait): void {
    this.#parts += 1;
    if (this.#parts <= MAX.parts) parts.push(part);
  }

  addSocket(socket: Traffic): void {
    if (this.#sockets.length < MAX.sockets) this.#sockets.push(socket);
  }

  addTimeout({ title }: Scope, message: string): void {
    if (this.timeouts.length < MAX.timeouts) this.timeouts.push({ message, phase: title });
  }

  addFailure(scope: Scope, error: unknown): void {
    if (!isTimeout(error) || this.#seen.has(error)) return;
    this.#seen.add(error);
    this.addTimeout(scope, error.message.split('\n')[0] ?? '');
  }

  #bytes(): number {
    return this.#sockets.reduce((total, { bytesRead, bytesWritten }) => total + bytesRead + bytesWritten, 0);
  }
}

/** Passes each event to the trace of the command that caused it. A process may run untraced commands too. */
const TRACER: Tracer = {
  phase(title, act) {
    const scope = scopes.getStore();
    return scope === undefined ? act() : scope.trace.run(title, act, scope);
  },

  wait(title, promise) {
    const scope = scopes.getStore();
    if (scope === undefined) return;

    const startMs = monotonicMs();
    const end = (): void => scope.trace.addPart(scope, { title, startMs, endMs: monotonicMs() });
    promise.then(end, (error: unknown) => {
      end();
      scope.trace.addFailure(scope, error);
    });
  },

  limit(ms, { outer, timer, limited }) {
    const scope = scopes.getStore();
    if (scope === undefined) return;

    // The timer also fires after the work has ended. Only work that is still waiting listens to the signal.
    timer.addEventListener('abort', () => {
      if (!outer.aborted && getEventListeners(limited, 'abort').length > 0)
        scope.trace.addTimeout(scope, `A time limit of ${secondsText(ms)} cancelled a wait`);
    });
  },

  timeout(message) {
    const scope = scopes.getStore();
    scope?.trace.addTimeout(scope, message);
  },

  socket: (socket) => scopes.getStore()?.trace.addSocket(socket),
};
