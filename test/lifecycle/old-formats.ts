/** Adds commands that only the simulator has. They leave what belt 0.8 would have written. */
import { defineCommand } from '../../src/cli/command.ts';
import { commandGroup } from '../../src/cli/command-table.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { flag, text } from '../../src/cli/options.ts';
import { ownRecipients, writeArchives, writeStateFile, writeVolumeSchedule } from '../formats/old-writer.ts';

const load = (definition) => async () => ({ command: defineCommand(definition) });
const TO = { to: text('Destination') };

const { entries } = commandGroup('Old formats', {
  'old key  Create the backup key': load({ options: {}, run: async (ctx) => void (await ownRecipients(ctx)) }),
  'old state [FILE]  Write a state file': load({
    positionals: { file: 'optional' },
    options: { volumes: flag('With volume archives') },
    run: async (ctx, { file, volumes }) => ctx.ui.line(await writeStateFile(ctx, { file, withVolumes: volumes })),
  }),
  'old archives [VOLUME…]  Write volume archives': load({
    positionals: { volumes: 'any' },
    options: TO,
    async run(ctx, { volumes, to }) {
      for (const { file } of await writeArchives(ctx, { volumes, to })) ctx.ui.line(file);
    },
  }),
  'old schedule  Store an hourly schedule of volume archives': load({
    options: TO,
    run: (ctx, { to = null }) => writeVolumeSchedule(ctx, { everyMs: 3_600_000, keep: 2, to }),
  }),
});
ALL_COMMANDS.push(...entries);
