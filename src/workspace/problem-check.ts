/** The interface between the features, which find problems, and the commands that report them. */
import type { CheckResult } from '../planning/problems/problem.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import type { CallResult } from '../swarm-agent/protocol/calls.ts';
import type { WorkspaceView } from './workspace.ts';
import { type ClusterFiles, clusterFiles } from '../state/cluster.ts';

export interface CheckContext {
  readonly ws: WorkspaceView;
  /** Unlike `ws.cluster()`, this does not read the state again. */
  readonly files: ClusterFiles;
  readonly swarm: Swarm;
  /** The leader's report. */
  readonly status: CallResult<'cluster.status'>;
  /** Set for `belt doctor`, which may take longer to see more. */
  readonly isThorough: boolean;
  /** Set if a person reads the result once, so that a problem is worth a costly explanation. */
  readonly explains?: boolean;
  /** Calls `reader` only once, however many checks require its result. */
  read<T>(reader: (context: CheckContext) => Promise<T>): Promise<T>;
}

export interface ProblemCheck {
  /** The IDs that this check owns. The scope `job` contains `job/shop_report`. */
  readonly scopes: readonly [string, ...string[]];
  /** Set if the check is too slow for `belt swarm status`, or only concerns this computer. */
  readonly isThorough?: true;
  /** If this throws a `BeltError`, all its scopes are unknown, and no problem in them is resolved. */
  run(context: CheckContext): CheckResult | Promise<CheckResult>;
}

export function checkContext(given: Omit<CheckContext, 'read' | 'files'>): CheckContext {
  const results = new Map<unknown, Promise<unknown>>();
  const context: CheckContext = {
    ...given,
    files: clusterFiles(given.ws.home, given.ws.clusterName),
    read<T>(reader: (context: CheckContext) => Promise<T>): Promise<T> {
      if (!results.has(reader)) results.set(reader, reader(context));
      return results.get(reader) as Promise<T>;
    },
  };
  return context;
}
