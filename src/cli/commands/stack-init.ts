/** `belt stack init TEMPLATE [DIR]`. */
import path from 'node:path';

import { cmd, formatCommand } from '../../hint.ts';
import { initStack } from '../../operations/stacks/init-stack.ts';
import { defineCommand } from '../command.ts';

export const command = defineCommand({
  positionals: { template: 'one', dir: 'optional' },
  examples: ['belt stack init hello', 'belt stack init wordpress blog', 'belt stack init traefik'],
  async run(ctx, { template, dir = template }) {
    const folder = path.resolve(ctx.ports.cwd, dir);
    const { files } = await initStack(ctx, template, folder);
    ctx.ui.report({ template, folder, files }, (ui) => {
      ui.line(`Wrote ${files.join(', ')} to ${dir}`);
      const deploy = template === 'monitoring' ? cmd`belt monitor -c compose.yaml` : cmd`belt deploy`;
      ui.note(`next: ${formatCommand(folder === ctx.ports.cwd ? deploy : cmd`cd ${dir} && ${deploy}`)}`);
    });
  },
});
