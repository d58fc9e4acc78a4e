/** Keeps the record of stopped machines in step with power actions. */
import path from 'node:path';

import { failureIn, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { PowerAction } from '../../provision/driver.ts';
import { compressNames } from '../../range/compress.ts';
import { noteStops, unsharedStops } from '../../workspace/planned-stops.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { clusterFileIn } from '../../state/find-home.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { releaseFences } from '../deferred/fenced-nodes.ts';

/** The errors after which the cloud may still stop the machine. */
const UNDECIDED: readonly string[] = ['interrupted', 'outcome_unknown', 'timeout'];

const hasUnsharedStops = (ws: Workspace): boolean => unsharedStops(ws).some(({ isStopped }) => isStopped);

/**
 * Runs a power action under the lease. A stop is recorded first, because it can cost the managers their quorum.
 * `belt kill` imitates a power failure, so it records nothing, and healing treats it as one.
 */
export async function withStopRecord(
  ws: Workspace,
  action: PowerAction,
  machines: readonly Machine[],
  act: () => Promise<Outcome[]>,
): Promise<Outcome[]> {
  if (action === 'kill') return act();

  const stops = action === 'stop' || action === 'pause';
  if (stops) await recordStop(ws, machines);
  else await takeBack(ws, machines);
  const outcomes = await act();

  const isRunning = (one: Outcome): boolean => (stops ? !one.ok && !UNDECIDED.includes(one.error.code) : one.ok);
  const running = new Set(outcomes.filter(isRunning).map(({ name }) => name));
  // A second stop that fails must not end the first one.
  noteStops(
    ws,
    machines.filter(({ name, status }) => running.has(name) && !(stops && status === 'off')),
    { isStopped: false },
  );
  return outcomes;
}

/** The controller would power a fenced machine off again before it has rejoined. */
async function takeBack(ws: Workspace, machines: readonly Machine[]): Promise<void> {
  const released = releaseFences(ws, machines).filter(({ superseded }) => superseded.length > 0);
  if (released.length === 0) return;

  await ws.choice.share?.('machines');
  for (const { machine, superseded } of released)
    ws.tell(
      'deferred',
      `${machine.name} has a superseded copy of ${listSome(superseded)}, and is no longer fenced. Its old tasks can run until it has rejoined the swarm.`,
    );
}

async function recordStop(ws: Workspace, machines: readonly Machine[]): Promise<void> {
  noteStops(ws, machines, { isStopped: true });
  await ws.choice.share?.('machines');

  const { files, state } = ws.cluster();
  const mayHeal = state.hasController === true || clusterFileIn(path.dirname(ws.home.folder)) !== null;
  if (!mayHeal || !hasUnsharedStops(ws) || agentCache(files).managers.length === 0) return;

  const range = compressNames(machines.map(({ name }) => name));
  ws.tell(
    'settings_unconfirmed',
    `The managers did not record the stop of ${range}, so only this folder knows of it. Start the managers from this folder, or healing may replace ${range}.`,
  );
}

/** Shares the stops that happened without quorum. Call it after a start, which may have restored the quorum. */
export async function shareEarlierStops(ws: Workspace): Promise<void> {
  if (!hasUnsharedStops(ws) || agentCache(ws.cluster().files).managers.length === 0) return;

  // The end of a lease shares the folder's changes.
  await withLease(ws, () => Promise.resolve(), { allowWithoutQuorum: true }).catch(failureIn);
}
