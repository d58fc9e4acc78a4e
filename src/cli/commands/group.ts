/** `belt group …` shows the last applied groups and their status, and controls whether belt manages them. */
import {
  unmanageGroups,
  groupHistory,
  listGroups,
  pauseGroups,
  resumeGroups,
  showGroup,
} from '../../operations/groups/manage-groups.ts';
import { compressNames } from '../../range/compress.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, numberOr, textOr } from '../options.ts';
import { showJournal } from '../views/journal.ts';
import { LIST, showList } from '../views/list.ts';
import { controllerWarnings } from '../../operations/controller/problems.ts';
import { controllerLine } from '../views/controller.ts';
import { NO_AUTOSCALER } from '../../operations/groups/group-sizes.ts';

export const ls = defineCommand({
  options: LIST,
  async run(ctx, args) {
    const rows = await ctx.ui.progress('listing groups', null, () => listGroups(ctx));
    await showList(ctx, args, rows, {
      name: ({ group }) => group,
      columns: {
        GROUP: ({ group }) => group,
        ROLE: ({ role }) => role,
        READY: ({ ready, wanted, autoscale }) =>
          `${ready} / ${wanted}${autoscale ? ` (${autoscale.min} to ${autoscale.max})` : ''}`,
        OLD: { figure: ({ old }) => old },
        NODES: ({ names }) => compressNames(names),
        PAUSED: ({ paused }) => paused,
      },
    });
    const controller = rows[0]?.controller ?? null;
    if (controller !== null) ctx.ui.note(controllerLine(controller, ctx.ports.now()));
    for (const warning of controllerWarnings(controller)) ctx.ui.warn(warning);
    for (const { autoscale } of rows) if (autoscale?.problem) ctx.ui.warn(autoscale.problem);
    if (controller?.heals !== true && rows.some(({ autoscale }) => autoscale)) ctx.ui.warn(NO_AUTOSCALER);
  },
});

export const show = defineCommand({
  positionals: { name: 'one' },
  examples: ['belt group show web'],
  async run(ctx, { name }) {
    const shown = await ctx.ui.progress('inspecting the group', null, () => showGroup(ctx, name));
    const { wanted, ready, old, names, paused, replaced, specification } = shown;
    ctx.ui.report(shown, (ui) => {
      ui.text(`${name}: ${ready} of ${wanted} ready, ${old} outdated (${compressNames(names)})`);
      if (paused !== null) ui.line(`Paused: ${paused}`);
      ui.text(`Recent automatic replacements: ${replaced} (budget: ${specification.heal.budget})`);
      for (const [key, value] of Object.entries(specification)) ui.line(`  ${key}: ${JSON.stringify(value)}`);
    });
  },
});

export const pause = defineCommand({
  positionals: { names: 'many' },
  options: { ...DRY_RUN, why: textOr('by an operator', 'Reason to show to other operators') },
  examples: ["belt group pause web --why 'database migration'"],
  async run(ctx, { names, why }) {
    await pauseGroups(ctx, names, why);
    ctx.ui.report({ paused: names }, (ui) => {
      for (const name of names) ui.line(`${name}: paused`);
    });
  },
});

export const resume = defineCommand({
  positionals: { names: 'many' },
  options: DRY_RUN,
  examples: ['belt group resume web'],
  async run(ctx, { names }) {
    await resumeGroups(ctx, names);
    ctx.ui.report({ resumed: names }, (ui) => {
      for (const name of names) ui.line(`${name}: resumed`);
    });
  },
});

export const unmanage = defineCommand({
  positionals: { names: 'many' },
  options: DRY_RUN,
  examples: ['belt group unmanage web'],
  async run(ctx, { names }) {
    await unmanageGroups(ctx, names);
    ctx.ui.report({ freed: names }, (ui) => {
      for (const name of names) ui.line(`${name}: no longer managed, machines kept`);
    });
    ctx.ui.note('Also remove the group from belt.cluster.yml, or the next belt apply will manage it again.');
  },
});

export const history = defineCommand({
  positionals: { name: 'one' },
  options: { lines: { alias: 'n', ...numberOr(50, 'Number of entries to show') } },
  examples: ['belt group history web'],
  async run(ctx, { name, lines }) {
    showJournal(ctx, await groupHistory(ctx, name, lines));
  },
});
