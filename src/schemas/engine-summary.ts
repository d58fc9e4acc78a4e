/** What the leader last saw of Docker's nodes, so that a status report does not have to list thousands of them. */
import * as v from 'valibot';

const text = v.pipe(v.string(), v.maxLength(256));

export const EngineSummary = v.object({
  /** The names of the nodes, by engine version and role. */
  versions: v.array(v.object({ version: text, role: v.picklist(['manager', 'worker']), names: v.array(text) })),
  /** Docker's ids of the nodes that are not ready. */
  down: v.array(text),
  /** The nodes in which the leader's diagnosis has found something. Earlier releases send neither this nor the next. */
  suspects: v.optional(v.array(text)),
  /** The number of managers that Docker can lose. */
  tolerance: v.optional(v.nullable(v.number())),
});
export type EngineSummary = v.InferOutput<typeof EngineSummary>;
