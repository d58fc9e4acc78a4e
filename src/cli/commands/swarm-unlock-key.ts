/** `belt swarm unlock-key --keep|--forget` sets whether managers unlock autolocked engines automatically. */
import { BeltError, cmd } from '../../errors.ts';
import { keepUnlockKeys } from '../../operations/nodes/unlock-keys.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, flag } from '../options.ts';

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    keep: flag('Store the key, encrypted, so that managers unlock Docker after a restart'),
    forget: flag('Delete the stored key, so that a restarted manager requires docker swarm unlock'),
  },
  examples: ['belt swarm unlock-key --keep', 'belt swarm unlock-key --forget'],
  async run(ctx, { keep, forget }) {
    if (keep === forget)
      throw new BeltError(
        'usage',
        keep ? '--keep and --forget cannot be used together' : 'Specify --keep or --forget',
        {
          hint: { commands: [cmd`belt docker swarm unlock-key`], text: 'To print the key, use Docker instead.' },
        },
      );
    const done = await keepUnlockKeys(ctx, keep);
    ctx.ui.report({ kept: keep, ...done }, (ui) => {
      ui.text(keep ? 'Managers now unlock Docker automatically' : 'Locked managers now require docker swarm unlock');
      if (keep && !done.locks)
        ui.text('Autolock is disabled. To enable it, run: belt docker swarm update --autolock=true');
    });
  },
});
