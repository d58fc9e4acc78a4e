/** Keeps the schedule from backing up a cluster in the middle of its recovery. Such a backup would be partial. */
import { realPace } from '../../../concurrency/clock.ts';
import { HOLD_MS, updateBackupState } from '../../../swarm/backups/record.ts';
import { SILENT } from '../../../workspace/listener.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';

/** The pause after a renewal, and after an attempt without quorum, ms. A rebuild's new controller starts within seconds. */
const PAUSE_MS = { held: HOLD_MS / 3, failed: 2_000 } as const;

/** The hold is renewed in the background, so that it expires soon after a crash. */
export class ScheduleHold implements AsyncDisposable {
  readonly #ws: Workspace;
  readonly #stop = new AbortController();
  #renewals: Promise<void> | null = null;
  #isHeld = false;

  constructor(ws: Workspace) {
    this.#ws = ws.with({ link: undefined }, { listener: SILENT });
  }

  /** With a quorum, the hold is in place when this resolves. Never rejects. */
  async start({ hasQuorum }: { readonly hasQuorum: boolean }): Promise<void> {
    if (this.#renewals !== null) return;

    const signal = AbortSignal.any([this.#ws.signal, this.#stop.signal]);
    const isHeld = hasQuorum && (await this.#write(signal, HOLD_MS));
    this.#renewals = this.#renew(signal, isHeld);
  }

  async release(): Promise<void> {
    this.#stop.abort();
    await this.#renewals;
    if (this.#isHeld) await this.#write(this.#ws.signal, null);
    this.#isHeld = false;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #renew(signal: AbortSignal, wasHeld: boolean): Promise<void> {
    for (let isHeld = wasHeld; ; isHeld = await this.#write(signal, HOLD_MS)) {
      await realPace.sleep(isHeld ? PAUSE_MS.held : PAUSE_MS.failed, signal).catch(() => undefined);
      if (signal.aborted) return;
    }
  }

  /** A failure only costs a partial backup, which the recovery's own backup follows. */
  async #write(signal: AbortSignal, forMs: number | null): Promise<boolean> {
    const ws = this.#ws.with({}, { signal });
    try {
      await withSwarm(ws, ws.cluster(), (swarm) =>
        updateBackupState(swarm, (_state, now) => ({ heldUntil: forMs === null ? undefined : now + forMs })),
      );
      this.#isHeld = true;
      return true;
    } catch {
      return false;
    }
  }
}
