/** `belt ssh-config` prints host entries for OpenSSH and for tools that read its configuration. */
import { sshConfig } from '../../operations/remote/ssh-config.ts';
import { defineCommand } from '../command.ts';

export const command = defineCommand({
  positionals: { ranges: 'any' },
  examples: [
    'belt ssh-config > ~/.ssh/belt',
    'ssh -F ~/.ssh/belt node1',
    "rsync -e 'ssh -F .belt/default/ssh_config' -a site/ node1:/srv/site/",
  ],
  async run(ctx, { ranges }) {
    const { text, file, machines } = await sshConfig(ctx, ranges.length === 0 ? null : ctx.names(ranges));
    ctx.ui.report({ file, hosts: machines.map(({ name }) => name) }, (ui) => ui.raw('stdout', text));
  },
});
