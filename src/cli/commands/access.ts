/** `belt access`, `belt access lock-out` and `belt access finish`. */
import { type AccessEntry, incompleteError, listAccess } from '../../operations/access/list-access.ts';
import { finishAccess, lockOut } from '../../operations/members/lock-out.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, textOr } from '../options.ts';
import { minuteOf } from '../output/document.ts';
import { printableLine } from '../output/printable.ts';
import type { Ui } from '../output/ui.ts';

const ROTATING = { ...DRY_RUN, timeout: textOr('5m', 'Time that each rotation waits for the nodes') };

function printHolder(ui: Ui, { who, by, rights, since, until, status, command, advice }: AccessEntry): void {
  const times = [since && `since ${minuteOf(since)}`, until && `until ${minuteOf(until)}`].filter(Boolean);
  const mark = { active: '', foreign: ' (not added by belt)', withdrawn: ' (withdrawn, but still works)' }[status];
  for (const line of [
    `  ${who}: ${by}${mark}`,
    `    ${[rights, ...times].join(', ')}`,
    `    end: ${command ?? advice}`,
  ])
    ui.line(printableLine(line));
}

export const list = defineCommand({
  examples: ['belt access', 'belt access --json'],
  async run(ctx) {
    const found = await listAccess(ctx);
    const holders = found.holders.map((one) => ({ ...one, command: one.command && ctx.ui.suggest(one.command) }));

    ctx.ui.report({ ...found, holders }, (ui) => {
      for (const way of new Set([...holders, ...found.unknown].map((one) => one.way))) {
        ui.line(way);
        for (const holder of holders.filter((one) => one.way === way)) printHolder(ui, holder);
        for (const { what, why } of found.unknown.filter((one) => one.way === way))
          ui.line(printableLine(`  unknown${what === way ? '' : ` (${what})`}: ${why}`));
      }
    });

    const error = incompleteError(found);
    if (error !== null) throw error;
  },
});

export const lockOutComputer = defineCommand({
  positionals: { name: 'optional' },
  options: ROTATING,
  examples: ['belt access lock-out', 'belt access lock-out alice'],
  async run(ctx, { name, timeout }) {
    const steps = await lockOut(ctx, { name, timeoutMs: parseDuration(timeout, 'timeout') });
    ctx.ui.report({ steps }, (ui) =>
      ui.line(`Locked out ${name ?? 'the computer'}. To check, run: ${ui.suggest('belt access')}`),
    );
  },
});

export const finish = defineCommand({
  options: ROTATING,
  examples: ['belt access finish'],
  async run(ctx, { timeout }) {
    const steps = await finishAccess(ctx, parseDuration(timeout, 'timeout'));
    ctx.ui.report({ steps }, (ui) => ui.line('All access that was taken away has ended'));
  },
});
