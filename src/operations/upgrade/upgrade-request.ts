/** Validates the arguments of `belt swarm upgrade`. */
import { BeltError, cmd } from '../../errors.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { readRanges } from '../../workspace/ranges.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { UpgradeOptions } from './pending-changes.ts';
import { parseParallel } from './upgrade-nodes.ts';

interface UpgradeArgs {
  readonly ranges: readonly string[];
  readonly agent: boolean;
  readonly engine?: string | undefined;
  readonly os: boolean;
  readonly reboot: boolean;
  readonly size?: string | undefined;
  readonly image?: string | undefined;
  readonly parallel: string;
  readonly 'healthy-for': string;
  readonly force: boolean;
  readonly 'allow-quorum-loss'?: boolean;
}

/** Returns the upgrade options. Throws `usage` if there is nothing to upgrade or the flags conflict. */
export function readUpgrade(ws: WorkspaceView, args: UpgradeArgs): UpgradeOptions {
  const names = readRanges(ws, args.ranges);
  const { agent, os, reboot, parallel, force, engine = null, size = null, image = null } = args;
  const updatesSoftware = agent || os || engine !== null;
  if (!updatesSoftware && !reboot && size === null && image === null)
    throw new BeltError('usage', 'Specify what to upgrade: --agent, --engine, --os, --reboot, --size or --image', {
      hint: cmd`belt swarm upgrade --agent ${args.ranges}`,
    });
  if (image !== null && (updatesSoftware || reboot))
    throw new BeltError('usage', '--image recreates the machines and can only be combined with --size', {
      hint: cmd`belt swarm upgrade --help`,
    });
  parseParallel(parallel, names.length);
  const healthyForMs = parseDuration(args['healthy-for'], 'healthy-for');
  // Upgrading the agent does not stop containers.
  const drain = !agent || os || reboot || engine !== null || size !== null;
  return {
    names,
    agent,
    engine,
    os,
    reboot,
    size,
    image,
    drain,
    parallel,
    healthyForMs,
    force,
    allowQuorumLoss: args['allow-quorum-loss'] === true,
  };
}
