/** The errors with which `belt recover` ends. */
import { BeltError, cmd } from '../../../errors.ts';
import { describeFaults } from '../../../planning/recovery/recover/describe.ts';
import type { RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import type { Step } from '../../../planning/steps/step.ts';
import { type Problem, problemLine } from '../../../planning/problems/problem.ts';

export function noTargetError(facts: RecoveryFacts, places: readonly string[], rejection?: string): BeltError {
  const hasAnswer = facts.nodes.some(({ condition }) => condition !== 'unreachable');
  const cause = facts.outages[0]?.error.message;
  const advice = hasAnswer
    ? 'belt has found no region for its nodes.'
    : `No cloud answers either${cause ? ` (${cause})` : ''}, so check your own connection and credentials first.`;

  return new BeltError('refused', [describeFaults(facts, places), rejection ?? []].flat().join('\n'), {
    hint: {
      commands: [cmd`belt doctor`],
      text: `${advice} To choose a region or another cloud yourself, pass --relocate ${places.join()}=[DRIVER:]REGION.`,
    },
  });
}

/** Adds what is wrong to the error of a plan that cannot begin. `belt doctor` would only lead back to `belt recover`. */
export function withFaults(error: BeltError, summary: string): BeltError {
  const { code, message, reason, hint } = error;
  const lacksBackup = reason === 'not_found' && hint?.commands === undefined;
  return new BeltError(code, `${summary}\n${message}`, {
    cause: error,
    reason,
    hint: lacksBackup ? { ...hint, commands: [cmd`belt backup ls`] } : hint,
  });
}

/** Adds why the steps did not succeed. The error is `partly` once a step has run. */
export function withFailures(
  error: BeltError,
  { steps, failures }: { readonly steps: readonly Step[]; readonly failures: readonly BeltError[] },
): BeltError {
  if (steps.length === 0) return error;

  const advice = failures.findLast(({ hint }) => hint?.text !== undefined)?.hint?.text;
  const lines = new Set([...failures.map(({ message }) => message), error.message]);
  return new BeltError('partly', ['The cluster has not fully recovered.', ...lines].join('\n'), {
    cause: error,
    hint: error.hint?.text === undefined && advice !== undefined ? { ...error.hint, text: advice } : error.hint,
  });
}

/** The nodes and services work, but the next failure would find the cluster unprepared. */
export function unprotectedError(cluster: string, left: readonly Problem[]): BeltError {
  const lines = [`Cluster ${cluster} runs, but is not protected yet:`, ...left.map((one) => `  ${problemLine(one)}`)];
  const commands = left.flatMap(({ commands: own }) => own.slice(0, 1));
  return new BeltError('partly', lines.join('\n'), { hint: { commands: commands.slice(0, 1), verbatim: true } });
}

/** Adds what the recovery has lost to the error that ends it. */
export function withLosses(error: BeltError, losses: readonly string[]): BeltError {
  if (losses.length === 0) return error;

  const { code, message, reason, hint } = error;
  return new BeltError(code, [message, ...losses].join('\n'), { cause: error, reason, hint });
}
