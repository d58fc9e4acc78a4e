/** Notifies lost quorum. Every manager does that by itself, because the managers then cannot agree on a sender. */
import type { BeltError } from '../../errors.ts';
import { afterSending, dueNotices, type Tracked, trackProblems } from '../../planning/problems/notices.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Channel, openChannel } from './channel.ts';

export class QuorumWatch {
  readonly #ws: WorkspaceView;
  readonly #channel: Channel | null;
  #tracked: readonly Tracked[] = [];

  constructor(ws: WorkspaceView) {
    [this.#ws, this.#channel] = [ws, openChannel(ws)];
  }

  /** Takes the result of one call to the managers. An undelivered notice is retried after the next call. */
  async observe(failure: BeltError | null): Promise<void> {
    const channel = this.#channel;
    if (channel === null) return;
    const { now, env } = this.#ws.ports;
    const moment = { now: now(), settleMs: channel.settleMs };
    const message = `${failure?.message} (as seen from ${env['BELT_CONTROLLER']})`;
    const problems = failure?.code === 'no_quorum' ? [{ id: 'quorum', message }] : [];
    this.#tracked = trackProblems(this.#tracked, { problems, unknown: failure === null ? [] : ['quorum'] }, moment);
    for (const notice of dueNotices(this.#tracked, moment))
      if ((await channel.send(notice)) === null) this.#tracked = afterSending(this.#tracked, notice);
  }
}
