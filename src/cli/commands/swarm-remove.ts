/** `belt swarm remove RANGE` and `belt swarm replace OLD [NEW]` retire nodes without losing tasks or quorum. */
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { removeNodes } from '../../operations/nodes/remove-nodes.ts';
import { readName } from '../../workspace/ranges.ts';
import { defineCommand } from '../command.ts';
import {
  ALLOW_FROM,
  DATA_FORCE,
  DRAINING,
  DRY_RUN,
  flag,
  KEEP_AGENT,
  MOVE_VOLUMES,
  readChangeOptions,
  RELOCATE,
  text,
  WITHOUT_BACKUPS,
} from '../options.ts';
import { showChanged } from '../views/steps.ts';
import { replaceOrRecreate } from '../../operations/groups/replace-manager.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...DRY_RUN,
    ...DRAINING,
    ...KEEP_AGENT,
    ...MOVE_VOLUMES,
    promote: text('Workers to promote in place of removed managers: a RANGE, or auto'),
    destroy: flag('Also destroy the machines'),
    ...DATA_FORCE,
  },
  examples: ["belt swarm remove --dry-run 'node[1:3]'", 'belt swarm remove mg1 --promote auto'],
  async run(ctx, args) {
    const { promote: successors, destroy, force, keep } = args;
    const names = ctx.names(args.ranges, { refuseFiles: { force: force || !destroy } });
    const promote = successors === undefined ? null : successors === 'auto' ? successors : ctx.names([successors]);
    return showChanged(ctx, await removeNodes(ctx, { names, promote, destroy, force, keep }, readChangeOptions(args)));
  },
});

/** Replaces a running or failed node. */
export const replace = defineCommand({
  positionals: { old: 'optional', new: 'optional' },
  options: { ...DRY_RUN, ...DRAINING, ...MOVE_VOLUMES, ...RELOCATE, ...WITHOUT_BACKUPS, ...ALLOW_FROM, ...DATA_FORCE },
  examples: [
    'belt swarm replace mg1 mg3',
    'belt swarm replace mg1 mg1',
    'belt swarm replace --relocate us-east-1=eu-north-1',
  ],
  async run(ctx, args) {
    const { relocate } = args;
    const hint = cmd`belt swarm replace --help`;
    if (relocate === undefined && args.old === undefined)
      throw new BeltError('usage', 'Missing argument OLD. Specify a node, or --relocate', { hint });
    if (relocate !== undefined && args.old !== undefined)
      throw new BeltError('usage', 'Specify either the node OLD or --relocate', { hint });
    for (const name of ['allow-from', 'without-backups'] as const)
      if (args[name] && relocate === undefined) throw new BeltError('usage', `--${name} requires --relocate`, { hint });

    if (args.old === undefined) {
      const { runRebuild } = await import('./swarm-rebuild.ts');
      const options = { relocate, allowFrom: args['allow-from'], withoutBackups: args['without-backups'] };
      return runRebuild(ctx, { ...options, create: true, managers: [], force: false, requiresQuorum: true });
    }

    const singleName = (text: string): string => readName(ctx, text, 'only one node can be replaced at a time');
    const request = { old: singleName(args.old), next: args.new === undefined ? null : singleName(args.new) };
    return showChanged(ctx, await replaceOrRecreate(ctx, request, readChangeOptions(args)));
  },
});
