/** The request of `belt recover`, and the command that repeats it. */
import { type Command, RECOVER } from '../../../hint.ts';
import type { RecoveryChoice } from '../../../planning/recovery/recover/plan.ts';
import { relocateFlags } from '../../../planning/recovery/relocate-regions.ts';
import type { DestinationChoice } from '../../backup-store/destination.ts';

export interface RecoverRequest extends RecoveryChoice {
  /** Where the backups are, and their key. */
  readonly backups: DestinationChoice;
  /** Whether a relocation continues if the backups cannot be opened. */
  readonly withoutBackups?: boolean | undefined;
  /** Whether a rebuild or a restore continues although the former managers are running. */
  readonly allowSplitBrain?: boolean | undefined;
  /** Whether a person may be answering, who can give up a region and accept a loss of data without a flag. */
  readonly isInteractive: boolean;
  /** How long the services may take to become healthy, ms. */
  readonly timeoutMs: number;
}

/** The command that runs `request` without a prompt. */
export function recoverCommand(
  { relocate = [], allowFrom, onto = [], backups, withoutBackups, allowSplitBrain }: RecoverRequest,
  { losesData }: { readonly losesData: boolean },
): Command {
  const { location: from, identity, endpoint, region } = backups;
  const words = relocateFlags(relocate);
  for (const [name, value] of Object.entries({ from, identity, endpoint, region, 'allow-from': allowFrom }))
    if (value != null) words.push(`--${name}`, value);
  for (const host of onto) words.push('--onto', host);

  if (backups.key !== undefined) words.push('--store-key');
  if (withoutBackups) words.push('--without-backups');
  if (allowSplitBrain) words.push('--allow-split-brain');
  if (losesData) words.push('--allow-data-loss');
  return [...RECOVER, ...words, '--yes'];
}
