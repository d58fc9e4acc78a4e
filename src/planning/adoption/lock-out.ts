/** The steps that end the access of a stolen computer, once its folder is recreated. Pure. */
import { cmd, type Command, formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';

export interface Exposure {
  /** Machines that did not get the new SSH key. */
  readonly absent: readonly string[];
  /** Whether belt has found the lost folder's SSH key among the authorized ones. */
  readonly knowsSshKey: boolean;
}

export interface LockOutStep {
  readonly text: string;
  readonly commands: readonly string[];
}

/** Credentials that could undo a later step come first. */
export function lockOutSteps({ absent, knowsSshKey }: Exposure): LockOutStep[] {
  const steps: LockOutStep[] = [];
  const add = (text: string, ...commands: Command[]): void =>
    void steps.push({ text, commands: commands.map(formatCommand) });

  const unknownKey = knowsSshKey ? '' : " Remove the lost folder's SSH key too, which belt could not identify.";
  add(`Revoke the cloud credentials and personal SSH keys that were on that computer.${unknownKey}`, cmd`belt access`);
  if (absent.length > 0)
    add(`Start ${compressNames(absent)} and rerun this command, or remove it. An absent node trusts the old keys.`);
  add('Replace every key that belt controls.', cmd`belt access lock-out`);
  return steps;
}
