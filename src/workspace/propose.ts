/** The point between an operation's checks and its first change. A dry run ends there. */
import type { Step } from '../planning/steps/step.ts';

export { stepOn } from '../planning/steps/step.ts';

interface Proposer {
  readonly choice: { readonly dryRun?: boolean | undefined; readonly proposed?: Step[] | undefined };
}

/** The result of a dry run. */
export interface Proposal {
  readonly steps: readonly Step[];
  readonly warnings?: readonly string[];
  /** Whether the operation would be refused without `--force`. */
  readonly refused?: boolean;
}

/** Ends a dry run with its plan. It is not a `BeltError`, so that no operation handles it as a failure. */
export class DryRun extends Error {
  readonly preview: Proposal;

  constructor(preview: Proposal) {
    super('The dry run has ended');
    this.preview = preview;
  }
}

/** Throws {@link DryRun} in a dry run. For an operation that writes its own journal entries. */
export function endDryRun({ choice }: Proposer, steps: readonly Step[]): void {
  if (choice.dryRun === true) throw new DryRun({ steps });
}

/** Like {@link endDryRun}. Otherwise the command's first proposal is journaled with its result (command-journal.ts). */
export function propose(ws: Proposer, steps: readonly Step[]): void {
  endDryRun(ws, steps);
  const { proposed } = ws.choice;
  if (proposed?.length === 0) proposed.push(...steps);
}
