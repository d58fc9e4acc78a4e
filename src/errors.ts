/**
 * The one error hierarchy of belt. What goes wrong where a person can act on it is a `BeltError`: a stable code (listed
 * in error-codes.ts), the machine it concerns, the cause, and what to type next.
 * A broken assumption of ours is a plain `Error` from {@link assert}; it is never caught to be handled.
 */
import { ERROR_CODES, type ErrorCode, type ExitCode } from './error-codes.ts';
import { formatHint, type Hint, type HintInput, toHint } from './hint.ts';

export { ERROR_CODES, type ErrorCode, EXIT, type ExitCode } from './error-codes.ts';
export { cmd, type HintInput } from './hint.ts';

/** A word as it was typed, and what was meant by it. */
export interface Slip {
  readonly typed: string;
  readonly meant?: string | undefined;
}

export interface BeltErrorDetails {
  /** The machine, node or file it concerns. */
  readonly machine?: string | undefined;
  /** What the operator can do about the error. */
  readonly hint?: HintInput | undefined;
  /** An alias of `hint`. */
  readonly next?: HintInput | undefined;
  /** A complete shell command to suggest. belt's own errors use `hint`. */
  readonly line?: string | undefined;
  /** A word of the line that is wrong and, where it is known, what belongs there: so the line can be typed again. */
  readonly slip?: Slip | undefined;
  /** What the far side calls it, such as `InvalidAMIName.Duplicate`: for decisions, never shown by itself. */
  readonly reason?: string | undefined;
  readonly cause?: unknown;
  /** Overrides the code's own answer where the place of failure knows better. */
  readonly retryable?: boolean | undefined;
  /** How long the other side asked us to wait, milliseconds. */
  readonly retryAfterMs?: number | undefined;
  readonly result?: unknown;
}

/** A failure a person can act on. The message says what failed and why, on one line, without secrets. */
export class BeltError extends Error {
  readonly code: ErrorCode;
  readonly machine: string | undefined;
  readonly hint: Hint | undefined;
  /** The hint as one line of text. */
  readonly next: string | undefined;
  /** Whether `next` is a line that stands as it is. */
  readonly isLine: boolean;
  readonly slip: Slip | undefined;
  readonly reason: string | undefined;
  readonly retryable: boolean;
  readonly retryAfterMs: number | undefined;
  /** The result of a library call that has run to its end, but has failed in part or as a whole. */
  readonly result: unknown;

  constructor(code: ErrorCode, message: string, details: BeltErrorDetails = {}) {
    super(message, details.cause === undefined ? {} : { cause: details.cause });
    this.name = 'BeltError';
    this.code = code;
    this.machine = details.machine;
    const { line, hint = line === undefined ? details.next : { commands: [[{ shell: line }]], verbatim: true } } =
      details;
    this.hint = hint === undefined ? undefined : toHint(hint);
    this.next = hint === undefined ? undefined : formatHint(hint);
    this.isLine = this.hint?.verbatim === true;
    this.slip = details.slip;
    this.reason = details.reason;
    this.retryable = details.retryable ?? ERROR_CODES[code].retryable;
    this.retryAfterMs = details.retryAfterMs;
    this.result = details.result;
  }

  /** The status a command that ends with this error exits with. */
  get exit(): ExitCode {
    return ERROR_CODES[this.code].exit;
  }

  /** The same failure as plain data, for `--json` and for the wire between agents and operators. */
  toJSON(): { code: ErrorCode; message: string; machine: string | null; next: string | null } {
    return { code: this.code, message: this.message, machine: this.machine ?? null, next: this.next ?? null };
  }
}

/** Whether `value` is a `BeltError`, and of `code` where one is given. */
export function isBeltError(value: unknown, code?: ErrorCode): value is BeltError {
  return value instanceof BeltError && (code === undefined || value.code === code);
}

/** Anything thrown as a `BeltError`: itself, or wrapped under `code` with its message and as the cause. */
export function asBeltError(value: unknown, code: ErrorCode = 'failed', details: BeltErrorDetails = {}): BeltError {
  if (value instanceof BeltError) return value;
  return new BeltError(code, value instanceof Error ? value.message : String(value), { ...details, cause: value });
}

/** The same failure, with a sentence about what it leaves behind. Anything else that was thrown is returned as it is. */
export function withConsequence(thrown: unknown, consequence: string): unknown {
  if (!(thrown instanceof BeltError)) return thrown;

  const { code, message, machine, hint, slip, reason, retryable, retryAfterMs } = thrown;
  const details = { machine, hint, slip, reason, retryable, retryAfterMs, cause: thrown };
  return new BeltError(code, `${message.replace(/\.$/, '')}. ${consequence}`, details);
}

/** What was thrown, for who goes on in spite of a failure. What is none is thrown again: a bug, an interruption. */
export function failureIn(thrown: unknown): BeltError {
  if (!(thrown instanceof BeltError) || thrown.code === 'interrupted') throw thrown;
  return thrown;
}

/**
 * Throws a plain `Error` when something belt takes for granted does not hold: a bug, not a condition. Where it is asked
 * for each of thousands, `what` is a function: to put words together costs more than the question.
 */
export function assert(condition: unknown, what: string | (() => string)): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${typeof what === 'string' ? what : what()}`);
}

/** One machine's share of a bulk operation: one failure never hides another's success. */
export type Outcome<T = void> =
  | { readonly name: string; readonly ok: true; readonly value: T; readonly note?: string | undefined }
  | { readonly name: string; readonly ok: false; readonly error: BeltError };

/** The `reason` of an error about a cluster whose agents have not formed a swarm. */
export const NO_SWARM = 'no swarm';

/** The `reason` of a refused recovery whose machines or swarm are not lost. */
export const STILL_RUNNING = 'still running';

/** The `reason` of a relocation whose target lacks the quota or capacity for its machines. */
export const TARGET_FULL = 'target full';

/** The `reason` of an error about a bastion that did not accept the TCP connection in time, and may be off. */
export const SILENT_BASTION = 'silent bastion';

/** The `reason` of an error about an SSH server that turns connections away for now. */
export const BUSY_SERVER = 'busy server';

/** The `reason` of an `unreachable` error about an agent. */
export const CONNECT_FAILURE = {
  /** No TCP connection in time. The machine is off, or a firewall drops the packets. */
  timedOut: 'connect timeout',
  /** The machine is running, but nothing listens on the port. */
  refused: 'ECONNREFUSED',
  /** The machine accepted the connection, but did not finish the TLS handshake in time. */
  slow: 'handshake timeout',
  /** The SSH server at the end of the tunnel is running, but does not allow forwarding. */
  notForwarded: 'forwarding prohibited',
} as const;

/** Whether the machine accepted the connection, and then did not respond in time. */
export function isSlowResponse(error: unknown): boolean {
  return isBeltError(error) && (error.code === 'timeout' || error.reason === CONNECT_FAILURE.slow);
}

/** Whether a machine's address did not react. Asking again at once would only repeat the wait. */
export const isSilence = ({ code, reason }: BeltError): boolean =>
  code === 'timeout' || (code === 'unreachable' && reason !== CONNECT_FAILURE.refused);

/** The `reason` of the error about a host that is a manager of another cluster. */
export const FOREIGN_MANAGER = 'manager of another cluster';

/** The `reason` of an error about a TLS peer that has not proved to be the expected machine. */
export const UNVERIFIED_PEER = 'unverified peer';

/** The `reason` of an error about a TLS peer that claims to be a manager of this cluster, but has an unknown CA. */
export const MANAGER_OF_OTHER_CA = 'manager of another CA';
