/** `belt stack token [NAME]`: issues, lists or revokes the credentials with which CI deploys. */
import { DRY_RUN, flag, text, textOr } from '../options.ts';
import { BeltError } from '../../errors.ts';
import { durationMs } from '../../input/duration.ts';
import { type TokenRow, listTokens, revokeToken, issueToken } from '../../operations/tokens/manage-tokens.ts';
import { defineCommand } from '../command.ts';
import type { Columns } from '../output/table.ts';
import { warnOfDuration } from '../../workspace/duration.ts';

const listOf = (value: string | undefined): string[] => [...new Set(value?.split(','))];

const COLUMNS: Columns<TokenRow> = {
  NAME: ({ name }) => name,
  STACKS: ({ stacks }) => stacks?.join() ?? null,
  ALLOW: ({ allow }) => allow?.join() || null,
  EXPIRES: ({ expires }) => expires.slice(0, 10),
  SERIAL: ({ serial }) => serial,
};

export const command = defineCommand({
  positionals: { name: 'optional' },
  options: {
    ...DRY_RUN,
    stack: text('Stacks that the token may deploy, as STACK[,…]'),
    allow: text('Further permissions, as KIND=VALUE[,…], such as port=443,network=proxy'),
    expires: textOr('365d', 'Lifetime of the token'),
    revoke: flag('Revoke the tokens with this name or serial number'),
  },
  examples: ['belt stack token ci --stack shop --allow port=443', 'belt stack token', 'belt stack token --revoke ci'],
  async run(ctx, { name, stack, allow, expires, revoke }) {
    const isIssue = stack !== undefined || allow !== undefined;
    if (revoke && isIssue) throw new BeltError('usage', '--revoke cannot be combined with --stack or --allow');
    if (name === undefined) {
      if (revoke || isIssue) throw new BeltError('usage', 'Missing argument NAME');
      const tokens = await listTokens(ctx);
      return ctx.ui.report(tokens, (ui) => ui.table(tokens, COLUMNS));
    }
    if (revoke) {
      const revoked = await revokeToken(ctx, name);
      return ctx.ui.report({ name, revoked }, (ui) =>
        ui.line(`${name}: ${revoked.length === 0 ? 'already revoked' : 'revoked'}`),
      );
    }

    warnOfDuration(ctx, '--expires', expires);
    const issued = await issueToken(ctx, {
      name,
      stacks: listOf(stack),
      allow: listOf(allow),
      lifetimeMs: durationMs(expires),
    });
    ctx.ui.report(issued, (ui) => {
      ui.line(issued.token);
      ui.note(
        `Store this value as the secret BELT_TOKEN. It expires on ${issued.expires.slice(0, 10)}, and is not shown again.`,
      );
    });
  },
});
