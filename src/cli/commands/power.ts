/** `belt start|stop|kill|pause|resize RANGE` changes the power state or size of machines. */
import { BeltError, cmd } from '../../errors.ts';
import { powerMachines, resizeMachines } from '../../operations/machines/power-machines.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, DATA_LOSS, DRAIN_FIRST, flag, QUORUM_LOSS } from '../options.ts';
import { reportDone } from '../views/outcomes.ts';

const FORCE = {
  ...QUORUM_LOSS,
  force: flag('Continue even if the swarm loses quorum, as with --allow-quorum-loss'),
} as const;

const IGNORED = flag('No effect; accepted for compatibility');
const IGNORED_FORCE = { 'allow-quorum-loss': IGNORED, force: IGNORED } as const;

/** Defines a power command with no options of its own. */
const powerCommand = (action: 'start' | 'kill', pastTense: string) =>
  defineCommand({
    positionals: { ranges: 'many' },
    options: { ...DRY_RUN, ...(action === 'start' ? IGNORED_FORCE : FORCE) },
    examples: [`belt ${action} 'node[1:4]'`],
    async run(ctx, { ranges, force }) {
      reportDone(ctx, await powerMachines(ctx, action, ctx.names(ranges), { force, drain: false }), pastTense);
    },
  });

export const start = powerCommand('start', 'started');
/** Forces machines off, like a power failure. */
export const kill = powerCommand('kill', 'killed');

/** Shuts machines down cleanly. */
export const stop = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS, ...DRAIN_FIRST, ...FORCE },
  examples: ["belt stop 'node[1:4]'"],
  async run(ctx, { ranges, force, drain }) {
    reportDone(ctx, await powerMachines(ctx, 'stop', ctx.names(ranges), { force, drain }), 'stopped');
  },
});

/** Pauses or unpauses machines, if the driver supports it. */
export const pause = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, undo: flag('Same as belt unpause'), ...FORCE },
  examples: ['belt pause node1'],
  async run(ctx, { ranges, undo, force }) {
    const action = undo ? 'unpause' : 'pause';
    const done = await powerMachines(ctx, action, ctx.names(ranges), { force, drain: false });
    reportDone(ctx, done, undo ? 'unpaused' : 'paused');
  },
});

export const unpause = defineCommand({
  positionals: { ranges: 'many' },
  options: DRY_RUN,
  examples: ['belt unpause node1'],
  async run(ctx, { ranges }) {
    reportDone(ctx, await powerMachines(ctx, 'unpause', ctx.names(ranges), { force: false, drain: false }), 'unpaused');
  },
});

export const resize = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...FORCE },
  examples: ["belt resize 'node[1:4]' 16gb"],
  async run(ctx, args) {
    const size = args.ranges.at(-1) ?? '';
    if (args.ranges.length < 2)
      throw new BeltError('usage', 'Missing argument SIZE', { hint: cmd`belt resize --help` });
    const done = await resizeMachines(ctx, size, ctx.names(args.ranges.slice(0, -1)), args.force);
    reportDone(ctx, done, 'resized');
  },
});
