/** The program or URL that the controller notifies of problems that require an operator. */

import { BeltError } from '../../errors.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { Alert } from './controller-checks.ts';
import { callWebhook } from '../../http/webhook.ts';
import { runAttached } from '../../concurrency/subprocess.ts';

/** An event, sent as JSON on a program's stdin or in the body of a POST request. */
interface HookEvent {
  readonly event: 'paused' | 'check' | Alert['event'];
  readonly cluster: string;
  /** Null if the event is about the whole cluster. */
  readonly group: string | null;
  readonly why: string;
}

/** The timeout of a call, ms. */
const HOOK_MS = 30_000;
/** The most undelivered events that are kept. The oldest are dropped. */
const PENDING_MAX = 20;

export class ControllerHook {
  readonly #hook: string | null;
  #pending: readonly HookEvent[] = [];

  constructor(hook: string | null) {
    this.#hook = hook;
  }

  /** Sends an event. A failure is reported and retried later, but never thrown. */
  async notify(ws: Pick<WorkspaceView, 'tell'>, event: HookEvent): Promise<void> {
    const error = await this.#call(event);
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
