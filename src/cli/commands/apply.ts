/** `belt apply` reconciles the cluster with its file. The group commands here edit the file first. */
import { scaled, withoutGroups } from '../../config/cluster-file.ts';
import { BeltError, cmd } from '../../errors.ts';
import { applyGroups } from '../../operations/apply/apply-groups.ts';
import type { Edit } from '../../operations/declaration/declared.ts';
import { readSizes } from '../requests/group-sizes.ts';
import { rollBackGroup } from '../../operations/groups/manage-groups.ts';
import { hasChanges } from '../../operations/apply/plan-groups.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { keepHeapSmall } from '../../workspace/small-heap.ts';
import { checkServices } from '../../operations/tasks/check-services.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { DRY_RUN, CLUSTER_FILE_OPTIONS, LOCKOUT, text, textOr } from '../options.ts';
import { showGroupsPlan } from '../views/groups.ts';
import { showServicesAfterChange } from '../views/services.ts';

const OPTIONS = {
  ...DRY_RUN,
  ...CLUSTER_FILE_OPTIONS,
  ...LOCKOUT,
  timeout: textOr('1h', 'Time limit for the whole command'),
  'drain-timeout': textOr('10m', 'Time limit for draining nodes that are removed'),
} as const;

interface ApplyArgs {
  readonly file?: string | undefined;
  readonly force: boolean;
  readonly revert: boolean;
  readonly expect?: string | undefined;
  readonly timeout: string;
  readonly 'drain-timeout': string;
}

/** Prints the plan, applies it after confirmation, and reports the result. */
async function applyAndShow(ctx: Context, args: ApplyArgs, edit?: Edit, resumes: readonly string[] = []) {
  const { file, force, revert, expect } = args;
  // A pipeline passes a missing variable as an empty value.
  if (expect === '') throw new BeltError('usage', '--expect requires the digest of a plan', { hint: cmd`belt plan` });

  const timeoutMs = parseDuration(args.timeout, 'timeout');
  const drainMs = parseDuration(args['drain-timeout'], 'drain-timeout');
  // Planning comes before the first task that reveals the cluster's size.
  keepHeapSmall();
  const plan = await applyGroups(
    ctx.with({ revert }),
    { file, force, timeoutMs, drainMs, expect, edit, resumes },
    (before) => {
      if (ctx.choice.dryRun || (!ctx.ui.json && hasChanges(before))) showGroupsPlan(ctx, before);
      else for (const notice of before.notices) ctx.ui.warn(notice);
    },
  );
  if (ctx.choice.dryRun) return;
  const services = await checkServices(ctx);
  ctx.ui.report({ ...plan, done: true, services }, (ui) => {
    ui.line(`Cluster ${plan.cluster} matches the cluster file`);
    showServicesAfterChange(ui, services);
  });
  for (const followUp of new Set(plan.configuration.flatMap(({ next }) => next ?? [])))
    ctx.ui.note(`To update existing machines, run: ${followUp}`);
}

export const command = defineCommand({
  options: { ...OPTIONS, expect: text('Digest of a reviewed plan. Exit with 5 instead of doing anything else') },
  examples: ['belt apply', 'belt apply --yes --timeout 30m', 'belt apply --yes --expect "$digest"'],
  run: (ctx, args) => applyAndShow(ctx, args),
});

export const scale = defineCommand({
  positionals: { sizes: 'many' },
  options: OPTIONS,
  examples: ['belt group scale web=50', 'belt group scale managers=5/3 web=50'],
  async run(ctx, args) {
    const sizes = readSizes(args.sizes);
    await applyAndShow(ctx, args, (content) => scaled(content, sizes));
  },
});

export const rollback = defineCommand({
  positionals: { name: 'one' },
  options: OPTIONS,
  examples: ['belt group rollback web'],
  run: async (ctx, args) => applyAndShow(ctx, args, await rollBackGroup(ctx, args.name), [args.name]),
});

export const remove = defineCommand({
  positionals: { names: 'many' },
  options: OPTIONS,
  examples: ['belt group rm web'],
  run: (ctx, args) => applyAndShow(ctx, args, (content) => withoutGroups(content, args.names)),
});
