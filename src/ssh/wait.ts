/**
 * When to try a machine's SSH again. A young machine refuses connections, then refuses keys (sshd is up before
 * cloud-init has put the key there), then lets us in: both refusals are retried until its boot budget ends. A host that
 * is no young machine is not asked twice with a key that it refuses. What waiting does not mend ends at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitingFor } from '../concurrency/trace.ts';
import { BeltError, isBeltError } from '../errors.ts';
import { connectSsh, type SshConnectOptions, type SshConnection } from './client.ts';
import { NO_LOGIN } from './connect-error.ts';
import { QUIET_MS } from './dial.ts';

export type NextAttempt =
  { readonly retry: true; readonly delayMs: number } | { readonly retry: false; readonly error: BeltError };

const FIRST_DELAY_MS = 250;
const MAX_DELAY_MS = 5_000;
/** A server that still refuses connections after this time is probably not just restarting its sshd. */
const RESTART_MS = 20_000;

/**
 * The same after a refused key. OpenSSH 9.8 and newer counts 5 s against a computer for each refusal, lets them pass
 * with time, and turns it away from 15 s on: these delays stay below.
 */
const FIRST_KEY_DELAY_MS = 2_500;
const MAX_KEY_DELAY_MS = 10_000;

/**
 * Decides after a failed attempt. `attempt` counts from 1, `elapsedMs` since the first one began; `chance` is in [0, 1)
 * and spreads many machines over time (half of the delay is fixed, half is drawn). The last attempt happens when the
 * budget ends, not before.
 */
export function nextAttempt(
  state: {
    error: BeltError;
    attempt: number;
    elapsedMs: number;
    budgetMs: number;
    machine: string;
    /** How often the key was refused, this time among them. */
    refusals: number;
    mayLackKey: boolean;
    mayBeLimited?: boolean | undefined;
  },
  chance: number,
): NextAttempt {
  const { error, attempt, elapsedMs, budgetMs, machine, refusals, mayLackKey } = state;
  if (!error.retryable || error.code === 'interrupted') return { retry: false, error };
  const isKey = error.code === 'ssh_auth';
  if (isKey && !mayLackKey) return { retry: false, error };
  if (elapsedMs >= budgetMs) return { retry: false, error: gaveUp(error, elapsedMs, machine) };
  if (isKey || error.reason === NO_LOGIN) {
    const delayMs = Math.min(MAX_KEY_DELAY_MS, FIRST_KEY_DELAY_MS * 2 ** Math.min(refusals - 1, 20));
    return { retry: true, delayMs: Math.min(delayMs, Math.max(0, budgetMs - elapsedMs)) };
  }
  // Each further attempt would keep a rate limit engaged. A machine that has just been created has none yet.
  if (error.reason === 'ECONNREFUSED' && (!mayLackKey || state.mayBeLimited) && elapsedMs >= RESTART_MS)
    return { retry: true, delayMs: Math.min(QUIET_MS, budgetMs - elapsedMs) };

  const ceiling = Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** Math.min(attempt - 1, 20));
  const delayMs = Math.round(ceiling / 2 + (ceiling / 2) * chance);
  return { retry: true, delayMs: Math.min(delayMs, Math.max(0, budgetMs - elapsedMs)) };
}

export interface WaitForSshOptions extends SshConnectOptions {
  readonly connect?: typeof connectSsh | undefined;
  /** How long the machine may take to let us in, milliseconds, counted from the call. 0: one attempt. */
  readonly budgetMs: number;
  /** Whether the machine may still be without our key, being young: then a refused key is waited for too. */
  readonly mayLackKey: boolean;
  /** Whether even a new machine may limit the rate of connections, because its first boot can enable a firewall. */
  readonly mayBeLimited?: boolean | undefined;
  /** Called before each wait, so that a progress line can say why. */
  readonly onRetry?: ((error: BeltError, delayMs: number) => void) | undefined;
}

/**
 * Connects as soon as the machine lets us in. Errors as of {@link connectSsh}; the last one, with how long was waited.
 */
export async function waitForSsh({ connect = connectSsh, ...options }: WaitForSshOptions): Promise<SshConnection> {
  const began = performance.now();
  let refusals = 0;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await waitingFor(`the SSH login on ${options.machine}`, connect(options));
    } catch (error) {
      if (!isBeltError(error)) throw error;
      const machine = options.machine ?? options.host;
      if (error.code === 'ssh_auth' || error.reason === NO_LOGIN) refusals += 1;
      const { budgetMs, mayLackKey, mayBeLimited } = options;
      const elapsedMs = performance.now() - began;
      const state = { error, attempt, elapsedMs, budgetMs, machine, refusals, mayLackKey, mayBeLimited };
      const next = nextAttempt(state, Math.random());
      if (!next.retry) throw next.error;
      options.onRetry?.(error, next.delayMs);
      await sleep(next.delayMs, undefined, { signal: options.signal }).catch((cause: unknown) => {
        throw new BeltError('interrupted', `Interrupted while waiting for ${machine}`, { machine, cause });
      });
    }
  }
}

function gaveUp(error: BeltError, elapsedMs: number, machine: string): BeltError {
  if (elapsedMs < 1_000) return error;
  return new BeltError(error.code, `${error.message} (waited ${Math.round(elapsedMs / 1_000)}s)`, {
    machine,
    hint: error.hint,
    cause: error,
  });
}
