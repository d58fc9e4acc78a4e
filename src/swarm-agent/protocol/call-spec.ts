/** What a row of the table of calls (`calls.ts`) says. */
import * as v from 'valibot';

/** Who calls: the role in the client's certificate, `none` where there is no certificate. */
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
  /** It carries the CA's own signature, so that a manager may make it that the callee has never heard of. */
  readonly vouched?: boolean;
  /** One line for docs/internals/authorization.md. */
  readonly does: string;
}

export const nothing = v.object({});
export const changedReply = v.object({ changed: v.boolean() });
