/** An agent's report about its engine, and the leader's response. */
import * as v from 'valibot';

import { EngineFacts } from '../../schemas/engine-facts.ts';

const text = v.pipe(v.string(), v.maxLength(256));

/** The engine's certificate with any intermediates (PEM), and its signature of {@link proofText}. */
export const EngineProof = v.object({
  certificate: v.pipe(v.string(), v.maxLength(16_384)),
  /** Base64. */
  signature: v.pipe(v.string(), v.maxLength(1024)),
});
export type EngineProof = v.InferOutput<typeof EngineProof>;

/** An engine's status, as reported by its agent. */
export const EngineReport = v.object({
  version: v.nullable(text),
  /** `absent` means that the engine is unreachable. */
  swarm: v.picklist(['absent', 'inactive', 'pending', 'active', 'locked', 'error']),
  dockerId: v.nullable(text),
  isManager: v.boolean(),
  /** The swarm's ID, join tokens and autolock setting. Only a manager's engine reports these. */
  tokens: v.nullable(
    v.object({ swarmId: text, worker: text, manager: text, autolock: v.optional(v.boolean(), false) }),
  ),
  /** If an expired certificate keeps the engine from resuming its swarm, the time of its last Swarm write, in ms. */
  expired: v.optional(v.nullable(v.pipe(v.number(), v.integer(), v.minValue(0)))),
  /** The engine joined its swarm independently of this agent. */
  byHand: v.optional(v.boolean()),
  /** Agents of earlier releases do not send them. */
  facts: v.optional(EngineFacts),
  /** Proof that the engine is `dockerId`, signed with the nonce from the last response. */
  proof: v.optional(v.nullable(EngineProof), null),
});
export type EngineReport = v.InferOutput<typeof EngineReport>;

/** To be signed by the engine with the next report. */
const nonce = v.optional(text);

/** The agent's next action, after which it reports again. */
export const Assignment = v.variant('act', [
  /** `settled` means that no action is pending either, so the agent need not report again soon. */
  v.object({
    act: v.literal('none'),
    settled: v.boolean(),
    /** Every manager is healthy in both Raft groups. Leaders of belt 0.7 never set it. */
    isHealthy: v.optional(v.boolean()),
    nonce,
    /** The addresses of Docker's reachable managers, while Docker has yet to promote this node. */
    promoteThrough: v.optional(v.array(text)),
  }),
  /** Create the swarm as its first manager. `pools` applies unless the node's own configuration specifies pools. */
  v.object({ act: v.literal('init'), pools: v.optional(v.array(text), []) }),
  v.object({ act: v.literal('join'), token: text, managers: v.array(text), nonce }),
  /** Leave a swarm that has continued without this engine. */
  v.object({ act: v.literal('leave') }),
]);
export type Assignment = v.InferOutput<typeof Assignment>;
