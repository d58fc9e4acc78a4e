/** Combines the failures of a bulk operation into one error. Pure. */
import { BeltError, FOREIGN_MANAGER, type Outcome } from '../errors.ts';
import { compressNames } from '../range/compress.ts';
import {
  type Command,
  commandWords,
  formatCommand,
  formatHint,
  type HintInput,
  toHint,
  withoutDestructive,
  withoutPlaceholders,
} from '../hint.ts';

/** The most failures that are listed. The rest are counted. */
const LISTED_MAX = 50;

/** One line for each distinct failure: the machines, the message and the hint. */
export function failureLines(outcomes: readonly Outcome<unknown>[]): string[] {
  const all = outcomes.filter((outcome) => !outcome.ok);
  // Ctrl-C is listed once for all machines.
  const interrupted = all.filter((outcome) => outcome.error.code === 'interrupted').map((outcome) => outcome.name);
  const failed = all.filter((outcome) => outcome.error.code !== 'interrupted');
  const reasons = [...Map.groupBy(failed, ({ error }) => `${error.message}\n${error.next ?? ''}`).values()];
  const lines = reasons.slice(0, LISTED_MAX).map((group) => {
    const { message, hint } = (group[0] as (typeof failed)[number]).error;
    const names = compressNames(group.map(({ name }) => name));
    return `  ${messageWithHint(withName(names, message), hint)}`;
  });
  const omitted = reasons.slice(LISTED_MAX).flat().length;
  if (omitted > 0) lines.push(`  … and ${omitted} more`);
  if (interrupted.length > 0) lines.push(`  interrupted: ${compressNames(interrupted)}`);
  return lines;
}

/** One message of a list, followed by its hint. Text from a machine or a file cannot imitate the hint. */
export function messageWithHint(message: string, hint: HintInput | undefined): string {
  const safe = message.replaceAll(/\(\s*next\s*:/gi, '(next');
  if (hint === undefined) return safe;
  const commands = toHint(hint).commands?.map((one) => withoutPlaceholders(withoutDestructive(one)));
  return `${safe} (next: ${formatHint({ ...toHint(hint), commands })})`;
}

/** An error as text that keeps its remedy. */
export const failureText = ({ message, hint }: BeltError): string => messageWithHint(message, hint);

function withName(name: string, message: string): string {
  return message.startsWith(`${name}:`) || message.startsWith(`${name} `) ? message : `${name}: ${message}`;
}

/**
 * The error that a bulk operation ends with, or null if nothing failed. A single machine keeps its own error. Otherwise
 * the code is `partly`, `failed` or `interrupted`. `action` is a past participle such as "started".
 */
export function outcomeError(
  outcomes: readonly Outcome<unknown>[],
  action: string,
  noun = 'machines',
): BeltError | null {
  const failed = outcomes.filter((outcome) => !outcome.ok);
  const first = failed[0];
  if (first === undefined) return null;
  if (outcomes.length === 1) return first.error;
  const text = `${failed.length} of ${outcomes.length} ${noun} were not ${action}:\n${failureLines(outcomes).join('\n')}`;
  const isInterrupted = failed.every(({ error }) => error.code === 'interrupted');
  const code = failed.length < outcomes.length ? 'partly' : isInterrupted ? 'interrupted' : 'failed';
  // A failure that a rerun cannot fix keeps its own hint.
  const hasSameCause = failed.every(({ error }) => error.code === first.error.code && error.next === first.error.next);
  const isForAll = first.error.code === 'config' || (failed.length === outcomes.length && !first.error.retryable);
  // The adoption of a manager covers the other hosts of its swarm.
  const adoption = failed.find(({ error }) => error.reason === FOREIGN_MANAGER)?.error.hint;
  const hint = adoption ?? (hasSameCause && isForAll ? first.error.hint : sharedCommand(failed));
  return new BeltError(code, text, {
    hint: hint ?? { rerun: true, text: `Rerun the command to retry the ${noun} that failed.` },
  });
}
/** If every failure suggests the same command for its own machine, that command for all of them. */
function sharedCommand(failed: readonly { readonly name: string; readonly error: BeltError }[]): Command | undefined {
  const range = compressNames(failed.map(({ name }) => name));
  const commands = failed.map(({ name, error: { hint, retryable } }) => {
    const [command = []] = hint?.commands ?? [];
    // A rerun fixes a temporary failure, and some commands take only one machine.
    const takesRange = !['', 'ssh', 'env', 'active'].includes(commandWords(command)[0] ?? '');
    const isShared = !retryable && takesRange && command.filter((one) => one === name).length === 1;
    return isShared ? command.map((one) => (one === name ? range : one)) : undefined;
  });
  return new Set(commands.map((one) => one && formatCommand(one))).size === 1 ? commands[0] : undefined;
}

/** Throws the error of the first machine that failed. */
export function throwFailure(outcomes: readonly Outcome<unknown>[]): void {
  for (const outcome of outcomes) if (!outcome.ok) throw outcome.error;
}
