/** `belt access`: who can get in, read where each kind of access is enforced. */
import { gather } from '../../concurrency/fan-out.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { judgingTime } from '../../workspace/judging-time.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Holder, Listing, Look, Unread, WayIn } from '../declaration/way-in.ts';
import { WAYS_IN } from './ways.ts';

export interface AccessEntry {
  /** The kind of access, such as `ssh-key`. */
  readonly way: string;
  readonly who: string;
  readonly by: string;
  readonly rights: string;
  /** ISO 8601. Null if unknown, or if it does not expire. */
  readonly since: string | null;
  readonly until: string | null;
  readonly status: Holder['status'];
  /** The command that ends this access, or null if `advice` says how. */
  readonly command: string | null;
  readonly advice: string | null;
}

export interface UnknownAccess extends Required<Unread> {
  readonly way: string;
}

export interface AccessList {
  readonly holders: readonly AccessEntry[];
  readonly unknown: readonly UnknownAccess[];
}

const isoOf = (time: number | null): string | null => (time === null ? null : new Date(time).toISOString());

function entryOf(way: string, { since, until, end, ...holder }: Holder): AccessEntry {
  const ending =
    typeof end === 'string' ? { command: null, advice: end } : { command: formatCommand(end), advice: null };
  return { way, ...holder, since: isoOf(since), until: isoOf(until), ...ending };
}

function lookOf(ws: Workspace, swarm: Swarm, now: number): Look {
  const results = new Map<unknown, Promise<unknown>>();
  const look: Look = {
    ws,
    swarm,
    now,
    read<T>(reader: (look: Look) => Promise<T>): Promise<T> {
      if (!results.has(reader)) results.set(reader, reader(look));
      return results.get(reader) as Promise<T>;
    },
  };
  return look;
}

async function readWay({ id, list }: WayIn, look: Look): Promise<Listing> {
  try {
    return await list(look);
  } catch (error) {
    const { code, message } = failureIn(error);
    look.ws.signal.throwIfAborted();
    const isDenied = code === 'forbidden' && ownCertificate(look.ws.cluster().files).role === 'reader';
    return { holders: [], unread: [{ what: id, why: message, isDenied }] };
  }
}

export async function readWays(ws: Workspace, swarm: Swarm, ways: readonly WayIn[]): Promise<AccessList> {
  const look = lookOf(ws, swarm, await judgingTime(ws, swarm));
  const listings = await gather(ways, WAYS_IN.length, async (way) => [{ way: way.id, ...(await readWay(way, look)) }]);
  return {
    holders: listings.flatMap(({ way, holders }) => holders.map((holder) => entryOf(way, holder))),
    unknown: listings.flatMap(({ way, unread = [] }) => unread.map((one) => ({ way, isDenied: false, ...one }))),
  };
}

/** Works without quorum, and for a reader. */
export async function listAccess(ws: Workspace): Promise<AccessList> {
  const cluster = requireCluster(ws);
  await confirmFacts(ws, { readOnly: true });
  return ws.during('look', 'reading who has access', null, () =>
    withSwarm(ws, cluster, (swarm) => readWays(ws, swarm, WAYS_IN)),
  );
}

/** The error for a list that lacks what this folder is entitled to read, or null. */
export function incompleteError({ unknown }: AccessList): BeltError | null {
  const failed = unknown.filter(({ isDenied }) => !isDenied).map(({ what }) => what);
  if (failed.length === 0) return null;
  return new BeltError('partly', `The list is incomplete. Failed to read: ${failed.join(', ')}`, {
    hint: cmd`belt doctor`,
  });
}
