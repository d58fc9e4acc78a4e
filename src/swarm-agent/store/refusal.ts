/** Types for applying a change: its position in the log, and the error that rejects it. */
import type { RefusalCode } from './records.ts';

/** A change the state does not allow; caught by `ClusterState.apply` and turned into a result. */
export class Refusal extends Error {
  readonly code: RefusalCode;

  constructor(code: RefusalCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** The log index and time of a change. */
export interface ApplyContext {
  readonly index: number;
  readonly at: number;
}
