/** The points at which `--debug` observes a command. They do nothing until a tracer is installed. */

/** A socket's counters. */
export interface Traffic {
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

export interface Tracer {
  phase<T>(title: string, act: () => Promise<T>): Promise<T>;
  wait(what: string, promise: Promise<unknown>): void;
  /** `limited` aborts with `outer`, or with `timer` after `ms`. */
  limit(ms: number, signals: Readonly<Record<'outer' | 'timer' | 'limited', AbortSignal>>): void;
  timeout(message: string): void;
  socket(socket: Traffic): void;
}

let installed: Tracer | null = null;

export function installTracer(tracer: Tracer): void {
  installed = tracer;
}

export const currentTracer = (): Tracer | null => installed;

/** Runs `act` as a part of the current phase, with a row of its own in the critical path. */
export function inPhase<T>(title: string, act: () => Promise<T>): Promise<T> {
  return installed === null ? act() : installed.phase(title, act);
}

/** Records that the current phase waits for `what`, and returns `promise`. `what` must contain no secret. */
export function waitingFor<T>(what: string, promise: Promise<T>): Promise<T> {
  installed?.wait(what, promise);
  return promise;
}
