/** Opens every TCP connection to an SSH server, for probes too, because the server may limit their rate. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { currentTracer } from '../concurrency/trace.ts';
import { within } from '../concurrency/clock.ts';
import { requireOwnFolder } from '../files/own-folder.ts';
import { joinHostPort } from '../net/addresses.ts';
import { PATIENT_CONNECT } from '../net/address-families.ts';

/** The server's kernel accepts a connection even under load, so this can be much shorter than a login. */
const CONNECT_MS = 5_000;
/** `ufw limit` admits five connections from an address within 30 s. A rejected one counts twice. */
const LIMIT = { connections: 5, windowMs: 30_500 } as const;
/** With fewer recent connections of belt's, a refusal has another cause. The user's own ssh may have made the rest. */
const SUSPECT_FROM = 3;
const WAITS_MAX = 3;
/** A later turn is from a clock that was set back, ms. */
const QUEUE_MAX_MS = 600_000;

/** The connections of this user's belt processes to one server, in Unix time, ms. */
interface History {
  /** Every attempt. The turns of processes that are waiting are in the future. */
  readonly attempts: readonly number[];
  readonly accepted: readonly number[];
}

export interface DialOptions {
  readonly signal?: AbortSignal | undefined;
  /** Receives a message before a wait for the rate limit. */
  readonly onWait?: ((message: string) => void) | undefined;
  /** Default: {@link CONNECT_MS}. */
  readonly connectMs?: number | undefined;
}

/** The quiet time after which a rate limit admits connections again, ms. */
export const QUIET_MS: number = LIMIT.windowMs;

const isQueued = ({ attempts }: Pick<History, 'attempts'>, now: number): boolean => attempts.some((at) => at > now);

/**
 * When to connect after a refusal, or null if a rate limit is not the likely cause. `waits` is how often this dial has
 * waited already. Pure.
 */
export function nextTurn({ attempts, accepted }: History, waits: number, now: number): number | null {
  const recent = accepted.filter((at) => at <= now && now - at < LIMIT.windowMs);
  if (waits >= WAITS_MAX || (waits === 0 && !isQueued({ attempts }, now) && recent.length < SUSPECT_FROM)) return null;

  const turn = Math.max(...attempts, (attempts.at(-LIMIT.connections) ?? 0) + LIMIT.windowMs);
  // If connections that belt does not know have counted, only a whole quiet window is certain to help.
  return waits === 0 && turn > now ? turn : Math.max(turn, now + LIMIT.windowMs);
}

/** Firewalls do not limit the loopback interface. */
const isUnlimited = (host: string): boolean => host.startsWith('127.');

/** One attempt that waits for no turn. Rejects as {@link dialSsh} does, and with `ERATELIMIT` if a limit is the cause. */
export async function probeSsh(host: string, port: number, options: DialOptions): Promise<Socket> {
  if (isUnlimited(host)) return connectOnce(host, port, options);

  const endpoint = joinHostPort(host, port);
  const limited = (): Error => Object.assign(new Error('limits the rate of connections'), { code: 'ERATELIMIT' });
  // An attempt out of turn would make the waiting processes fail again.
  if (isQueued(readHistory(endpoint), Date.now())) throw limited();

  record(endpoint, { attempts: [Date.now()] });
  return await attempt(host, port, options).catch((error: NodeJS.ErrnoException) => {
    const turn = error.code === 'ECONNREFUSED' ? nextTurn(readHistory(endpoint), 0, Date.now()) : null;
    if (turn === null) throw error;

    // Further probes would keep the limit engaged, until no accepted connection is recent enough to explain it.
    record(endpoint, { attempts: [turn] });
    throw limited();
  });
}

/** Rejects with the system's error, which is `ETIMEDOUT` if the server does not answer. */
export async function dialSsh(host: string, port: number, options: DialOptions = {}): Promise<Socket> {
  const { signal, onWait } = options;
  if (isUnlimited(host)) return connectOnce(host, port, options);

  const endpoint = joinHostPort(host, port);
  let waits = 0;
  const awaitTurn = async (turn: number): Promise<void> => {
    record(endpoint, { attempts: [turn] });
    const seconds = Math.ceil((turn - Date.now()) / 1000);
    onWait?.(`${endpoint} seems to limit the rate of SSH connections (ufw limit). Waiting ${seconds}s.`);
    await sleep(turn - Date.now(), undefined, { signal });
    waits += 1;
  };

  // An attempt out of turn would make the waiting processes fail again.
  const history = readHistory(endpoint);
  const queued = isQueued(history, Date.now()) ? nextTurn(history, 0, Date.now()) : null;
  if (queued === null) record(endpoint, { attempts: [Date.now()] });
  else await awaitTurn(queued);

  for (;;) {
    try {
      return await attempt(host, port, options);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw error;
      const turn = nextTurn(readHistory(endpoint), waits, Date.now());
      if (turn === null) throw error;
      await awaitTurn(turn);
    }
  }
}

/** Connects, and records the outcome. */
async function attempt(host: string, port: number, options: DialOptions): Promise<Socket> {
  const endpoint = joinHostPort(host, port);
  try {
    const socket = await connectOnce(host, port, options);
    record(endpoint, { accepted: [Date.now()] });
    return socket;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') record(endpoint, { attempts: [Date.now()] });
    throw error;
  }
}

export async function connectOnce(
  host: string,
  port: number,
  { signal, connectMs = CONNECT_MS }: DialOptions,
): Promise<Socket> {
  const socket = connect({ host, port, noDelay: true, ...PATIENT_CONNECT });
  currentTracer()?.socket(socket);
  const limit = signal === undefined ? AbortSignal.timeout(connectMs) : within(connectMs, signal);
  try {
    await once(socket, 'connect', { signal: limit });
    // The caller detects a later failure through the `close` event.
    return socket.on('error', () => {});
  } catch (error) {
    socket.on('error', () => {}).destroy();
    if (!limit.aborted || signal?.aborted) throw error;
    throw Object.assign(new Error(`timed out after ${connectMs / 1000}s`), { code: 'ETIMEDOUT' });
  }
}

/** The history is only a hint, so no failure to read or write it is reported. */
export function historyFile(endpoint: string): string {
  const folder = path.join(tmpdir(), `belt-${process.getuid?.() ?? 0}`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  return path.join(folder, `ssh-${hash('sha256', endpoint).slice(0, 16)}`);
}

function readHistory(endpoint: string): History {
  const now = Date.now();
  const timesIn = (line = ''): number[] =>
    line
      .split(' ')
      .map(Number)
      .filter((at) => at > now - LIMIT.windowMs && at < now + QUEUE_MAX_MS);
  try {
    const [attempts, accepted] = readFileSync(historyFile(endpoint), 'utf8').split('\n');
    return { attempts: timesIn(attempts), accepted: timesIn(accepted) };
  } catch {
    return { attempts: [], accepted: [] };
  }
}

/**
 * Forgets the connections to this address up to a Unix time in ms, at which its machine was created or restarted.
 * Otherwise the refusals during its boot would look like a rate limit.
 */
export function forgetConnections(host: string, port: number, { until }: { readonly until: number }): void {
  if (isUnlimited(host)) return;

  const endpoint = joinHostPort(host, port);
  const { attempts, accepted } = readHistory(endpoint);
  const isLater = (at: number): boolean => at > until;
  if (accepted.every(isLater)) return;
  writeHistory(endpoint, { attempts: attempts.filter(isLater), accepted: accepted.filter(isLater) });
}

function record(endpoint: string, { attempts = [], accepted = [] }: Partial<History>): void {
  const known = readHistory(endpoint);
  writeHistory(endpoint, { attempts: [...known.attempts, ...attempts], accepted: [...known.accepted, ...accepted] });
}

function writeHistory(endpoint: string, { attempts, accepted }: History): void {
  const lineOf = (times: readonly number[]): string => times.toSorted((a, b) => a - b).join(' ');
  try {
    writeFileSync(historyFile(endpoint), [lineOf(attempts), lineOf(accepted)].join('\n'));
  } catch {
    // A later refusal is then reported without a wait.
  }
}
