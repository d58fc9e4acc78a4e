/** `belt notify`: notifications from the managers. */
import { onDeclared } from '../../operations/declaration/declared.ts';
import { disableNotices, enableNotices, listProblems, testNotices } from '../../operations/notify/manage-notices.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN } from '../options.ts';
import { LIST, showList } from '../views/list.ts';

export const enable = defineCommand({
  options: DRY_RUN,
  examples: ['belt notify enable'],
  async run(ctx) {
    await enableNotices(onDeclared(ctx));
    ctx.ui.report({ enabled: true }, (ui) => ui.line('Notifications are enabled, and the managers sent a test'));
  },
});

export const disable = defineCommand({
  options: DRY_RUN,
  examples: ['belt notify disable'],
  async run(ctx) {
    await disableNotices(onDeclared(ctx));
    ctx.ui.report({ enabled: false }, (ui) => ui.line('Notifications are disabled'));
  },
});

export const test = defineCommand({
  examples: ['belt notify test'],
  async run(ctx) {
    await testNotices(onDeclared(ctx));
    ctx.ui.report({ sent: true }, (ui) => ui.line('The managers sent a test'));
  },
});

export const ls = defineCommand({
  options: LIST,
  examples: ['belt notify ls'],
  async run(ctx, args) {
    await showList(ctx, args, await listProblems(onDeclared(ctx)), {
      columns: {
        ID: ({ id }) => id,
        STATUS: ({ status }) => status,
        SINCE: ({ since }) => since,
        COMMAND: ({ command }) => command,
      },
      wide: { MESSAGE: ({ message }) => message },
    });
  },
});
