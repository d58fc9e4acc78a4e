/** The point between an operation's checks and its first change. A dry run ends there. */
import type { Step } from '../planning/steps/step.ts';

export { stepOn } from '../planning/steps/step.ts';

export interface ProposalOptions {
  /** The reason in the journal. By default, it comes from the steps. */
  readonly summary?: string | undefined;
  /** False spares the wait for managers that are known to have no quorum. */
  readonly hasQuorum?: boolean | undefined;
}

/** Journals a command's proposals (command-journal.ts). */
export interface ProposalJournal {
  begin(steps: readonly Step[], options: ProposalOptions): Promise<void>;
}

interface Proposer {
  readonly choice: { readonly dryRun?: boolean | undefined; readonly journal?: ProposalJournal | undefined };
}

/** The result of a dry run. */
export interface Proposal {
  readonly steps: readonly Step[];
  readonly warnings?: readonly string[];
  /** Whether the operation would be refused without `--force`. */
  readonly refused?: boolean;
  /** Set if the former managers are running with a quorum, which `--yes` does not accept. */
  readonly requiresSplitBrain?: true;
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

/** Like {@link endDryRun}. Otherwise it journals the command, so call it after the prompts and before the first change. */
export function propose(ws: Proposer, steps: readonly Step[], options: ProposalOptions = {}): Promise<void> {
  endDryRun(ws, steps);
  return ws.choice.journal?.begin(steps, options) ?? Promise.resolve();
}
