/** `belt swarm adopt [USER@]MANAGER`: manages a running swarm, or starts one on an existing server. */
import { DRY_RUN, flag, text } from '../options.ts';
import path from 'node:path';
import { BeltError } from '../../errors.ts';
import { type Adopted, type AdoptedNode, planAdoption, adoptSwarm } from '../../operations/adoption/adopt-swarm.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../../range/counted.ts';
import { defineCommand } from '../command.ts';
import type { Columns } from '../output/table.ts';
import { STEP_COLUMNS } from '../views/steps.ts';
import { adoptionFailure } from '../../operations/adoption/adoption-failure.ts';

function parseLogins(list: string | undefined): Map<string, string> {
  return new Map(
    (list?.split(',') ?? []).map((pair) => {
      const [, node, login] = /^([^=]+)=(.+)$/.exec(pair) ?? [];
      if (node === undefined || login === undefined)
        throw new BeltError('usage', `Invalid --node '${pair}': expected NODE=[USER@]HOST[:PORT]`);
      return [node, login];
    }),
  );
}

const NODES: Columns<AdoptedNode> = {
  NAME: ({ name }) => name,
  ADDRESS: ({ address }) => address ?? '-',
  ROLE: ({ role }) => role,
  AVAILABILITY: ({ availability }) => availability,
  ENGINE: ({ engineVersion }) => engineVersion ?? '-',
};

function lockOutLines({ lockOut }: Adopted): string[] {
  if (lockOut === undefined) return [];
  const steps = lockOut.flatMap(({ text: step, commands }, at) => [
    `${String(at + 1).padStart(2)}. ${step}`,
    ...commands.map((one) => `      ${one}`),
  ]);
  return ['', 'The lost folder still has full access. If its computer was stolen, lock it out:', ...steps];
}

export const command = defineCommand({
  positionals: { manager: 'one' },
  options: {
    ...DRY_RUN,
    node: text('Logins for nodes that belt cannot find, as NODE=[USER@]HOST[:PORT][,…]'),
    'replace-agents': flag('Start a new cluster on the swarm instead of recreating a lost folder'),
  },
  examples: [
    'belt swarm adopt root@203.0.113.5 --dry-run',
    'belt swarm adopt alpha --node beta=admin@203.0.113.6:2222',
  ],
  async run(ctx, args) {
    const plan = await planAdoption(ctx, {
      manager: args.manager,
      logins: parseLogins(args.node),
      replaceAgents: args['replace-agents'],
    });
    const { nodes, steps, skipped, warnings } = plan;
    const { ui } = ctx;
    if (!ctx.flags.json) {
      ui.table(nodes, NODES);
      ui.line('');
      if (steps.length > 0) ui.table(steps, STEP_COLUMNS);
      for (const warning of warnings) ui.warn(warning);
      for (const { name, reason } of skipped) ui.warn(`Skipping ${name}: ${reason}`);
    }
    if (args['dry-run'])
      return ui.report({ nodes, skipped, steps, warnings }, () =>
        ui.text(`${counted(steps.length, 'step')}. Nothing was changed (--dry-run).`),
      );
    const adopted = await adoptSwarm(ctx, plan);
    ui.report(adopted, () => {
      ui.line(`Cluster ${adopted.cluster} manages ${compressNames(adopted.nodes.map(({ name }) => name))}`);
      if (adopted.file !== null) ui.line(`Wrote ${path.basename(adopted.file)}`);
      for (const line of lockOutLines(adopted)) ui.line(line);
      if (adopted.skipped.length === 0)
        ui.note(`next: ${'found' in plan && plan.found.workload === null ? 'belt deploy' : 'belt swarm status'}`);
    });
    const failure = adoptionFailure(adopted);
    if (failure !== null) throw failure;
  },
});
