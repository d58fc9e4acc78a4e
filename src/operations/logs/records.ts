/** The cluster records of the log store. Agents serve them in full only to operators. */
import { hash } from 'node:crypto';
import * as v from 'valibot';

import { LogStoreEntry } from '../../config/log-store-keys.ts';
import { ClusterRecord } from '../../swarm/records/cluster-record.ts';
import { COLLECTOR_RECORD, LOG_STORE_RECORD } from '../../swarm-agent/protocol/log-records.ts';

const LogStore = v.object({
  /** Version 1 had a single key. */
  version: v.pipe(
    v.picklist([1, 2]),
    v.transform(() => 2 as const),
  ),
  /** A disabled store keeps its key and destination, so that its lines can still be read. */
  isEnabled: v.boolean(),
  entry: LogStoreEntry,
  /** `entry`, with the endpoint and region that were in force when it was set. */
  resolved: LogStoreEntry,
  /** The age identity for new lines. */
  key: v.string(),
  /** The replaced keys, the newest first. The oldest one names the folder of all lines. */
  earlier: v.optional(v.array(v.object({ key: v.string(), replacedAt: v.number() })), []),
});
export type LogStore = v.InferOutput<typeof LogStore>;
export const logStoreRecord = new ClusterRecord<LogStore | null>(LOG_STORE_RECORD, LogStore, {
  version: 2,
  empty: null,
});

/** The ID of the withdrawal of the log key. */
export const LOG_KEY = 'log-key';

export const logKeyId = (key: string): string => hash('sha256', key).slice(0, 16);

/** The newest first. */
export const logKeysOf = ({ key, earlier }: Pick<LogStore, 'key' | 'earlier'>): string[] => [
  key,
  ...earlier.map((one) => one.key),
];

/** Times are the leader's, ms since 1970. */
const CollectorState = v.object({
  version: v.literal(1),
  /** When a command last asked for a run. */
  requestedAt: v.number(),
  /** When the last finished run began. */
  ranAt: v.number(),
  expiredAt: v.number(),
  error: v.nullable(v.string()),
  expiryError: v.nullable(v.string()),
  /** Why the last run left lines unread, by source. */
  behind: v.record(v.string(), v.string()),
});
export type CollectorState = v.InferOutput<typeof CollectorState>;
export const NEVER_COLLECTED: CollectorState = {
  version: 1,
  requestedAt: 0,
  ranAt: 0,
  expiredAt: 0,
  error: null,
  expiryError: null,
  behind: {},
};
export const collectorRecord = new ClusterRecord<CollectorState>(COLLECTOR_RECORD, CollectorState, {
  empty: NEVER_COLLECTED,
});

/** The controller's secret. It contains the destination, so a changed record cannot send the access key elsewhere. */
export const LOG_STORE_SECRET = 'log-store';

const STALE_MS = 10 * 60_000;

/** Why the controller stores no logs, or null if it does. */
export function collectorFailure({ error, ranAt, requestedAt }: CollectorState, now: number): string | null {
  return now - (ranAt || requestedAt) > STALE_MS ? 'the controller has not collected any for over 10 minutes' : error;
}
