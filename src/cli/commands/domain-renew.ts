/** `belt domain renew`: orders a name's certificate now. */
import { renewDomain } from '../../operations/domains/renew-domain.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN } from '../options.ts';

export const command = defineCommand({
  positionals: { name: 'one' },
  options: DRY_RUN,
  examples: ['belt domain renew shop.example.com'],
  async run(ctx, args) {
    const renewed = await renewDomain(ctx, args.name);
    ctx.ui.report(renewed, (ui) =>
      ui.line(`${renewed.host} has a new certificate, which expires on ${renewed.expiresAt.slice(0, 10)}`),
    );
  },
});
