/** Ends a traced command with its critical path and its timeouts. */
import type { Channel } from 'node:diagnostics_channel';

import type { GlobalFlags } from '../args/global-options.ts';
import type { Ui } from '../output/ui.ts';
import { criticalPathLines, timeoutLines } from './critical-path.ts';
import { Trace } from './trace.ts';

export interface TracedCommand {
  run<T>(act: () => Promise<T>): Promise<T>;
  end(): void;
}

/** `subscribers` get the lines about the timeouts, with or without `--debug`. */
export function traceCommand(path: string, flags: GlobalFlags, ui: Ui, subscribers: Channel): TracedCommand {
  const trace = new Trace();
  return {
    run: (act) => trace.run(`belt ${path}`, act),
    end() {
      const timeouts = timeoutLines(trace.timeouts);
      subscribers.publish(timeouts);
      // With --json alone, scripts parse an error from stderr.
      if (!flags.debug || (flags.json && flags.progress !== 'json') || trace.command === null) return;

      for (const line of criticalPathLines(trace.command)) ui.note(line);
      if (timeouts.length === 0) ui.note('No timeout was reached');
      for (const line of timeouts) ui.note(`Timeout reached in ${line}`);
    },
  };
}
