/** V8 lets tens of MB of dead buffers pile up during a transfer, which a small manager cannot spare. */

const COLLECT_BYTES = 4 * 1024 * 1024;
type Collector = (how: { type: 'minor' }) => void;

let spent = 0;
let collect: Collector | undefined;

/** Counts the bytes of a chunk that was streamed, and frees the dead ones every few MB. */
export function noteSpent(bytes: number): void {
  spent += bytes;
  if (spent < COLLECT_BYTES) return;
  spent = 0;
  collect ??= exposeCollector();
  collect({ type: 'minor' });
}

/** V8 shows its collector only to contexts that are created while the flag is on. */
function exposeCollector(): Collector {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  setFlagsFromString('--expose-gc');
  const collector = process.getBuiltinModule('node:vm').runInNewContext('gc') as Collector;
  setFlagsFromString('--no-expose-gc');
  return collector;
}
