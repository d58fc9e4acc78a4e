/** `belt service ps` and `exec`. */
import { BeltError, cmd } from '../../errors.ts';
import { execInService } from '../../operations/services/exec-service.ts';
import { defineCommand } from '../command.ts';
import { processStreams } from '../run-on-machines.ts';
import { ATTACH } from '../requests/service-options.ts';
import { type TaskRow, listServiceTasks } from '../../operations/stacks/manage-stacks.ts';
import { showTasks, TASK_LIST } from '../views/tasks.ts';
import { onService, projectServices } from '../../operations/stacks/project.ts';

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
