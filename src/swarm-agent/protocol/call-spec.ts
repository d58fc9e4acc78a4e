/** The type of a row in the call table (`calls.ts`). */
import * as v from 'valibot';

/** The role in the client's certificate, or `none` without a certificate. */
export type Caller = 'operator' | 'reader' | 'deployer' | 'manager' | 'worker' | 'machine' | 'none';
export const CALLERS: readonly Caller[] = ['operator', 'reader', 'deployer', 'manager', 'worker', 'machine', 'none'];
export type Plane = 'node' | 'cluster' | 'join';

type Schema = v.GenericSchema;
/** One row of the table. */
export interface CallSpec {
  readonly plane: Plane;
  readonly roles: readonly Caller[];
  /** Whether it changes the cluster's state through Raft. */
  readonly write: boolean;
  readonly params: Schema;
  readonly result: Schema;
  /** The call carries the CA's signature, so it is accepted from a manager that the callee does not know. */
  readonly vouched?: boolean;
  /** What the call does, in one line. */
  readonly does: string;
}

export const emptyObject = v.object({});
export const changedReply = v.object({ changed: v.boolean() });
