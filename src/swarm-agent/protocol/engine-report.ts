/** What a node's agent reports of its engine, and what the leader answers. */
import * as v from 'valibot';

const text = v.pipe(v.string(), v.maxLength(256));

/** The engine's certificate (PEM, with those between it and the root) and its signature of {@link proofText}. */
export const EngineProof = v.object({
  certificate: v.pipe(v.string(), v.maxLength(16_384)),
  /** Base64. */
  signature: v.pipe(v.string(), v.maxLength(1024)),
});
export type EngineProof = v.InferOutput<typeof EngineProof>;

/** How an engine stands, told by its own agent. */
export const EngineReport = v.object({
  version: v.nullable(text),
  /** `absent`: it does not answer. */
  swarm: v.picklist(['absent', 'inactive', 'pending', 'active', 'locked', 'error']),
  dockerId: v.nullable(text),
  isManager: v.boolean(),
  /** Of a manager's engine only: the swarm it is in. */
  tokens: v.nullable(
    v.object({ swarmId: text, worker: text, manager: text, autolock: v.optional(v.boolean(), false) }),
  ),
  /** Of an engine whose certificate ran out, so that it takes up its swarm no more: when it wrote to it last, ms. */
  expired: v.optional(v.nullable(v.pipe(v.number(), v.integer(), v.minValue(0)))),
  /** The engine was in its swarm without this agent's doing. */
  byHand: v.optional(v.boolean()),
  /** That the engine is `dockerId`, signed for the nonce of the last answer. */
  proof: v.optional(v.nullable(EngineProof), null),
});
export type EngineReport = v.InferOutput<typeof EngineReport>;

/** To be signed by the engine with the next report. */
const nonce = v.optional(text);

/** What it shall do now; afterwards it reports again. */
export const Assignment = v.variant('act', [
  /** `settled`: nothing is to come either, so it need not report again soon. */
  v.object({ act: v.literal('none'), settled: v.boolean(), nonce }),
  /** Form the swarm, as its first manager, with these pools where its own configuration names none. */
  v.object({ act: v.literal('init'), pools: v.optional(v.array(text), []) }),
  v.object({ act: v.literal('join'), token: text, managers: v.array(text), nonce }),
  /** Leave a swarm that went on without it. */
  v.object({ act: v.literal('leave') }),
]);
export type Assignment = v.InferOutput<typeof Assignment>;
