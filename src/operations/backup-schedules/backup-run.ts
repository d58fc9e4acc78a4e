/** Lets one backup or prune run at a time. The claim is not the cluster's lease, so neither waits for the other. */
import { randomBytes } from 'node:crypto';

import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { claimDestination, requireOwner } from '../../swarm/backups/ownership.ts';
import { type BackupState, updateBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { tryUndo, type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import { openWriter, type WriterTarget } from '../backup-store/destination.ts';
import { refuseDuringRestore } from '../../workspace/unfinished-restore.ts';
import { requireNewestGeneration } from '../../workspace/generation/require-newest.ts';

export interface BackupRun {
  /** Aborted if the claim or the destination is lost. */
  readonly ws: Workspace;
  readonly nodes: VolumeAccess;
  readonly destination: Destination;
  /** The record when the run began, and the leader's time then. */
  readonly state: BackupState;
  readonly startedAt: number;
  readonly elapsedMs: () => number;
  readonly report: (note: string) => void;
  /** Throws unless the run may still change the destination. */
  readonly confirm: () => Promise<void>;
}

/** A claim outlasts an election. Its holder gives up well before it expires. */
const CLAIM_MS = { valid: 90_000, renew: 15_000, giveUp: 60_000 } as const;
const WAIT = { forMs: 3_600_000, everyMs: 1_000 } as const;

export const isRunning = ({ run }: BackupState, now: number): boolean =>
  run !== null && run.until > now && run.until <= now + 2 * CLAIM_MS.valid;

/** Waits for another run. Throws `locked` after an hour, and `refused` if another cluster owns the destination. */
export function withBackupRun<T>(
  ws: Workspace,
  target: WriterTarget,
  title: string,
  act: (run: BackupRun) => Promise<T>,
): Promise<T> {
  return ws.during('backup', title, null, async (progress) => {
    // Each renewal of the claim shows the phase to an operator who waits for a scheduled backup.
    let phase: string | undefined;
    const report = (note: string): void => {
      phase = note.slice(0, 200);
      progress({ note });
    };
    const token = randomBytes(8).toString('hex');
    const lost = new AbortController();
    const own = new Workspace(
      { ...ws.ports, signal: AbortSignal.any([ws.signal, lost.signal]) },
      ws.listener,
      ws.choice,
      ws.command,
      ws.consents,
    );
    const destination = await openWriter(own, target);
    const { store } = destination;
    const state = await claim(ws, token, report);
    const claimedAt = performance.now();
    const elapsedMs = (): number => performance.now() - claimedAt;
    let renewedAt = claimedAt;
    const confirm = async (): Promise<void> => {
      const { run } = await withSwarm(own, own.cluster(), (swarm) =>
        updateBackupState(swarm, ({ run: held }, now) =>
          held?.token === token ? { run: { ...held, until: now + CLAIM_MS.valid, phase } } : {},
        ),
      );
      if (run?.token !== token)
        throw new BeltError('locked', 'Another backup has started, because this one stopped responding');
      renewedAt = performance.now();
      await requireOwner(store, state.generation);
    };
    const timer = setInterval(() => {
      if (performance.now() - renewedAt > CLAIM_MS.giveUp)
        lost.abort(new BeltError('no_quorum', 'The backup lost contact with the managers'));
      confirm().catch((error: unknown) => {
        if (isBeltError(error, 'locked') || isBeltError(error, 'refused')) lost.abort(error);
      });
    }, CLAIM_MS.renew);
    try {
      // A recovery that could not write to the store has only left its mark in the cloud.
      await requireNewestGeneration(own, { signal: own.signal });
      await claimDestination(destination, state.generation);
      return await withVolumeAccess(own, (nodes) =>
        act({ ws: own, nodes, destination, state, startedAt: state.run?.since ?? 0, elapsedMs, report, confirm }),
      );
    } finally {
      clearInterval(timer);
      lost.abort(new BeltError('interrupted', 'The backup has ended'));
      await tryUndo(
        ws,
        async (swarm) =>
          void (await updateBackupState(swarm, ({ run }) => (run?.token === token ? { run: null } : {}))),
      );
    }
  });
}

async function claim(ws: Workspace, token: string, report: (note: string) => void): Promise<BackupState> {
  const attempt = async (swarm: Swarm): Promise<BackupState | null> => {
    // A backup of a half-restored cluster would become `latest`.
    await refuseDuringRestore(ws, swarm);
    const state = await updateBackupState(swarm, (before, now) =>
      isRunning(before, now)
        ? {}
        : { generation: before.generation || now, run: { token, since: now, until: now + CLAIM_MS.valid } },
    );
    if (state.run?.token === token) return state;
    report('waiting for another backup to finish');
    return null;
  };
  const state = await withSwarm(ws, ws.cluster(), (swarm) => lookFor(() => attempt(swarm), WAIT, ws.signal));
  if (state === null) throw new BeltError('locked', 'Another backup is still running', { hint: { rerun: true } });
  return state;
}
