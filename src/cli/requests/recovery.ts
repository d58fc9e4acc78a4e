/** Turns the arguments of `belt swarm rebuild` into a request. */
import type { RebuildRequest } from '../../operations/recovery/rebuild/rebuild-swarm.ts';
import { readRanges } from '../../workspace/ranges.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

type Flags<Name extends string> = { readonly [flag in Name]?: string | undefined } & {
  readonly force: boolean;
  readonly 'allow-split-brain': boolean;
};

/** `--create` is the empty string when it has no size. */
const parseCreate = (flag: string | undefined): boolean | string => flag === '' || (flag ?? false);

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
