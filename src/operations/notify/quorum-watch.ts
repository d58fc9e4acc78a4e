/** Notifies lost quorum. Every manager does that by itself, because the managers then cannot agree on a sender. */
import { mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import type { BeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { afterSending, dueNotices, Tracked, trackProblems } from '../../planning/problems/notices.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { openChannel } from './channel.ts';
import { cmd } from '../../hint.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { redact } from '../../input/secrets.ts';

export class QuorumWatch {
  readonly #ws: WorkspaceView;
  /** Holds the problem that was sent, so that a restarted controller still resolves it. */
  readonly #file: string | null;
  #tracked: readonly Tracked[];

  constructor(ws: WorkspaceView) {
    this.#ws = ws;
    const cache = ws.ports.env['XDG_CACHE_HOME'];
    this.#file = cache ? path.join(cache, 'quorum-notice.json') : null;
    this.#tracked = this.#file === null ? [] : readSent(this.#file);
  }

  /** Takes the result of one call to the managers. An undelivered notice is retried after the next call. */
  async observe(failure: BeltError | null): Promise<void> {
    const channel = openChannel(this.#ws);
    if (channel === null) return;
    const { now, env } = this.#ws.ports;
    const moment = { now: now(), settleMs: channel.settleMs };
    const message = `${failure?.message} (as seen from ${env['BELT_CONTROLLER']})`;
    const lost: Problem = { ...warning('quorum', redact(message), cmd`belt swarm status`), severity: 'critical' };
    const problems = failure?.code === 'no_quorum' ? [lost] : [];
    this.#tracked = trackProblems(this.#tracked, { problems, checked: failure === null ? ['quorum'] : [] }, moment);
    for (const notice of dueNotices(this.#tracked, moment))
      if ((await channel.send(notice)) === null) {
        this.#tracked = afterSending(this.#tracked, notice);
        if (this.#file !== null) saveSent(this.#file, this.#tracked);
      }
  }
}

function readSent(file: string): Tracked[] {
  try {
    return v.parse(v.array(Tracked), JSON.parse(readFileSync(file, 'utf8')));
  } catch {
    return [];
  }
}

function saveSent(file: string, sent: readonly Tracked[]): void {
  try {
    mkdirSync(path.dirname(file), { recursive: true });
    replaceFileSync(file, JSON.stringify(sent));
  } catch {
    // A full disk may be why quorum was lost, and must not stop the notices.
  }
}
