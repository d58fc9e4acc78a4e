/** Turns the arguments of `belt swarm restore` and `belt swarm rebuild` into requests. */
import type { RebuildRequest } from '../../operations/backup/rebuild/rebuild-swarm.ts';
import type { SwarmRestoreRequest } from '../../operations/backup/restore/swarm-restore.ts';
import { readRanges } from '../../workspace/ranges.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

type Flags<Name extends string> = { readonly [flag in Name]?: string | undefined } & {
  readonly force: boolean;
  readonly 'allow-split-brain': boolean;
};

interface RestoreArguments extends Flags<'create' | 'workers' | 'identity'> {
  readonly file: string;
  readonly ranges: readonly string[];
  readonly 'without-services': boolean;
}

/** `--create` is the empty string when it has no size. */
const parseCreate = (flag: string | undefined): boolean | string => flag === '' || (flag ?? false);

export function parseRestore(ws: WorkspaceView, args: RestoreArguments): SwarmRestoreRequest {
  const { file, identity, force, workers, 'without-services': withoutServices } = args;
  const managers = readRanges(ws, args.ranges);
  return {
    file,
    identity,
    force,
    managers,
    create: parseCreate(args.create),
    workers,
    withoutServices,
    allowSplitBrain: args['allow-split-brain'],
  };
}

export function parseRebuild(ws: WorkspaceView, args: Flags<'from' | 'managers' | 'create'>): RebuildRequest {
  const managers = args.managers === undefined ? [] : readRanges(ws, [args.managers]);
  return {
    from: args.from,
    managers,
    create: parseCreate(args.create),
    force: args.force,
    allowSplitBrain: args['allow-split-brain'],
  };
}
