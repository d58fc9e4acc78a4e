/** `belt start|stop|kill|pause|resize RANGE`: machines switched on and off, frozen, and given another size. */
import { BeltError, cmd } from '../../errors.ts';
import { powerMachines, resizeMachines } from '../../operations/machines/power-machines.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, DATA_LOSS, DRAIN_FIRST, flag, QUORUM_LOSS } from '../options.ts';
import { reportDone } from '../views/outcomes.ts';

const FORCE = { ...QUORUM_LOSS, force: flag('Same as --allow-quorum-loss') } as const;

/** A verb that has nothing to say but which machines. */
const plain = (act: 'start' | 'kill', did: string) =>
  defineCommand({
    positionals: { ranges: 'many' },
    options: { ...DRY_RUN, ...FORCE },
    examples: [`belt ${act} 'node[1:4]'`],
    async run(ctx, { ranges, force }) {
      reportDone(ctx, await powerMachines(ctx, act, ctx.names(ranges), { force, drain: false }), did);
    },
  });

export const start = plain('start', 'started');
/** A power cut. */
export const kill = plain('kill', 'killed');

/** A clean shutdown. */
export const stop = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS, ...DRAIN_FIRST, ...FORCE },
  examples: ["belt stop 'node[1:4]'"],
  async run(ctx, { ranges, force, drain }) {
    reportDone(ctx, await powerMachines(ctx, 'stop', ctx.names(ranges), { force, drain }), 'stopped');
  },
});

/** Where the driver can. */
export const pause = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, undo: flag('Unpause the machines'), ...FORCE },
  examples: ['belt pause node1', 'belt pause --undo node1'],
  async run(ctx, { ranges, undo, force }) {
    const act = undo ? 'unpause' : 'pause';
    const done = await powerMachines(ctx, act, ctx.names(ranges), { force, drain: false });
    reportDone(ctx, done, undo ? 'unpaused' : 'paused');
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
