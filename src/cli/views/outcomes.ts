/** Prints the outcomes of a bulk operation, and throws the error of its failures. */
import type { Outcome } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Joined } from '../../swarm/nodes/join.ts';
import type { Context } from '../command-context.ts';

/** An outcome as JSON. `error` is null on success. */
export function outcomeDocument(outcome: Outcome<unknown>) {
  return { name: outcome.name, ok: outcome.ok, error: outcome.ok ? null : outcome.error.toJSON() };
}

export interface OutcomeFormat<T> {
  /** A past participle for the error message, such as `joined`. */
  readonly pastTense: string;
  /** The text after a machine's name. */
  readonly line: (value: T, outcome: Done<T>) => string;
  /** Additional JSON fields. For a failed machine, `value` is null. */
  readonly fields?: (value: T | null, outcome: { readonly note?: string | undefined }) => object;
}

type Done<T> = Outcome<T> & { readonly ok: true };

/** Prints the outcomes. Throws a combined error if any failed. */
export function reportOutcomes<T>(ctx: Context, outcomes: readonly Outcome<T>[], format: OutcomeFormat<T>): void {
  const documents = outcomes.map((outcome) => ({
    ...outcomeDocument(outcome),
    ...format.fields?.(outcome.ok ? outcome.value : null, outcome.ok ? outcome : {}),
  }));
  ctx.ui.report(documents, (ui) => {
    for (const outcome of outcomes) if (outcome.ok) ui.text(`${outcome.name}: ${format.line(outcome.value, outcome)}`);
  });
  const error = outcomeError(outcomes, format.pastTense);
  if (error !== null) throw error;
}

/** As {@link reportOutcomes}, for operations without a result. */
export function reportDone(ctx: Context, outcomes: readonly Outcome[], pastTense: string): void {
  reportOutcomes(ctx, outcomes, {
    pastTense,
    line: (_value, { note }) => note ?? pastTense,
    fields: (_value, { note = null }) => ({ note }),
  });
}

/** As {@link reportOutcomes}, with Docker's wording for nodes that joined. */
export function reportJoined(ctx: Context, outcomes: readonly Outcome<Joined>[], pastTense: string): void {
  reportOutcomes(ctx, outcomes, {
    pastTense,
    line: ({ says }) => says,
    fields: (joined) => ({ role: joined?.role ?? null, already: joined?.already ?? null }),
  });
}
