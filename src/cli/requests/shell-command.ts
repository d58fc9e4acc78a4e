/** Reads the command of `belt exec`, which follows `--`. */
import { BeltError, cmd, type HintInput } from '../../errors.ts';
import { expandRanges } from '../../range/expand.ts';
import { suggestedRanges } from '../../range/suggest.ts';
import { loginCommand } from '../../quote.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

interface ExecArgs {
  readonly ranges: readonly string[];
  readonly rest: readonly string[];
  readonly concurrency: number;
}

/** Throws `usage` for a missing command or an invalid concurrency. */
export function readExec(ws: WorkspaceView, { ranges, rest, concurrency }: ExecArgs) {
  const remoteCommand = shellCommand(ws, ranges, rest);
  return { remoteCommand, concurrency: integerFlag(concurrency, 'concurrency', 1000, 50) };
}

/**
 * A single argument is a command line for the remote shell. Several arguments are quoted separately. Throws `usage` if
 * there is none.
 */
function shellCommand(ws: WorkspaceView, ranges: readonly string[], args: readonly string[]): string {
  const [first, ...others] = args;
  if (first === undefined) throw new BeltError('usage', 'Missing COMMAND after --', { hint: withDashes(ws, ranges) });
  return others.length === 0 ? first : loginCommand(args);
}

/** Suggests the command with `--` before the first argument that is not a machine. */
function withDashes(ws: WorkspaceView, args: readonly string[]): HintInput {
  const { machines } = ws.cluster().state;
  const isRange = (word: string): boolean => {
    try {
      return expandRanges([word]).every((name) => machines[name] !== undefined);
    } catch {
      return false;
    }
  };
  const [first = '', ...more] = args;
  const suggestion = isRange(first) ? undefined : suggestedRanges(first).find(isRange);
  if (suggestion !== undefined) return withDashes(ws, [suggestion, ...more]);
  const at = args.findIndex((word) => !isRange(word));
  if (at === 0) return cmd`belt exec <range> -- uptime`;
  const [ranges, command] = at < 0 ? [args, ['uptime']] : [args.slice(0, at), args.slice(at)];
  return verbatim(cmd`belt exec ${ranges} -- ${command}`);
}
