/** A deploy token's request that the controller replace a service's tasks behind its load balancers. */
import * as v from 'valibot';

import { TOKEN_LEASE } from '../../planning/tokens/lease.ts';

export const ROLLOUT_RECORD = 'token-rollout';

const Id = v.pipe(v.string(), v.regex(/^[a-z0-9]{1,64}$/));

export const TokenRollout = v.object({
  version: v.literal(1),
  id: Id,
  /** The service's ID and stack. */
  service: Id,
  stack: v.pipe(v.string(), v.maxLength(128)),
  isUndo: v.boolean(),
  timeoutMs: v.pipe(v.number(), v.minValue(0), v.maxValue(TOKEN_LEASE.holdMs)),
  /** The manager whose controller has taken the request. */
  takenBy: v.nullable(v.string()),
  /** Null until it has ended, and then empty or the failure. */
  result: v.nullable(v.string()),
});
export type TokenRollout = v.InferOutput<typeof TokenRollout>;
