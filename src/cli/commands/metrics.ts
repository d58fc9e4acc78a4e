/** `belt metrics [RANGE]` and `belt metrics --listen ADDRESS`. */
import { BeltError, cmd, EXIT } from '../../errors.ts';
import { METRICS_PORT } from '../../net/ports.ts';
import { listenForScrapes, readMetrics } from '../../operations/status/read-metrics.ts';
import { formatMetrics } from '../../planning/metrics/exposition.ts';
import { defineCommand } from '../command.ts';
import { flag, text } from '../options.ts';
import { readListenOptions } from '../requests/listen.ts';
import { refuseJsonWith } from '../until-interrupted.ts';
import { reportFailures } from '../views/usage.ts';

export const command = defineCommand({
  positionals: { ranges: 'any' },
  options: {
    listen: {
      type: 'string',
      describe: `Serve /metrics, /sd and /nodes/NAME/metrics on an address (default: 127.0.0.1:${METRICS_PORT})`,
    },
    'token-file': text('File with the bearer token that --listen requires from clients'),
    'tls-cert': text('Certificate for --listen to serve HTTPS with'),
    'tls-key': text('Private key of --tls-cert'),
    relay: flag('Read workers through the managers instead of connecting to them'),
  },
  examples: [
    'belt metrics',
    "belt metrics 'node[1:3]'",
    `belt metrics --listen ${METRICS_PORT}`,
    `belt metrics --listen 0.0.0.0:${METRICS_PORT} --token-file token`,
  ],
  async run(ctx, args) {
    const { listen, ranges, relay } = args;
    if (listen !== undefined) {
      refuseJsonWith(ctx, '--listen', cmd`belt metrics --json`);
      if (ranges.length > 0) throw new BeltError('usage', '--listen serves all nodes and cannot be used with a RANGE');
      const onListening = (url: string): void => ctx.ui.line(`Serving ${url}/metrics and ${url}/sd until Ctrl-C`);
      await listenForScrapes(ctx, { ...readListenOptions(ctx.ports.cwd, { ...args, listen }), relay, onListening });
      return EXIT.done;
    }
    const stray = (['token-file', 'tls-cert', 'tls-key'] as const).find((name) => args[name] !== undefined);
    if (stray !== undefined) throw new BeltError('usage', `--${stray} requires --listen`);
    const { metrics, failures } = await readMetrics(ctx, ranges.length === 0 ? null : ctx.names(ranges), relay);
    ctx.ui.report(metrics, (ui) => ui.raw('stdout', formatMetrics(metrics)));
    return reportFailures(ctx.ui, failures, true);
  },
});
