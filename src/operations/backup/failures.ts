/** The errors of backup operations that have run to their end, for the CLI and the library. */
import { BeltError, cmd } from '../../errors.ts';

interface Drilled {
  readonly problems: readonly string[];
  readonly held: readonly unknown[];
}

export function drillFailure({ problems, held }: Drilled): BeltError | null {
  if (problems.length === 0) return null;
  return new BeltError(
    held.length === problems.length ? 'partly' : 'failed',
    `The drill failed.\n${problems.join('\n')}`,
    {
      hint: cmd`belt backup verify --read-data`,
    },
  );
}

export function pruneFailure({ warnings }: { readonly warnings: readonly string[] }): BeltError | null {
  if (warnings.length === 0) return null;
  return new BeltError('partly', warnings.join('\n'), { hint: 'The next prune tries again.' });
}
