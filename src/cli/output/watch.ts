/** `--watch` repeatedly clears the screen and prints a list. */
import { setTimeout as sleep } from 'node:timers/promises';

import { EXIT } from '../../errors.ts';
import type { Ui } from './ui.ts';

/** The refresh interval, in ms. */
const PAUSE_MS = 2_000;
const CLEAR = '\u001b[H\u001b[2J\u001b[3J';

/** Runs `refresh` repeatedly until the signal aborts. Errors are printed, and the next refresh retries. */
export async function watch(
  refresh: () => Promise<unknown>,
  ui: Ui,
  clears: boolean,
  signal: AbortSignal,
): Promise<number> {
  while (!signal.aborted) {
    if (clears) void ui.raw('stdout', CLEAR);
    try {
      await refresh();
      await sleep(PAUSE_MS, undefined, { signal });
    } catch (error) {
      if (signal.aborted) break;
      ui.error(error);
      await sleep(PAUSE_MS, undefined, { signal }).catch(() => undefined);
    }
  }
  return EXIT.done;
}
