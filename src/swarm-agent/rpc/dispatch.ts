/** Dispatches a request: authorizes the caller, validates the parameters and runs the handler. */
import type { BeltError } from '../../errors.ts';
import { CALLS, type CallName, type CallResult, type CheckedParams } from '../protocol/calls.ts';
import { checked } from '../protocol/wire.ts';
import { authorize, type CallerIdentity } from './authorize.ts';

/** The bytes that precede a call's answer. */
export interface ResponseBody {
  /** Aborts at the deadline, when the caller cancels the call, and when the connection closes. */
  readonly signal: AbortSignal;
  /** Waits while the caller reads too slowly. Rejects if `signal` aborts. */
  write(bytes: Buffer): Promise<void>;
}

/** A session's own channel, after its call was answered. */
export interface Stream {
  /** Returns false if the connection is closed, or exceeds its buffer limit, which closes it. */
  send(event: unknown): boolean;
  onNote(handler: (body: unknown) => void): void;
  onClose(handler: () => void): void;
  /** Sends the error and closes the connection. */
  end(why: BeltError): void;
  /** `deadline` is in monotonic ms. */
  openBody(deadline: number): ResponseBody;
}

export interface CallContext {
  readonly call: CallName;
  readonly caller: CallerIdentity;
  /** The serial of the caller's certificate. Null if the caller presented none to this agent. */
  readonly serial: string | null;
  /** The caller's source address. Null if unknown. */
  readonly from: string | null;
  /** The manager that forwarded the call. Undefined for a direct call. */
  readonly passedOnBy?: string;
  /** The request ID of a write. Null if the caller specified none. */
  readonly request: string | null;
  /** When a retried request was first sent, by this agent's clock (ms since 1970). Null for a first attempt. */
  readonly first: number | null;
  /** When the caller stops waiting, monotonic ms. */
  readonly deadline: number;
  readonly stream: Stream;
}

/** The handler of one call. */
export type Handler<N extends CallName> = (params: CheckedParams<N>, context: CallContext) => Promise<CallResult<N>>;
/** Handlers by call name. */
export type Handlers<Names extends CallName = CallName> = { readonly [N in Names]: Handler<N> };
/** Returns the current handler of a call. Throws a `BeltError` with the reason if there is none. */
export type HandlerOf = <N extends CallName>(name: N) => Handler<N>;

/** Runs the handler. Rejects with `bad_request` (unknown call, bad parameters) or `forbidden` (caller, protocol). */
export async function dispatch(
  handlerOf: HandlerOf,
  call: string,
  params: unknown,
  protocol: 'call' | 'join',
  context: Omit<CallContext, 'call'>,
): Promise<unknown> {
  return handle(handlerOf, authorize(call, context.caller, protocol), params, context);
}

function handle<N extends CallName>(
  handlerOf: HandlerOf,
  call: N,
  params: unknown,
  context: Omit<CallContext, 'call'>,
): Promise<CallResult<N>> {
  const validParams = checked<(typeof CALLS)[N]['params']>(CALLS[call].params, params, call);
  return handlerOf(call)(validParams, { ...context, call });
}

/** The context of a call that an agent makes to its own handlers, at `from`; `deadline` in monotonic ms. */
export function ownCall(call: CallName, node: string, from: string | null, deadline: number): CallContext {
  const ignore = (): undefined => undefined;
  const openBody = (): ResponseBody => ({ signal: AbortSignal.abort(), write: () => Promise.resolve() });
  const stream = { send: () => false, onNote: ignore, onClose: ignore, end: ignore, openBody };
  const caller = { role: 'manager', name: node } as const;
  return { call, caller, serial: null, from, request: null, first: null, deadline, stream };
}
