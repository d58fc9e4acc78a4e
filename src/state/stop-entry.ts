/** The schema of an operator's decision to stop or start a machine. */
import * as v from 'valibot';

export const StopEntry = v.object({
  name: v.string(),
  /** The driver and the ID. */
  key: v.string(),
  /** The creation time, if the cloud reuses the ID. */
  incarnation: v.nullable(v.number()),
  /** False for a start, which ends an earlier stop. */
  isStopped: v.boolean(),
  /** Ms since 1970. */
  at: v.number(),
});
export type StopEntry = v.InferOutput<typeof StopEntry>;
