/** Builds a command's journal entry, keeps it in the cluster's folder, and sends it to the managers. */
import { isBeltError } from '../errors.ts';
import type { Step } from '../planning/steps/step.ts';
import { counted } from '../range/counted.ts';
import { COMMAND_PREFIX } from '../schemas/journal-actions.ts';
import type { JournalEntry } from '../schemas/journal-entry.ts';
import { clusterExists, clusterFiles } from '../state/cluster.ts';
import {
  deletePendingRun,
  endRun,
  hasEnded,
  type PendingRun,
  readPendingRuns,
  thisProcess,
  writePendingRun,
} from './pending-journal.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { beginningsOf, newEntryId, resultOf } from '../swarm/records/journal.ts';
import { ownCertificate } from './cluster-credentials.ts';
import { agentCache, withSwarm } from './swarm-session.ts';
import type { Workspace } from './workspace.ts';

/** An entry that reaches the managers later than this keeps the times of the operator's clock, ms. */
const LATE_MS = 5_000;
/** Further reasons are only counted. */
const REASONS_MAX = 2;
const BEFORE_SWARM_MAX = 20;

const folderOf = (ws: Workspace): string | null =>
  clusterExists(ws.home, ws.clusterName) ? clusterFiles(ws.home, ws.clusterName).folder : null;

export const hasManagers = (ws: Workspace): boolean =>
  folderOf(ws) !== null && agentCache(clusterFiles(ws.home, ws.clusterName)).managers.length > 0;

export function describeSteps(steps: readonly Step[]): string {
  const reasons = [...new Set(steps.map(({ why }) => why))];
  if (reasons.length <= REASONS_MAX) return reasons.join('; ');
  return `${reasons[0]}, and ${counted(steps.length - 1, 'more step')}`;
}

/** Null without a valid certificate. The command may be about to create or repair it. */
function operatorOf(ws: Workspace): string | null {
  try {
    return `operator ${ownCertificate(clusterFiles(ws.home, ws.clusterName)).name}`;
  } catch {
    return null;
  }
}

/** A step on the whole cluster has the cluster's name, which would read as a node beside other names. */
function targetsOf(ws: Workspace, steps: readonly Step[]): string[] {
  const names = [...new Set(steps.flatMap(({ on }) => on))];
  if (names.length === 1 || !names.includes(ws.clusterName)) return names;

  const isMachine = folderOf(ws) !== null && Object.hasOwn(ws.cluster().state.machines, ws.clusterName);
  return isMachine ? names : names.filter((name) => name !== ws.clusterName);
}

/** The run keeps the ID and the start of the `earlier` one, which it replaces. */
export function newRun(ws: Workspace, steps: readonly Step[], why: string, earlier: PendingRun | null): PendingRun {
  const by = operatorOf(ws);
  const intendedAt = earlier?.entries[0]?.intendedAt ?? new Date(ws.ports.now()).toISOString();

  const entries = beginningsOf({ action: COMMAND_PREFIX + ws.command, on: targetsOf(ws, steps), why }).map(
    (one): JournalEntry => ({ ...one, state: 'intended', by, says: '', intendedAt, endedAt: null }),
  );
  return { version: 1, id: earlier?.id ?? newEntryId(), process: thisProcess(), entries };
}

export const endedRun = (ws: Workspace, run: PendingRun, failure: string | null): PendingRun =>
  endRun(run, { ...resultOf(failure), endedAt: new Date(ws.ports.now()).toISOString() });

/** Does nothing while the cluster has no folder. */
export function saveRun(ws: Workspace, run: PendingRun): void {
  const folder = folderOf(ws);
  if (folder !== null) writePendingRun(folder, run);
}

function forgetRun(ws: Workspace, run: PendingRun): void {
  const folder = folderOf(ws);
  if (folder !== null) deletePendingRun(folder, run);
}

export function endedRuns(ws: Workspace): PendingRun[] {
  const folder = folderOf(ws);
  return folder === null ? [] : readPendingRuns(folder).filter(hasEnded);
}

/** Machines may never get a swarm, so the runs that wait for one are limited. */
export function forgetOldRuns(ws: Workspace): void {
  for (const run of endedRuns(ws).slice(0, -BEFORE_SWARM_MAX)) forgetRun(ws, run);
}

/** Both calls are idempotent, so the managers may already have the entry. */
async function sendEntry(swarm: Swarm, entry: JournalEntry, now: number): Promise<void> {
  const { id, action, subject, why, state, says, intendedAt, endedAt } = entry;
  const ifLate = (time: string): number | undefined =>
    now - Date.parse(time) > LATE_MS ? Date.parse(time) : undefined;

  await swarm.cluster('journal.begin', { id, action, subject, why, again: false, at: ifLate(intendedAt) });
  if (state !== 'intended') await swarm.cluster('journal.end', { id, state, says, at: ifLate(endedAt ?? intendedAt) });
}

/** Sends the runs if the managers have quorum, and deletes those that have ended. The others stay in the folder. */
export async function sendRuns(origin: Workspace, runs: readonly PendingRun[], signal: AbortSignal): Promise<void> {
  const ws = origin.with({}, { signal, listener: { ...origin.listener, tell: () => undefined } });
  const send = async (swarm: Swarm): Promise<void> => {
    const { reachable, voters } = await swarm.survey();
    if (reachable.length * 2 <= voters.length) return;

    for (const run of runs) {
      for (const entry of run.entries) await sendEntry(swarm, entry, ws.ports.now()).catch(ignoreForbidden);
      if (hasEnded(run)) forgetRun(ws, run);
    }
  };

  try {
    if (hasManagers(ws)) await withSwarm(ws, ws.cluster(), send);
  } catch (error) {
    if (!isBeltError(error) && !signal.aborted) throw error;
  }
}

/** A certificate that may not write the journal never will, so its entries are not kept. */
function ignoreForbidden(error: unknown): void {
  if (!isBeltError(error, 'forbidden')) throw error;
}
