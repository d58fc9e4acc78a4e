/** `belt swarm journal` lists the operations on the swarm, oldest first. */
import { cmd } from '../../errors.ts';
import { type ShownEntry, readJournal } from '../../operations/nodes/journal.ts';
import { defineCommand } from '../command.ts';
import { refuseJsonWith } from '../until-interrupted.ts';
import { flag, numberOr } from '../options.ts';
import { entryLine, showJournal } from '../views/journal.ts';

export const command = defineCommand({
  options: {
    follow: { alias: 'f', ...flag('Follow operations as they start and finish') },
    lines: { alias: 'n', ...numberOr(50, 'Number of entries to show') },
  },
  examples: ['belt swarm journal', 'belt swarm journal -f'],
  async run(ctx, { follow, lines }) {
    if (follow) refuseJsonWith(ctx, '--follow', cmd`belt swarm journal --json`);
    const onEntry = follow ? (entry: ShownEntry) => ctx.ui.line(entryLine(entry)) : null;
    await readJournal(ctx, lines, (entries) => showJournal(ctx, entries), onEntry);
  },
});
