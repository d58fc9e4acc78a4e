/** Warns about new machines whose preparation at boot has failed. Their bootstrap has done its work since. */
import type { Bootstrapped } from '../bootstrap/bootstrap-machine.ts';
import type { Outcome } from '../errors.ts';
import { quotation } from '../hint.ts';
import { compressNames } from '../range/compress.ts';
import type { WorkspaceView } from './workspace.ts';

/** Prints one warning for each distinct error. */
export function warnOfFailedPreparation(
  ws: Pick<WorkspaceView, 'tell'>,
  outcomes: readonly Outcome<Bootstrapped>[],
): void {
  for (const [error, affected] of Map.groupBy(outcomes, (one) => (one.ok ? one.value.preparationError : undefined))) {
    if (error === undefined) continue;

    const range = compressNames(affected.map(({ name }) => name));
    ws.tell(
      'preparation_failed',
      `The preparation at boot failed on ${range}, so belt installed the rest over SSH. ${range} reported: ${quotation(error)}`,
    );
  }
}
