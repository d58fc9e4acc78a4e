/**
 * The SSH logins that a command shares. Each new login takes many round trips, may ask the user for a confirmation, and
 * counts against limits such as `ufw limit ssh`.
 */
import type { Client as Ssh2Client } from 'ssh2';

import type { HostKey } from './host-key.ts';

/** An authenticated connection. */
export interface Login {
  readonly client: Ssh2Client;
  readonly hostKey: HostKey;
  /** Identifies the key, or the user's set of keys, that the server accepted. */
  readonly credential: string;
  /** How long the server has sent nothing, ms. */
  silentMs(): number;
  /** Resolves when the connection is gone. Never rejects. */
  readonly closed: Promise<void>;
  close(): Promise<void>;
}

export interface LoginRequest {
  /** The user and the endpoint, and those of the jump hosts. */
  readonly route: string;
  /** The server's `host:port`, as the configuration lists it. */
  readonly endpoint: string;
  /** Whether an open login on this route has an acceptable host key and credential. */
  readonly accepts: (login: Login) => boolean;
  readonly open: () => Promise<Login>;
  /** Whether to skip the round trip that checks this open login. The caller then notices a dead one itself. */
  readonly skipsCheck?: (login: Login) => boolean;
}

export interface SharedLogin extends Login {
  /** Ends this caller's use. Idempotent. */
  release(): void;
  /** Whether the server responds. If not, no other caller gets this login. */
  verify(): Promise<boolean>;
  isOpen(): boolean;
}

interface Entry extends Pick<LoginRequest, 'route' | 'endpoint'> {
  readonly login: Login;
  users: number;
  idleTimer?: NodeJS.Timeout;
}

/** How long an unused login stays open during a command, and outside of one, ms. */
const IDLE_MS = { held: 600_000, unheld: 300 } as const;
/** A command on thousands of hosts must not run out of file descriptors. */
const OPEN_MAX = 100;
/**
 * How long the server of an open login may be silent after a request before belt logs in again, ms. A small server can
 * stall for many seconds during an installation, and would not accept a new login any sooner.
 */
const RESPONSE_MS = 30_000;

const entries = new Set<Entry>();
/** The logins that are being opened, by route. */
const opening = new Map<string, Promise<'opened' | 'failed'>>();
let holders = 0;

/** Keeps unused logins open until the result is disposed. */
export function holdLogins(): Disposable {
  holders += 1;
  return {
    [Symbol.dispose]() {
      holders -= 1;
      if (holders === 0) for (const entry of entries) if (entry.users === 0) discard(entry);
    },
  };
}

/** Returns an open login, or opens one. Throws what `open` throws. */
export async function acquireLogin(request: LoginRequest): Promise<SharedLogin> {
  const { route, accepts, skipsCheck } = request;
  for (;;) {
    const outcome = await opening.get(route);
    const found = [...entries].find((entry) => entry.route === route && accepts(entry.login));
    if (found === undefined) {
      // After a failure, the callers do not queue up to wait for one timeout each.
      if (outcome === 'failed' || !opening.has(route)) return openShared(request);
      continue;
    }

    const shared = share(found);
    // The server may have rebooted or lost power since the last use.
    if (skipsCheck?.(found.login) || (await shared.verify())) return shared;
    shared.release();
  }
}

async function openShared({ route, endpoint, open }: LoginRequest): Promise<SharedLogin> {
  const attempt = open();
  const settled = attempt.then(
    () => 'opened' as const,
    () => 'failed' as const,
  );
  opening.set(route, settled);

  try {
    const entry = { route, endpoint, login: await attempt, users: 0 };
    entries.add(entry);
    void entry.login.closed.then(() => discard(entry));
    return share(entry);
  } finally {
    if (opening.get(route) === settled) opening.delete(route);
  }
}

/** Whether the SSH server at `host:port` responds on an open login. */
export async function hasLogin(endpoint: string): Promise<boolean> {
  const found = [...entries].find((entry) => entry.endpoint === endpoint);
  return found !== undefined && verify(found);
}

function share(entry: Entry): SharedLogin {
  clearTimeout(entry.idleTimer);
  entry.users += 1;

  let isReleased = false;
  const release = (): void => {
    if (isReleased) return;
    isReleased = true;
    entry.users -= 1;
    if (entry.users > 0) return;
    if (!entries.has(entry)) return void entry.login.close();

    const isKept = holders > 0 && entries.size <= OPEN_MAX;
    entry.idleTimer = setTimeout(() => discard(entry), isKept ? IDLE_MS.held : IDLE_MS.unheld);
  };
  return { ...entry.login, release, verify: () => verify(entry), isOpen: () => entries.has(entry) };
}

/** A login that is still in use is closed by its last user. */
function discard(entry: Entry): void {
  clearTimeout(entry.idleTimer);
  if (entries.delete(entry) && entry.users === 0) void entry.login.close();
}

async function verify(entry: Entry): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  // The request may be queued behind an upload, which the server acknowledges meanwhile.
  const giveUpIfSilent = (): void => {
    if (entry.login.silentMs() >= RESPONSE_MS / 2) resolve(false);
  };
  // If this process was busy, the timer fires before the response is read.
  const timer = setInterval(() => setImmediate(giveUpIfSilent), RESPONSE_MS);
  try {
    // ssh2 has no ping. Cancelling a forwarding that does not exist gets a reply too. A lost connection calls back as
    // well, just before it is discarded.
    entry.login.client.unforwardIn('127.0.0.1', 0, () => setImmediate(() => resolve(entries.has(entry))));
  } catch {
    resolve(false);
  }

  const responds = await promise;
  clearInterval(timer);
  if (!responds) discard(entry);
  return responds;
}
