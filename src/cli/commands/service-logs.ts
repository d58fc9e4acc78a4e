/** `belt service logs`. */
import { LOG_LINES_MAX } from '../../input/limits.ts';
import { type Outcome, BeltError, cmd } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { readServiceLogs } from '../../operations/services/service-logs.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';
import { refuseJsonWith } from '../until-interrupted.ts';
import { onService, projectServices } from '../../operations/stacks/project.ts';
import type { LogLine } from '../../operations/logs/log-line.ts';
import { isSearch, readLogQuery } from '../../operations/logs/log-query.ts';
import { checkLogFlags, LOG_SEARCH } from '../requests/log-options.ts';
import { collectLines, printLines } from '../views/logs.ts';

const LINES = 100;
const FOLLOWED_MAX = 50;

export const command = defineCommand({
  positionals: { target: 'optional' },
  options: {
    follow: { alias: 'f', ...flag('Follow log output, including that of new tasks') },
    lines: {
      alias: ['n', 'tail'],
      type: 'number',
      requiresArg: true,
      describe: `Number of lines to show from the end of each task (default: ${LINES}, or all with a filter)`,
    },
    ...LOG_SEARCH,
    timestamps: { alias: 't', ...flag('Show timestamps') },
  },
  examples: [
    'belt service logs shop_web',
    'belt service logs -f web.2',
    'belt service logs --since 2d --grep timeout web',
  ],
  async run(ctx, args) {
    const { target, follow, timestamps, from, identity } = args;
    if (follow) refuseJsonWith(ctx, '--follow', cmd`belt service logs --json ${target ?? []}`);
    checkLogFlags(args);
    if (from !== undefined && target === undefined) throw new BeltError('usage', '--from requires a SERVICE');

    // `--lines all` arrives as the maximum.
    const wanted = args.lines ?? (isSearch(args) ? LOG_LINES_MAX : LINES);
    const count = integerFlag(wanted, 'lines', LOG_LINES_MAX, LINES, follow ? 0 : 1);
    const query = { ...readLogQuery(ctx, args), lines: count === LOG_LINES_MAX ? null : count };

    const collected: LogLine[] = [];
    const format = ({ task, node, time, text }: LogLine): string =>
      `${task}@${node} | ${timestamps ? `${time} ` : ''}${text}\n`;
    const print = ctx.ui.json ? collectLines(collected) : printLines(ctx, format);

    const targets = target === undefined ? await projectServices(ctx) : [target];
    if (follow && targets.length > FOLLOWED_MAX)
      throw new BeltError('usage', `--follow is limited to ${FOLLOWED_MAX} services. Specify a SERVICE.`);
    const read = (...names: string[]): Promise<Outcome[]> =>
      readServiceLogs(ctx, { targets: names, query, follow, from, identity }, print);
    const outcomes = await (target === undefined ? read(...targets) : onService(ctx, target, read));

    ctx.ui.report(collected, () => undefined);
    if (outcomes.length === 0) ctx.ui.note(`Service ${targets.join(', ')} has no task that has started`);
    const error = outcomeError(outcomes, 'read', 'logs');
    if (error !== null) throw error;
  },
});
