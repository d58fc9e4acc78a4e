/** Runs a shell command on many machines, with output per machine and one combined exit code. */
import type { Outcome } from '../errors.ts';
import type { MachineRecord } from '../state/state.ts';
import { failureLines } from '../machines/outcome-error.ts';
import { type OnOutput, runDocument, runError, runOnMachines } from '../operations/remote/run-on-machines.ts';
import type { ExitStatus } from '../ssh/channel.ts';
import { combinedExit, exitCodeOf, UNREACHABLE } from '../ssh/exit-code.ts';
import type { TerminalStreams } from '../ssh/terminal.ts';
import { resolveErrorIn } from '../workspace/hints/resolve-error.ts';
import type { Context } from './command-context.ts';

/** The maximum number of machines whose non-zero exit codes are listed. */
const LISTED_MAX = 50;

/** Returns this process's standard streams, for attaching to a remote command. */
export function processStreams(): TerminalStreams {
  const { stdin, stdout, stderr } = process;
  return { stdin, stdout, stderr };
}

/** Runs the command and prints its output. Throws `unknown_machine` before anything runs. */
export async function runAndPrint(
  ctx: Context,
  names: readonly string[],
  commandFor: (machine: MachineRecord) => string,
  concurrency: number,
  isLog = false,
): Promise<number> {
  const onOutput = ctx.ui.json ? null : byMachine(ctx, names, isLog);
  const outcomes = await runOnMachines(ctx, names, commandFor, {
    concurrency,
    onOutput,
    byLine: isLog,
    withStdin: !isLog,
  });
  ctx.ui.report(outcomes.map(runDocument), () => undefined);
  const codes = outcomes.map((outcome) => (outcome.ok ? exitCodeOf(outcome.value.status) : null));
  const error = runError(outcomes, codes);
  if (error !== null && (ctx.ui.json || outcomes.length === 1)) ctx.ui.error(resolveErrorIn(ctx, error));
  else if (outcomes.length > 1) {
    warnAboutUnreachable(ctx, outcomes);
    const exitLines = outcomes.flatMap(({ name }, at) => (codes[at] ? `  ${name}: exit ${codes[at]}` : []));
    for (const line of exitLines.slice(0, LISTED_MAX)) ctx.ui.note(line);
  }
  return combinedExit(codes);
}

/** Returns a remote command's exit code. If the machine is unreachable, prints the error and uses ssh(1)'s code. */
export async function exitOf(ctx: Context, run: () => Promise<ExitStatus>): Promise<number> {
  try {
    return exitCodeOf(await run());
  } catch (error) {
    ctx.signal.throwIfAborted();
    ctx.ui.error(resolveErrorIn(ctx, error));
    return UNREACHABLE;
  }
}

/** Streams output. With several machines, each line is prefixed with the machine's name. */
export function byMachine({ ui }: Context, names: readonly string[], isLog = false): OnOutput {
  const [width, print] = [Math.max(...names.map((name) => name.length)), isLog ? ui.logged : ui.raw];
  return (name, stream, output) => print(stream, names.length === 1 ? output : `${name.padEnd(width)}  ${output}`);
}

export function warnAboutUnreachable(ctx: Context, outcomes: readonly Outcome<unknown>[]): void {
  const failed = outcomes.filter((outcome) => !outcome.ok).length;
  if (failed === 0) return;
  ctx.ui.note(`belt: ${failed} of ${outcomes.length} machines were unreachable:\n${failureLines(outcomes).join('\n')}`);
}
