/** `belt swarm upgrade RANGE --agent|--engine|…` performs a rolling upgrade of a running swarm's nodes. */
import { BeltError } from '../../errors.ts';
import { readUpgrade } from '../../operations/upgrade/upgrade-request.ts';
import { upgradeNodes } from '../../operations/upgrade/upgrade-nodes.ts';
import { checkServices } from '../../operations/tasks/check-services.ts';
import { refuseOldAgents } from '../../operations/run/old-agents.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { defineCommand } from '../command.ts';
import { showChanged } from '../views/steps.ts';
import { DATA_LOSS, readChangeOptions, flag, ROLLING, text, textOr, QUORUM_LOSS } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...ROLLING,
    agent: flag('Upgrade the agent to this version of belt'),
    engine: text('Upgrade Docker Engine to a version such as 26.1, and patch containerd and runc'),
    os: flag('Upgrade operating system packages, and reboot if required'),
    reboot: flag('Drain and reboot the machines'),
    size: text('Resize the machines, for example to 16gb'),
    image: text('Recreate the machines from an image. Their disks are erased'),
    'move-volumes': flag('With --image: move volumes and their services to other nodes first'),
    'healthy-for': textOr('5s', 'Time that nodes must stay healthy before the next batch starts'),
    ...DATA_LOSS,
    ...QUORUM_LOSS,
    force: flag('Continue even if quorum or data is lost'),
  },
  examples: [
    "belt swarm upgrade --agent 'mg[0:2],node[1:9]'",
    "belt swarm upgrade --engine 26.1 --surge 'mg[0:2],node[1:9]'",
    "belt swarm upgrade --reboot 'node[1:9]' --parallel 3",
  ],
  async run(ctx, args) {
    if (args['move-volumes'] && args.image === undefined)
      throw new BeltError('usage', '--move-volumes requires --image');
    const request = readUpgrade(ctx, args);
    const upgrade = (ws: Workspace) => upgradeNodes(ws, request, readChangeOptions(args));
    const changed = await (request.agent ? upgrade(ctx) : refuseOldAgents(ctx, upgrade));
    return showChanged(ctx, changed, await checkServices(ctx));
  },
});
