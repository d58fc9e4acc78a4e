/** `belt ssh-key rotate`. */
import { rotateSshKey } from '../../operations/certs/rotate-ssh-key.ts';
import { counted } from '../../range/counted.ts';
import { hasStore } from '../../workspace/write-keys.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN } from '../options.ts';

export const command = defineCommand({
  options: DRY_RUN,
  examples: ['belt ssh-key rotate'],
  async run(ctx) {
    const rotated = await rotateSshKey(ctx);
    ctx.ui.report(rotated, (ui) => ui.line(`Replaced the SSH key on ${counted(rotated.machines.length, 'machine')}`));
    const others = hasStore(ctx) ? '' : 'Other operators need a new belt cluster export. ';
    ctx.ui.note(`${others}Disk snapshots still contain the previous key.`);
  },
});
