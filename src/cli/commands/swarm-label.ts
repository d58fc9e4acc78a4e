/** `belt swarm label RANGE… key=value… key-…`: sets and removes labels of nodes. */
import { labelNodes, readLabels } from '../../operations/nodes/label-nodes.ts';
import { defineCommand } from '../command.ts';
import { reportOutcomes } from '../views/outcomes.ts';
import { DATA_LOSS, DRY_RUN } from '../options.ts';

export const command = defineCommand({
  positionals: { words: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS },
  examples: ["belt swarm label 'node[1:3]' disk=ssd rack-"],
  async run(ctx, args) {
    const { ranges, set, unset } = readLabels(args.words);
    const outcomes = await labelNodes(ctx, ctx.names(ranges), { set, unset });
    const said = [
      ...Object.entries(set).map(([key, value]) => `${key}=${value}`),
      ...unset.map((key) => `removed ${key}`),
    ].join(', ');
    reportOutcomes(ctx, outcomes, {
      pastTense: 'labeled',
      line: ({ changed }) => `${said}${changed ? '' : ' (unchanged)'}`,
      fields: (done) => ({ changed: done?.changed ?? null, set, unset }),
    });
  },
});
