/** How far each log has been stored. The file is beside the logs, and is written after them. */
import * as v from 'valibot';

import { type FileStore, isNotFound, readWhole } from '../../files/file-store.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { type Gap, gapIn, type LogLine } from './log-line.ts';

const FILE = 'positions.json';
const BYTES_MAX = 32 << 20;

const Time = v.pipe(v.string(), v.isoTimestamp());
const Position = v.object({
  source: v.pipe(v.string(), v.regex(/^[a-z]+\/\w[\w.-]*$/)),
  task: v.string(),
  node: v.string(),
  /** The time of the last stored line. */
  time: v.nullable(Time),
  /** All lines before this time are stored. It also advances while the log is quiet. */
  completeAt: Time,
  /** When a run last tried to read the log. */
  triedAt: v.number(),
  isDone: v.boolean(),
  /** For a journal: which of the machines that have had its ID it belongs to. */
  incarnation: v.optional(v.number()),
});
export type Position = v.InferOutput<typeof Position>;

const Positions = v.object({ version: v.literal(1), ranAt: v.nullable(Time), logs: v.record(v.string(), Position) });
export type Positions = v.InferOutput<typeof Positions>;

/** Without a valid file every log is stored again, and readers drop the duplicates. Throws `state_newer`. */
export async function readPositions(store: FileStore): Promise<Positions> {
  const text = await readWhole(store, FILE, BYTES_MAX).then(String, (error: unknown) =>
    isNotFound(error) ? null : Promise.reject(error),
  );
  refuseNewerJson(text, 1, `${store.location}/${FILE}`);

  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Positions), text);
  return parsed.success ? parsed.output : { version: 1, ranAt: null, logs: {} };
}

export const writePositions = (store: FileStore, positions: Positions): Promise<void> =>
  store.put(FILE, Buffer.from(JSON.stringify(positions)));

/** The gap before `first`, the oldest line that a node still has. Null if the log reaches back to its position. */
export function rotationGap({ time, completeAt }: Position, first: LogLine): Gap | null {
  if (time === null || first.time <= time) return null;
  const from = completeAt < first.time ? completeAt : time;
  return gapIn(first, from, first.time, 'the log was rotated before it was read');
}
