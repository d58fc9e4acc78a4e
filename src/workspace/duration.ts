/** Spans of time as people write them. */
import { BeltError } from '../errors.ts';
import { durationDoubt, durationMs } from '../input/duration.ts';
import type { WorkspaceView } from './workspace.ts';

/** A day: more is a slip of the finger. */
const LONGEST_MS = 86_400_000;

/** `90s`, `10m`, `1h30m`, `500ms`, `5 min`, or plain seconds → milliseconds. Throws `usage`. */
export function parseDuration(text: string, flag: string): number {
  const ms = durationMs(text);
  if (!(ms > 0 && ms <= LONGEST_MS))
    throw new BeltError('usage', `Invalid duration '${text}' for --${flag}`, {
      hint: 'Use a value such as 90s, 10m or 1h, up to one day.',
    });
  return ms;
}

/** Warns if a long duration, such as a retention, is probably much shorter than intended. `name` is its key or flag. */
export function warnOfDuration(ws: Pick<WorkspaceView, 'tell'>, name: string, text: string | undefined): void {
  const doubt = durationDoubt(text ?? '');
  if (doubt !== null) ws.tell('value_doubtful', `${name}: ${doubt}`);
}
