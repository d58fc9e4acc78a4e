/** `belt certs operator [NAME]` and `belt certs revoke NAME`: issue, renew and revoke operator certificates. */
import { issueCertificate, readOtherOperator, revokeOperator } from '../../operations/certs/operators.ts';
import { minuteOf } from '../output/document.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, oneOf, text } from '../options.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

export const revocation = defineCommand({
  positionals: { name: 'one' },
  options: DRY_RUN,
  examples: ['belt certs revoke alice'],
  async run(ctx, { name }) {
    const serials = await revokeOperator(ctx, name);
    ctx.ui.report({ name, serials }, (ui) =>
      ui.line(`${name}: ${serials.length === 0 ? 'nothing to revoke' : `revoked ${serials.join(', ')}`}`),
    );
  },
});

export const command = defineCommand({
  positionals: { name: 'optional' },
  options: {
    ...DRY_RUN,
    out: text('Directory for the credentials (default: ./NAME)'),
    role: {
      ...oneOf(['operator', 'reader'], 'Role of the certificate. A reader has read-only access'),
      default: 'operator',
    },
  },
  examples: [
    'belt certs operator',
    'belt certs operator alice --out /media/key/alice',
    'belt certs operator bob --role reader',
  ],
  async run(ctx, { name: named, out, role }) {
    const other = readOtherOperator(ctx, { named, out, role });
    await propose(ctx, stepOn('update', [named ?? ctx.clusterName], `issue a certificate with the role ${role}`));
    const issued = await issueCertificate(ctx, other);
    const { name, folder, notAfter } = issued;
    ctx.ui.report(issued, (ui) =>
      ui.text(`Issued ${role} certificate for ${name} in ${folder}, valid until ${minuteOf(notAfter)}`),
    );
    if (other !== null)
      ctx.ui.note(
        `To use it, ${name} copies the directory to .belt/${ctx.clusterName} in a project and runs: belt use ${ctx.clusterName}`,
      );
    for (const one of issued.earlier ?? []) {
      const until = `An earlier certificate of ${name} stays valid until ${minuteOf(one.notAfter)}`;
      ctx.ui.note(`${until}. To revoke it, run: belt certs revoke ${one.serial}`);
    }
  },
});
