/** Applies Nova actions to existing servers. */
import { BeltError, type Outcome, cmd } from '../../src/errors.ts';
import { changeMachines } from '../../src/provision/change.ts';
import { regionOfId } from '../../src/machines/regional-id.ts';
import type { Server } from './responses.ts';
import type { Cloud, RegionServer } from './cloud.ts';

/** The number of servers changed concurrently. */
const CONCURRENCY = 32;
/** The timeout of a change. A clean stop waits a minute for the guest before cutting the power. */
const SETTLE_MS = 300_000;
const POLL_MS = 5_000;
/** The delay before rechecking an unlisted server. An overlooked server would be billed indefinitely. */
const LAG_MS = 3_000;

export interface Change {
  /** The target state for messages, such as `off`. */
  readonly targetState: string;
  /** A possible cause, appended to the error if Nova leaves a server unchanged. */
  readonly possibleCause?: string;
  /** Returns a note if the server is already in the target state, otherwise undefined. */
  readonly already: (server: Server) => string | undefined;
  readonly act: (found: RegionServer) => Promise<void>;
  /** Whether the change succeeded. `server` is undefined if it no longer exists. */
  readonly isReached: (server: Server | undefined) => boolean;
  /** Whether to call `act` again for an idle server that has not reached the target state. */
  readonly shouldRetry?: (server: Server) => boolean;
  /** The outcome for a missing machine. */
  readonly gone: (id: string) => Outcome;
}

/** Applies a change to machines in one or more regions. Outcomes are in the order of the ids. */
export function changeAll(
  cloud: Cloud,
  ids: readonly string[],
  change: Change,
  signal: AbortSignal,
): Promise<{ outcomes: Outcome[]; before: ReadonlyMap<string, RegionServer> }> {
  const { targetState, gone: whenMissing } = change;
  const view = {
    noun: 'server',
    pace: cloud.pace,
    concurrency: CONCURRENCY,
    pollMs: POLL_MS,
    settleMs: SETTLE_MS,
    lagMs: LAG_MS,
    fetch: async (batch: readonly string[]) => {
      const { found, down } = await cloud.byId(batch, signal);
      return { found, regionError: (id: string) => down.get(regionOfId(id)) };
    },
  };
  return changeMachines<RegionServer>(
    view,
    ids,
    {
      targetState,
      whenMissing,
      skipNote: ({ server }) => change.already(server) ?? null,
      send: ([id = ''], found) => change.act(found.get(id) as RegionServer),
      isReached: (found) => change.isReached(found?.server),
      isBusy: ({ server }) => server['OS-EXT-STS:task_state'] !== null,
      // Nova rejects an action while another is in progress.
      shouldRetry: ({ server }, refusal) => change.shouldRetry?.(server) === true || refusal?.retryable === true,
      unchangedError: ({ server }) => unchangedError(server, change),
    },
    signal,
  );
}

/** Nova accepts a change before it knows whether a host can apply it. If none can, the server stays unchanged. */
function unchangedError({ id, status, fault }: Server, { targetState, possibleCause = '' }: Change): BeltError {
  const reason =
    fault === undefined
      ? `the request was accepted, but the server is ${status} instead of ${targetState}${possibleCause}`
      : fault.message;
  return new BeltError('driver', `Nova: ${reason}`, { hint: cmd`openstack server event list ${id}` });
}
