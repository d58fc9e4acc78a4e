/**
 * `belt certs rotate`: another CA in place of the present one, while the swarm goes on. Safe to repeat at any point.
 */
import { replaceAuthority } from '../../operations/access/replace-authority.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { hasStore } from '../../workspace/write-keys.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, textOr } from '../options.ts';

export const command = defineCommand({
  options: { ...DRY_RUN, timeout: textOr('5m', 'Time to wait for all nodes') },
  examples: ['belt certs rotate'],
  async run(ctx, args) {
    const { status, left } = await replaceAuthority(ctx, parseDuration(args.timeout, 'timeout'));
    const { roots: _roots, ...progress } = status;
    ctx.ui.report(progress, (ui) => {
      if (left === null) ui.text('Replaced the CA and the join tokens');
    });
    if (left !== null) throw left;
    if (!hasStore(ctx)) ctx.ui.note('Other operators need a new belt cluster export.');
    ctx.ui.warn(
      'State files of belt 0.8 or earlier are no longer accepted. Without a schedule, take a new backup now: belt backup create',
      'old_backup',
    );
  },
});
