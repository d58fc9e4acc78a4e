/**
 * `belt certs rotate`: another CA in place of the present one, while the swarm goes on. Safe to repeat at any point.
 */
import { rotateAuthority, rotationLeft } from '../../operations/certs/rotate-authority.ts';
import { tryRenewingExporter } from '../../operations/metrics/exporter-certificate.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, textOr } from '../options.ts';
import { tryUpdatingController } from '../../operations/controller/install-controller.ts';
import { warnOfEndingTokens } from '../../operations/tokens/manage-tokens.ts';
import { tryRevokingInvitations, warnOfEndingInvitations } from '../../operations/invitations/manage-invitations.ts';

export const command = defineCommand({
  options: { ...DRY_RUN, timeout: textOr('5m', 'Time to wait for all nodes') },
  examples: ['belt certs rotate'],
  async run(ctx, args) {
    const timeoutMs = parseDuration(args.timeout, 'timeout');
    await warnOfEndingTokens(ctx);
    const invitations = await warnOfEndingInvitations(ctx);
    const status = await rotateAuthority(ctx, timeoutMs);
    for (const problem of [
      await tryRenewingExporter(ctx),
      await tryUpdatingController(ctx),
      await tryRevokingInvitations(ctx, invitations),
    ])
      if (problem !== null) ctx.ui.warn(problem, 'agent_problem');
    const left = rotationLeft(status, (name) => ctx.cluster().state.machines[name]?.driver);
    ctx.ui.report(status, (ui) => {
      if (left === null)
        ui.text(
          'Replaced the CA and the join tokens. Machines outside the swarm get new certificates at their next bootstrap.',
        );
    });
    if (left !== null) throw left;
    ctx.ui.warn(
      'Other operators need a new belt cluster export. Earlier backups contain the retired CA, and state files of belt 0.8 or earlier are no longer accepted. Without a schedule, take a new backup now: belt backup create',
      'old_backup',
    );
  },
});
