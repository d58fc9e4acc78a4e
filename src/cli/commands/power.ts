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

export const start = defineCommand({
  positionals: { ranges: 'many' },
  options: DRY_RUN,
  examples: ["belt start 'node[1:4]'"],
  async run(ctx, { ranges }) {
    reportDone(ctx, await powerMachines(ctx, 'start', ctx.names(ranges), { force: false, drain: false }), 'started');
  },
});

/** Forces machines off, like a power failure. */
export const kill = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...FORCE },
  examples: ["belt kill 'node[1:4]'"],
  async run(ctx, { ranges, force }) {
    reportDone(ctx, await powerMachines(ctx, 'kill', ctx.names(ranges), { force, drain: false }), 'killed');
  },
});

/** Shuts machines down cleanly. */
export const stop = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS, ...DRAIN_FIRST, ...FORCE },
  examples: ["belt stop 'node[1:4]'"],
  async run(ctx, { ranges, force, drain }) {
    reportDone(ctx, await powerMachines(ctx, 'stop', ctx.names(ranges), { force, drain }), 'stopped');
  },
});

/** Pauses machines, if the driver supports it. */
export const pause = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...FORCE },
  examples: ['belt pause node1'],
  async run(ctx, { ranges, force }) {
    reportDone(ctx, await powerMachines(ctx, 'pause', ctx.names(ranges), { force, drain: false }), 'paused');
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
