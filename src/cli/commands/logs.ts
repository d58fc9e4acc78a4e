/** `belt logs RANGE` prints the logs of agents, engines or other systemd units, by machine. */
import {
  checkLogRequest,
  agentLogs,
  isReader,
  type LogRequest,
  logCommandBuilder,
} from '../../operations/logs/machine-logs.ts';
import { cmd } from '../../hint.ts';
import { type Command, defineCommand } from '../command.ts';
import { refuseJsonWith } from '../until-interrupted.ts';
import { flag, numberOr, textOr } from '../options.ts';
import { byMachine, runAndPrint } from '../run-on-machines.ts';
import type { Context } from '../command-context.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { checkLogFlags, LOG_SEARCH } from '../requests/log-options.ts';
import { isSearch, readLogQuery, type SearchFlags } from '../../operations/logs/log-query.ts';
import type { StoreFlags } from '../../operations/logs/stored-logs.ts';
import type { LogLine } from '../../operations/logs/log-line.ts';
import { collectLines, journalDocuments, journalLine, printLines } from '../views/logs.ts';
import { outcomeError } from '../../machines/outcome-error.ts';

const CONCURRENCY = 200;
const LINES = 50;

export const LOG_OPTIONS = {
  follow: { alias: 'f', ...flag('Follow log output') },
  since: LOG_SEARCH.since,
  lines: { alias: ['n', 'tail'], ...numberOr(LINES, 'Number of lines to show from the end') },
} as const;

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...LOG_OPTIONS,
    ...LOG_SEARCH,
    unit: textOr('agent', 'agent, engine, kernel or the name of a systemd unit'),
  },
  examples: ['belt logs mg0', "belt logs -f --unit engine 'node[1:3]'", 'belt logs --since 10m mg0'],
  async run(ctx, args) {
    try {
      return (await searchLogs(ctx, args)) ? undefined : await showLogs(ctx, args);
    } catch (error) {
      if (!isBeltError(error, 'unknown_machine') || !/^[\w.-]+$/.test(args.ranges.join(' '))) throw error;
      const words = [...args.ranges, ...serviceFlags(args)];
      const commands = [cmd`belt service logs ${words}`, ...(error.hint?.commands ?? [])];
      throw new BeltError(error.code, error.message, { cause: error, hint: { commands } });
    }
  },
});

type SearchArguments = LogRequest & SearchFlags & StoreFlags & { readonly ranges: readonly string[] };

/** The flags that select the same lines in `belt service logs`. */
function serviceFlags({ follow, lines, since, until, grep }: SearchArguments): string[] {
  const values = { tail: lines === LINES ? undefined : lines, since, until, grep };
  const flags = Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`));
  return follow ? ['--follow', ...flags] : flags;
}

/** Returns false if the machines' own output answers the request. */
async function searchLogs(ctx: Context, args: SearchArguments): Promise<boolean> {
  checkLogFlags(args);
  checkLogRequest(args);
  if (args.follow && args.grep !== undefined) throw new BeltError('usage', '--follow cannot be used with --grep');
  const query = { ...readLogQuery(ctx, args), lines: isSearch(args) ? null : args.lines };

  const names = ctx.names(args.ranges);
  const isRequired = (args.until ?? args.grep ?? args.from) !== undefined;
  if (!isRequired) {
    const { machines } = ctx.cluster().state;
    const mayBeStored = args.since !== undefined || names.some((name) => !(name in machines));
    if (!mayBeStored || args.follow || isReader(ctx)) return false;
  }

  const { searchJournals, storedJournals } = await import('../../operations/logs/search-journals.ts');
  const stored = await storedJournals(ctx, args.unit, args);
  if (stored === null && !isRequired) return false;

  const collected: LogLine[] = [];
  const print = ctx.ui.json ? collectLines(collected) : printLines(ctx, journalLine);
  const outcomes = await searchJournals(ctx, { ...args, names, query, stored }, print);
  ctx.ui.report(journalDocuments(outcomes, collected), () => undefined);

  const error = outcomeError(outcomes, 'read', 'logs');
  if (error !== null) throw error;
  return true;
}

export async function showLogs(
  ctx: Context,
  args: LogRequest & { readonly ranges: readonly string[] },
): ReturnType<Command['run']> {
  if (args.follow) refuseJsonWith(ctx, '--follow', cmd`belt ${ctx.command.split(' ')} --json ${args.ranges}`);
  const names = ctx.names(args.ranges);
  // A read-only operator has no SSH key, so the logs come from the agents.
  if (isReader(ctx)) return agentLogs(ctx, names, args, byMachine(ctx, names, true));
  return runAndPrint(ctx, names, logCommandBuilder(ctx, names, args), CONCURRENCY, true);
}
