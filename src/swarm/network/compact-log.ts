/**
 * Compacts Docker's Raft log, so that a new manager starts from a snapshot.
 *
 * The log's first entries have the addresses that the managers joined with. A manager that replays them sends its
 * replies to those addresses. If the leader has moved since, it never gets a reply, and never sends the entry with its
 * new address. The new manager still counts towards the quorum, so a swarm of one manager stops for good.
 */
import * as v from 'valibot';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { retryConflicts } from '../client/conflicts.ts';
import { awaitingEngine } from '../client/engine-rule.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';

/** Has the swarm's own settings while they are overridden, so that a rerun can put them back. */
const SAVED_LABEL = 'belt.raft-settings';

const Retention = v.object({
  SnapshotInterval: v.optional(v.number(), 0),
  LogEntriesForSlowFollowers: v.optional(v.number(), 0),
});
const SavedRetention = v.pipe(v.string(), v.parseJson(), Retention);
const StoredSwarm = v.object({
  Version: v.object({ Index: v.number() }),
  Spec: v.looseObject({
    Labels: v.nullish(v.record(v.string(), v.string()), {}),
    Raft: v.looseObject(Retention.entries),
  }),
});
type SwarmSpec = v.InferOutput<typeof StoredSwarm>['Spec'];

function withShortLog({ Labels, Raft, ...spec }: SwarmSpec): SwarmSpec {
  return {
    ...spec,
    Labels: { [SAVED_LABEL]: JSON.stringify(v.parse(Retention, Raft)), ...Labels },
    Raft: { ...Raft, SnapshotInterval: 1, LogEntriesForSlowFollowers: 1 },
  };
}

function withOwnSettings({ Labels: { [SAVED_LABEL]: saved, ...Labels }, Raft, ...spec }: SwarmSpec): SwarmSpec {
  const own = v.safeParse(SavedRetention, saved);
  return { ...spec, Labels, Raft: own.success ? { ...Raft, ...own.output } : Raft };
}

async function updateSwarm(swarm: Pick<Swarm, 'engine'>, change: (spec: SwarmSpec) => SwarmSpec): Promise<void> {
  const stored = v.safeParse(StoredSwarm, await swarm.engine({ method: 'GET', path: '/swarm', exact: true }));
  if (!stored.success) throw new BeltError('failed', 'Docker returned invalid Swarm settings');

  const { Version, Spec } = stored.output;
  await swarm.engine({ method: 'POST', path: `/swarm/update?version=${Version.Index}`, body: change(Spec) });
}

/** Safe to rerun. Throws `engine` if Docker accepts no write. */
export async function compactDockerLog(swarm: Pick<Swarm, 'engine'>, signal: AbortSignal): Promise<void> {
  try {
    // Docker takes the snapshot at the first write after the one that changes the settings.
    for (const change of [withShortLog, withShortLog, withOwnSettings]) {
      signal.throwIfAborted();
      await retryConflicts(() => updateSwarm(awaitingEngine(swarm), change));
    }
  } catch (error) {
    throw new BeltError('engine', `Failed to prepare Docker for new managers: ${failureIn(error).message}`, {
      cause: error,
      hint: { commands: [cmd`belt swarm status`], text: 'Rerun the command once Docker has a leader.' },
    });
  }
}

/** Runs before `names` become managers. Docker does not show whether its log has a former address, so this assumes it. */
export async function prepareForManagers(
  swarm: Pick<Swarm, 'engine'>,
  { nodes, names }: { readonly nodes: readonly NodeRow[]; readonly names: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const hasOthers = nodes.some(
    ({ name, role, dockerId }) => role === 'manager' && dockerId !== null && !names.includes(name),
  );
  if (names.length > 0 && hasOthers) await compactDockerLog(swarm, signal);
}
