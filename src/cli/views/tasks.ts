/** The task list of `stack ps` and `service ps`. */
import type { TaskRow } from '../../operations/stacks/manage-stacks.ts';
import { shortImage } from '../../planning/stacks/diff.ts';
import { spanOf } from '../../range/counted.ts';
import type { Context } from '../command-context.ts';
import { flag } from '../options.ts';
import { LIST, type ListFlags, showList } from './list.ts';

export const TASK_LIST = { ...LIST, all: { alias: 'a', ...flag('Also show tasks that were replaced') } } as const;

export async function showTasks(
  ctx: Context,
  args: ListFlags & { readonly all: boolean },
  tasks: readonly TaskRow[],
): Promise<void> {
  // A failure stays visible until its slot runs again.
  const running = new Set(
    tasks.filter(({ state }) => state === 'running' || state === 'complete').map(({ name }) => name),
  );
  const shown = tasks.filter(
    ({ name, desiredState, error }) =>
      args.all || desiredState !== 'shutdown' || (error !== null && !running.has(name)),
  );
  await showList(ctx, args, shown, {
    columns: {
      NAME: ({ name }) => name,
      NODE: ({ node }) => node,
      IMAGE: ({ image }) => shortImage(image),
      STATE: ({ state, since }) => `${state} ${spanOf(ctx.ports.now() - Date.parse(since))}`,
      ERROR: ({ error }) => error,
    },
    wide: { DESIRED: ({ desiredState }) => desiredState, ID: ({ id }) => id },
  });
}
