/** `belt swarm invite`: creates or revokes an invitation, or approves its machines. */
import { BeltError } from '../../errors.ts';
import { durationMs } from '../../input/duration.ts';
import {
  approveMachines,
  createInvitation,
  revokeInvitation,
  USES_MAX,
} from '../../operations/invitations/manage-invitations.ts';
import { cloudInitOf } from '../../operations/invitations/script.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, flag, numberOr, text, textOr } from '../options.ts';
import { minuteOf } from '../output/document.ts';
import { warnOfDuration } from '../../workspace/duration.ts';

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    'cloud-init': flag('Print a cloud-init document instead of a shell command'),
    uses: numberOr(1, 'Number of machines that may join'),
    expires: textOr('24h', 'Lifetime of the invitation'),
    from: text('Addresses that may use it, as CIDR[,…] (required if belt manages the firewall)'),
    prefix: textOr('invited', "Start of the machines' names"),
    'auto-approve': flag('Join the machines of a reusable invitation without approval'),
    approve: text('Approve waiting machines, as NAME[,…]'),
    revoke: text('Revoke the invitation with this ID or token'),
  },
  examples: [
    'belt swarm invite',
    'belt swarm invite --cloud-init --uses 10 --from 203.0.113.0/24',
    'belt swarm invite --approve invited-5f3a9c01',
  ],
  async run(ctx, { approve, revoke, ...args }) {
    if (approve !== undefined && revoke !== undefined)
      throw new BeltError('usage', '--approve cannot be used with --revoke');
    if (revoke !== undefined) {
      const id = await revokeInvitation(ctx, revoke);
      return ctx.ui.report({ revoked: id }, (ui) => ui.line(`Revoked invitation ${id}`));
    }
    if (approve !== undefined) {
      const approved = approve.split(',');
      await approveMachines(ctx, approved);
      return ctx.ui.report({ approved }, (ui) =>
        ui.text(`Approved ${approve}. belt swarm invitations shows the progress.`),
      );
    }

    warnOfDuration(ctx, '--expires', args.expires);
    const issued = await createInvitation(ctx, {
      prefix: args.prefix,
      from: args.from?.split(',') ?? [],
      uses: integerFlag(args.uses, 'uses', USES_MAX, 1),
      lifetimeMs: durationMs(args.expires),
      autoApprove: args['auto-approve'],
    });
    const cloudInit = cloudInitOf(issued.command);
    ctx.ui.report({ ...issued, cloudInit }, (ui) => {
      for (const line of (args['cloud-init'] ? cloudInit : issued.command).split('\n')) ui.line(line);
      const approval = issued.requiresApproval ? ' Each machine requires your approval.' : '';
      ui.note(`Invitation ${issued.id} expires at ${minuteOf(issued.expires)}. Keep it secret.${approval}`);
    });
  },
});
