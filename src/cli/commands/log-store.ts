/** `belt log-store`: logs that outlive their container and their machine. */
import { rotateLogKey } from '../../operations/logs/log-key.ts';
import { disableLogStore, enableLogStore, readLogKey } from '../../operations/logs/manage-log-store.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, flag, text } from '../options.ts';

export const enable = defineCommand({
  options: {
    to: text('Destination, as s3://BUCKET/PREFIX'),
    keep: text('How long to keep logs (default: 14d)'),
    endpoint: text('URL of an S3-compatible store'),
    region: text('Region of the store'),
    ...DRY_RUN,
  },
  examples: ['belt log-store enable --to s3://acme/logs --keep 30d'],
  async run(ctx, args) {
    const { to, keep } = await enableLogStore(ctx, args);
    ctx.ui.report({ enabled: true, to, keep }, (ui) => ui.line(`The controller stores logs in ${to} for ${keep}`));
  },
});

export const disable = defineCommand({
  options: DRY_RUN,
  examples: ['belt log-store disable'],
  async run(ctx) {
    await disableLogStore(ctx);
    ctx.ui.report({ enabled: false }, (ui) =>
      ui.line('Logs are no longer collected, and stored ones no longer expire'),
    );
  },
});

export const key = defineCommand({
  options: { rotate: flag('Replace the key first. Older logs stay readable with their own key'), ...DRY_RUN },
  examples: ['belt log-store key', 'belt log-store key --rotate'],
  async run(ctx, { rotate }) {
    const identity = await (rotate ? rotateLogKey(ctx) : readLogKey(ctx));
    ctx.ui.report({ key: identity }, (ui) => ui.line(identity));
  },
});
