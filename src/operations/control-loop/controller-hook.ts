/** The program or URL that the controller notifies of problems that require an operator. */

import { BeltError } from '../../errors.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { callWebhook } from '../../http/webhook.ts';
import { runAttached } from '../../concurrency/subprocess.ts';
import { afterSending, dueNotices, settleMsFor, type Tracked, trackProblems } from '../../planning/problems/notices.ts';
import { isInScope, type Observation } from '../../planning/problems/problem.ts';
import { redactorOf } from '../controller/controller-secret.ts';

/** An event, sent as JSON on a program's stdin or in the body of a POST request. */
interface HookEvent extends Partial<Pick<Tracked, 'severity' | 'subject' | 'command' | 'cause'>> {
  readonly event: 'paused' | 'check' | 'certificate' | 'backup' | 'problem';
  readonly cluster: string;
  /** Null if the event is about the whole cluster. */
  readonly group: string | null;
  readonly why: string;
  /** The problem's ID. */
  readonly id: string;
}

/** The scopes whose problems have an event of their own. */
const EVENTS: readonly (readonly [HookEvent['event'], scopes: readonly string[]])[] = [
  ['paused', ['group']],
  ['check', ['controller', 'job']],
  ['certificate', ['certificate']],
  ['backup', ['backup']],
];

/** The timeout of a call, ms. */
const HOOK_MS = 30_000;
/** The most undelivered events that are kept. The oldest are dropped. */
const PENDING_MAX = 20;

export class ControllerHook {
  readonly #hook: string | null;
  #pending: readonly HookEvent[] = [];
  readonly #settleMs: number;
  #tracked: readonly Tracked[] = [];
  /** The IDs that the controller has sent when the problem occurred, and that `report()` must not repeat. */
  readonly #sent = new Set<string>();

  /** `everyMs` is the interval of the checks, and 0 if there is only one. */
  constructor(hook: string | null, everyMs: number) {
    this.#hook = hook;
    this.#settleMs = settleMsFor(everyMs);
  }

  get isSet(): boolean {
    return this.#hook !== null;
  }

  /** Sends each problem once. The end of a problem is not sent, because hooks treat every call as an alert. */
  async report(ws: WorkspaceView, observed: Observation): Promise<void> {
    const moment = { now: ws.ports.now(), settleMs: this.#settleMs };
    this.#tracked = trackProblems(this.#tracked, observed, moment);
    // A problem becomes due only when it is seen again.
    if (this.#settleMs === 0) this.#tracked = trackProblems(this.#tracked, observed, moment);

    for (const notice of dueNotices(this.#tracked, moment)) {
      this.#tracked = afterSending(this.#tracked, notice);
      const { id, severity, subject, message, command, cause } = notice.about;
      if (notice.event !== 'problem' || this.#sent.has(id)) continue;

      const event = EVENTS.find(([, scopes]) => isInScope(id, scopes))?.[0] ?? 'problem';
      const group = subject?.kind === 'group' ? subject.name : null;
      await this.notify(ws, {
        event,
        cluster: ws.clusterName,
        group,
        why: message,
        id,
        severity,
        subject,
        command,
        cause,
      });
      // A hook that hangs must not hold up the heartbeat for every problem.
      if (this.#pending.length > 0) break;
    }

    for (const id of this.#sent) if (!this.#tracked.some((one) => one.id === id)) this.#sent.delete(id);
  }

  /** Sends an event. A failure is reported and retried later, but never thrown. */
  async notify(ws: Pick<WorkspaceView, 'tell' | 'ports'>, event: HookEvent): Promise<void> {
    this.#sent.add(event.id);
    const error = await this.#call({ ...event, why: redactorOf(ws)(event.why) });
    if (error !== null) ws.tell('group_wait', `Failed to call the hook: ${error.message}`);
  }

  /** Resends the undelivered events, until one fails again. */
  async retry(): Promise<void> {
    const pending = this.#pending;
    this.#pending = [];
    for (const [at, undelivered] of pending.entries())
      if ((await this.#call(undelivered)) !== null) {
        this.#pending = [...pending.slice(at + 1), ...this.#pending];
        return;
      }
  }

  /** Returns the error, or null on success. */
  async #call(event: HookEvent): Promise<Error | null> {
    if (this.#hook === null) return null;
    try {
      await callHook(this.#hook, event);
      return null;
    } catch (error) {
      this.#pending = [...this.#pending, event].slice(-PENDING_MAX);
      return error as Error;
    }
  }
}

async function callHook(hook: string, event: HookEvent): Promise<void> {
  const body = JSON.stringify(event);
  const signal = AbortSignal.timeout(HOOK_MS);
  if (/^https?:\/\//.test(hook)) {
    await callWebhook(hook, event, signal);
    return;
  }
  const { code } = await runAttached(hook, [], { input: body, stdout: 'ignore', signal });
  if (code !== 0)
    throw new BeltError('failed', `${hook} ${code === null ? 'was killed by a signal' : `exited with code ${code}`}`);
}
