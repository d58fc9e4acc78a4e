/** The journal as operators see it: the managers' entries, and those that only this folder has so far. */
import { type BeltError, failureIn, isBeltError } from '../errors.ts';
import { COMMAND_PREFIX, INTERRUPTED } from '../schemas/journal-actions.ts';
import type { JournalEntry } from '../schemas/journal-entry.ts';
import { clusterFiles } from '../state/cluster.ts';
import { readPendingRuns } from './pending-journal.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { RESUME_MS } from '../swarm/records/journal.ts';
import { readLeaseHolder } from '../swarm/records/lease.ts';
import type { WorkspaceView } from './workspace.ts';

export interface ShownEntry extends JournalEntry {
  /** The command was cancelled or killed before the operation ended. */
  readonly interrupted: boolean;
}

export interface ShownJournal {
  /** The newest first. */
  readonly entries: readonly ShownEntry[];
  /** Why the leader could not be asked. The entries are then one manager's copy, or only those of this folder. */
  readonly failure: BeltError | null;
}

/** Entries that stay open on purpose, that the leader ends, or whose command takes no lease. */
const WITHOUT_LEASE = ['hold', 'surge', 'promote', 'demote', 'swarm backup', 'backup'];
/** Without an answer from the leader, these errors leave the managers' own copies to ask. */
const OUTAGES: readonly string[] = ['no_quorum', 'outcome_unknown', 'unreachable', 'timeout'];
const COPY_TIMEOUT_MS = 2_000;

const requiresLease = ({ state, action }: JournalEntry): boolean =>
  state === 'intended' && !action.startsWith(COMMAND_PREFIX) && !WITHOUT_LEASE.includes(action);

/** Returns the leader's entries, and the IDs of the open ones whose operator no longer holds the lease. */
async function readCurrent(swarm: Swarm, limit: number): Promise<{ entries: JournalEntry[]; abandoned: string[] }> {
  const read = async (): Promise<JournalEntry[]> => (await swarm.cluster('cluster.journal', { limit })).entries;
  const entries = await read();
  const open = entries.filter(requiresLease);
  if (open.length === 0) return { entries, abandoned: [] };

  const holder = await readLeaseHolder(swarm);
  // The command that forms a swarm has no lease yet.
  if (holder === undefined) return { entries, abandoned: [] };

  const abandoned = open.filter(({ by }) => holder === null || (by !== null && !by.endsWith(` ${holder}`)));
  // An operation may have ended normally before the lease was read.
  return { entries: abandoned.length === 0 ? entries : await read(), abandoned: abandoned.map(({ id }) => id) };
}

/** The copy of the first manager that answers, or nothing. */
async function readCopy(swarm: Swarm, limit: number): Promise<JournalEntry[]> {
  const survey = await swarm.survey().catch(failureIn);
  for (const manager of isBeltError(survey) ? [] : survey.reachable) {
    const copy = await swarm.node(manager, 'node.journal', { limit }, { timeoutMs: COPY_TIMEOUT_MS }).catch(failureIn);
    if (!isBeltError(copy)) return copy.entries;
  }
  return [];
}

/** Reads the newest `limit` entries. Resolves in an outage too, and then names the failure. */
export async function readShownJournal(ws: WorkspaceView, swarm: Swarm, limit: number): Promise<ShownJournal> {
  const own = readPendingRuns(clusterFiles(ws.home, ws.clusterName).folder).flatMap(({ entries }) => entries);
  const current = await readCurrent(swarm, limit).catch(failureIn);
  if (isBeltError(current) && !OUTAGES.includes(current.code)) throw current;
  const { entries, abandoned } = isBeltError(current)
    ? { entries: await readCopy(swarm, limit), abandoned: [] as string[] }
    : current;

  const byId = new Map(entries.map((entry) => [entry.id, entry]));
  for (const entry of own) if ((byId.get(entry.id)?.state ?? 'intended') === 'intended') byId.set(entry.id, entry);

  const isInterrupted = ({ id, action, state, says, intendedAt }: JournalEntry): boolean => {
    if (state !== 'intended') return state === 'failed' && says.toLowerCase().startsWith(INTERRUPTED);
    const isOverdue = action.startsWith(COMMAND_PREFIX) && ws.ports.now() - Date.parse(intendedAt) > RESUME_MS;
    return abandoned.includes(id) || (isOverdue && !own.some((one) => one.id === id));
  };
  const newest = [...byId.values()].toSorted((a, b) => Date.parse(b.intendedAt) - Date.parse(a.intendedAt));
  return {
    entries: newest.slice(0, limit).map((entry) => ({ ...entry, interrupted: isInterrupted(entry) })),
    failure: isBeltError(current) ? current : null,
  };
}
