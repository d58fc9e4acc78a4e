/** `belt proxy`: the proxy that serves `belt.domain`. */
import { DRY_RUN, setting } from '../options.ts';
import { compressNames } from '../../range/compress.ts';
import { enableProxy, disableProxy, configureProxy, updateProxy } from '../../operations/proxy/manage-proxy.ts';
import { defineCommand } from '../command.ts';

export const config = defineCommand({
  options: {
    nodes: setting("Group or range of nodes that run the proxy ('' resets any setting)"),
    image: setting('Image of Traefik 3'),
    email: setting('Contact for the ACME account'),
    'acme-server': setting("ACME directory URL (default: Let's Encrypt)"),
    'acme-ca': setting('PEM file with the CA of a private ACME server'),
    certificate: setting('PEM file with your own certificate chain'),
    key: setting('PEM file with its private key'),
    address: { ...setting('Public address that forwards to the proxy (repeatable)'), array: true },
    'trusted-ip': { ...setting("Range that may pass on a client's address (repeatable)"), array: true },
    resolver: { ...setting('DNS server to check names with (repeatable)'), array: true },
    ...DRY_RUN,
  },
  examples: [
    'belt proxy config',
    'belt proxy config --nodes web',
    'belt proxy config --certificate site.crt --key site.key',
  ],
  async run(ctx, args) {
    const { nodes, image, email, certificate, key } = args;
    const settings = await configureProxy(ctx, {
      ...{ nodes, image, email, certificate, key },
      acme_server: args['acme-server'],
      acme_ca: args['acme-ca'],
      addresses: args.address?.slice(),
      trusted_ips: args['trusted-ip']?.slice(),
      resolvers: args.resolver?.slice(),
    });
    ctx.ui.report(settings, (ui) => {
      if (Object.keys(settings).length === 0) ui.line('The proxy has its default settings');
      for (const [name, value] of Object.entries(settings)) ui.line(`${name}: ${value}`);
    });
  },
});

export const enable = defineCommand({
  options: DRY_RUN,
  examples: ['belt proxy enable'],
  async run(ctx) {
    const proxy = await enableProxy(ctx);
    ctx.ui.report(proxy, (ui) =>
      ui.line(`The proxy runs on ${compressNames(proxy.nodes)}. Point your domains at ${proxy.addresses.join(', ')}.`),
    );
  },
});

export const update = defineCommand({
  options: DRY_RUN,
  examples: ['belt proxy update'],
  async run(ctx) {
    const result = await updateProxy(ctx);
    const { previous, image, restarted } = result;
    ctx.ui.report(result, (ui) => {
      if (image !== previous) ui.line(`The proxy now runs ${image}`);
      else if (restarted) ui.line(`Restarted the proxy with new settings. It still runs ${image}`);
      else ui.line(`The proxy is up to date with ${image}`);
    });
  },
});

export const disable = defineCommand({
  options: DRY_RUN,
  examples: ['belt proxy disable'],
  async run(ctx) {
    await disableProxy(ctx);
    ctx.ui.report({ enabled: false }, (ui) =>
      ui.line('The proxy is removed. Its settings, certificates and firewall ports are kept.'),
    );
  },
});
