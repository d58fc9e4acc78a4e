/** `belt service ls`, `ps`, `logs` and `exec`. */
import { LOG_LINES_MAX } from '../../input/limits.ts';
import { type Outcome, BeltError, cmd } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { execInService } from '../../operations/services/exec-service.ts';
import { withEngines } from '../../operations/engines/require-engines.ts';
import { readServiceLogs } from '../../operations/services/service-logs.ts';
import { shortImage } from '../../planning/stacks/diff.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';
import { processStreams } from '../run-on-machines.ts';
import { refuseJsonWith } from '../until-interrupted.ts';
import { LIST, showList } from '../views/list.ts';
import { isJob, modeOf, STACK_LABEL } from '../../planning/docker/objects.ts';
import { readServiceStates } from '../../swarm/services/read-health.ts';
import { hasCompleted } from '../../planning/docker/health.ts';
import { DEFINITION_LABEL, FAILED_DEFINITION, hasContainer } from '../../planning/stacks/live.ts';
import { DUE_LABEL, SCHEDULE_LABEL, scheduleStateOf } from '../../planning/docker/jobs.ts';
import { minuteOf } from '../output/document.ts';
import { ATTACH } from '../requests/service-options.ts';
import { type TaskRow, listServiceTasks } from '../../operations/stacks/manage-stacks.ts';
import { showTasks, TASK_LIST } from '../views/tasks.ts';
import { onService, projectServices } from '../../operations/stacks/project.ts';
import type { LogLine } from '../../operations/logs/log-line.ts';
import { isSearch, readLogQuery } from '../../operations/logs/log-query.ts';
import { checkLogFlags, LOG_SEARCH } from '../requests/log-options.ts';
import { collectLines, printLines } from '../views/logs.ts';

const LINES = 100;
const FOLLOWED_MAX = 50;

export const ls = defineCommand({
  options: LIST,
  examples: ['belt service ls', 'belt service ls --filter stack=shop'],
  async run(ctx, args) {
    const rows = (await withEngines(ctx, (swarm) => readServiceStates(swarm))).flatMap((state) => {
      const { service, running, unhealthy } = state;
      if (!hasContainer(service) || DUE_LABEL in service.Spec.Labels) return [];
      const { ID: id, Spec, ServiceStatus, Endpoint } = service;
      const desired = isJob(Spec) ? (ServiceStatus?.DesiredTasks ?? 0) : state.desired;
      const ports = Endpoint.Ports.map(
        ({ PublishedPort, TargetPort, Protocol }) => `${PublishedPort ?? '*'}:${TargetPort}/${Protocol}`,
      );
      const schedule = Spec.Labels[SCHEDULE_LABEL] ?? null;
      const { last, startedAt } = scheduleStateOf(Spec) ?? {};
      const hasFailed = Spec.Labels[DEFINITION_LABEL] === FAILED_DEFINITION;
      const ofRun = hasCompleted(service) && !hasFailed ? 'complete' : running > 0 ? 'running' : 'incomplete';
      const progress = schedule === null ? ofRun : startedAt === undefined ? 'scheduled' : 'running';
      const [stack, image] = [Spec.Labels[STACK_LABEL] ?? null, Spec.TaskTemplate.ContainerSpec.Image];
      return {
        name: Spec.Name,
        id,
        stack,
        mode: modeOf(Spec),
        running,
        desired,
        status: isJob(Spec) ? progress : unhealthy === null ? 'healthy' : 'unhealthy',
        image,
        ports,
        labels: Spec.Labels,
        schedule,
        lastRun:
          last === undefined
            ? null
            : {
                result: last.error === null ? 'succeeded' : 'failed',
                dueAt: new Date(last.dueAt).toISOString(),
                endedAt: new Date(last.endedAt).toISOString(),
                error: last.error,
              },
      };
    });
    await showList(ctx, args, rows, {
      columns: {
        NAME: ({ name }) => name,
        MODE: ({ mode }) => mode,
        REPLICAS: ({ running, desired }) => `${running}/${desired}`,
        STATUS: ({ status, lastRun }) =>
          lastRun === null ? status : `${status} (${lastRun.result} ${minuteOf(lastRun.endedAt)})`,
        IMAGE: ({ image }) => shortImage(image),
        PORTS: ({ ports }) => ports.join(','),
      },
      wide: { STACK: ({ stack }) => stack, ID: ({ id }) => id, SCHEDULE: ({ schedule }) => schedule },
    });
  },
});

export const ps = defineCommand({
  positionals: { names: 'any' },
  options: TASK_LIST,
  examples: ['belt service ps shop_web', 'belt service ps web db --all'],
  async run(ctx, args) {
    if (args.names.length === 0) return showTasks(ctx, args, await listServiceTasks(ctx, await projectServices(ctx)));

    const tasks = new Map<string, TaskRow>();
    for (const name of args.names)
      for (const task of await onService(ctx, name, (one) => listServiceTasks(ctx, [one]))) tasks.set(task.id, task);
    return showTasks(ctx, args, [...tasks.values()]);
  },
});

export const logs = defineCommand({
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

export const exec = defineCommand({
  positionals: { target: 'one' },
  options: ATTACH,
  examples: ['belt service exec -it shop_web -- sh', 'belt service exec -i db -- mariadb shop < dump.sql'],
  run(ctx, { target, rest: command, interactive, tty, user }) {
    if (command.length === 0)
      throw new BeltError('usage', 'Missing COMMAND after --', { hint: cmd`belt service exec -it ${target} -- sh` });
    return onService(ctx, target, (one) =>
      execInService(ctx, { target: one, command, interactive, tty, user }, processStreams()),
    );
  },
});
