/**
 * Lets one cluster restore run at a time. There are no managers to grant the cluster's lease, so this one is stored in
 * the backup destination.
 *
 * Stores have no conditional writes. Each restore therefore writes its own claim to `restoring/`, and continues only if
 * it then lists no other. The owner rewrites its claim at every heartbeat. A claim that stays the same for a while, by
 * the reader's own clock, is that of a crashed restore.
 */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import * as v from 'valibot';

import { monotonicMs, realPace, untilAborted, within } from '../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { isNotFound, readWhole } from '../../files/file-store.ts';
import { processStartTime } from '../../state/lock.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { readDocument, signDocument } from '../../swarm/backups/keys.ts';
import { isGone, thisComputer } from '../../swarm/records/lease.ts';
import { operatorName } from '../../workspace/facts/learn.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** The interval of the heartbeat, and the time without one after which another operator takes over, ms. */
const RESTORE_LEASE = { heartbeatMs: 10_000, expiryMs: 45_000 } as const;
/** No two clocks differ by this much, so an older claim has expired without being watched, ms. */
const ANCIENT_MS = 86_400_000;
const POLL_MS = 1_000;
/** How often the first of two simultaneous claims waits for the other to be withdrawn. */
const TIE_POLLS = 5;
const RELEASE_MS = 5_000;

const FOLDER = 'restoring';
const CLAIM_BYTES_MAX = 8_192;

const Printable = v.pipe(v.string(), v.regex(/^\P{Cc}{0,256}$/u));
const Claim = v.object({
  version: v.literal(1),
  who: Printable,
  hostname: Printable,
  since: Printable,
  computer: v.string(),
  pid: v.number(),
  startTime: v.string(),
  /** The owner's time, ms since 1970. */
  heartbeatAt: v.number(),
});
type Claim = v.InferOutput<typeof Claim>;

interface StoredClaim {
  readonly file: string;
  readonly text: string;
  /** Null if it is damaged, or a newer release's. It then counts until it expires. */
  readonly claim: Claim | null;
}

function describe({ claim }: StoredClaim): string {
  if (claim === null) return 'Another operator is restoring this cluster';
  return `${claim.who} is restoring this cluster from ${claim.hostname} (started ${claim.since})`;
}

function inUse(holder: StoredClaim): BeltError {
  const seconds = RESTORE_LEASE.expiryMs / 1000;
  return new BeltError('locked', describe(holder), {
    hint: { rerun: true, text: `Wait for that restore to end. If it crashes, a rerun continues it after ${seconds}s.` },
  });
}

export class RestoreLease implements AsyncDisposable {
  readonly #ws: WorkspaceView;
  readonly #destination: Destination | null;
  readonly #file = `${FOLDER}/${randomBytes(8).toString('hex')}.json`;
  /** The texts of expired claims, which a read-only store does not let belt remove. */
  readonly #expired = new Set<string>();
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  #heartbeats: Promise<void> | null = null;
  #isWritten = false;

  /** A backup file that lies outside a destination has no lease. */
  constructor(ws: WorkspaceView, destination: Destination | null) {
    this.#ws = ws;
    this.#destination = destination;
  }

  /** Aborts if another operator has taken over, because this process was suspended or cut off. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Throws `locked` if another restore is running. Waits for the claim of a crashed one to expire. Writes nothing. */
  async requireFree(): Promise<void> {
    const destination = this.#destination;
    if (destination === null || this.#isWritten) return;

    // `acquire()` reports a store that fails.
    const first = await this.#others(destination).catch(failureIn);
    if (isBeltError(first) || first[0] === undefined) return;
    this.#ws.tell('another_operator', `${describe(first[0])}. Checking whether that restore is still running.`);

    const seen = new Set(first.map(({ text }) => text));
    for (const began = monotonicMs(); monotonicMs() - began < RESTORE_LEASE.expiryMs;) {
      await realPace.sleep(POLL_MS, this.#ws.signal);
      const others = await this.#others(destination);
      const running = others.find(({ text }) => !seen.has(text));
      if (running !== undefined) throw inUse(running);
      if (others.length === 0) return;
    }
    for (const text of seen) this.#expired.add(text);
  }

  /** Throws `locked` if another restore has begun since {@link requireFree}. A failing store must not stop a recovery. */
  async acquire(): Promise<void> {
    const destination = this.#destination;
    if (destination === null || this.#isWritten) return;

    const own = this.#ownClaim();
    const rival = await this.#claim(destination, own).catch(failureIn);
    if (isBeltError(rival)) {
      const message = `Failed to lock the restore in ${destination.to}, so make sure that nobody else runs one: ${rival.message}`;
      return this.#ws.tell('recovery_unverified', message);
    }
    if (rival !== undefined) throw inUse(rival);
    this.#heartbeats = this.#beat(destination, own);
  }

  /** If the removal fails, the claim expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    if (this.#destination === null || !this.#isWritten) return;

    const { store } = this.#destination;
    const release = async (): Promise<void> => {
      await this.#heartbeats;
      await store.remove(this.#file);
    };
    await untilAborted(release(), within(RELEASE_MS, new AbortController().signal)).catch(() => undefined);
  }

  #ownClaim(): Claim {
    const now = this.#ws.ports.now();
    return {
      version: 1,
      who: operatorName(this.#ws),
      hostname: hostname(),
      since: new Date(now).toISOString(),
      computer: thisComputer(),
      pid: process.pid,
      startTime: processStartTime(process.pid) ?? '0',
      heartbeatAt: now,
    };
  }

  #write({ store, keys }: Destination, claim: Claim): Promise<void> {
    return store.put(this.#file, signDocument(keys, this.#file, claim));
  }

  /** Returns the claim that prevails over this one, if any. Of two simultaneous claims, the first by name stays. */
  async #claim(destination: Destination, own: Claim): Promise<StoredClaim | undefined> {
    await this.#write(destination, own);
    this.#isWritten = true;

    for (let polls = 0; ; polls += 1) {
      const others = await this.#others(destination, { removesExpired: true });
      if (others.length === 0) return undefined;
      if (polls === TIE_POLLS || others.some(({ file }) => file < this.#file)) return others[0];
      await realPace.sleep(POLL_MS, this.#ws.signal);
    }
  }

  /** The claims of other restores that may be running. */
  async #others(destination: Destination, { removesExpired = false } = {}): Promise<StoredClaim[]> {
    const others: StoredClaim[] = [];
    for (const file of await claimFiles(destination)) {
      const stored = file === this.#file ? null : await readClaim(destination, file);
      if (stored === null) continue;
      if (!this.#hasExpired(stored)) others.push(stored);
      else if (removesExpired) await destination.store.remove(file).catch(failureIn);
    }
    return others;
  }

  #hasExpired({ text, claim }: StoredClaim): boolean {
    if (this.#expired.has(text)) return true;
    return claim !== null && (isGone(claim) || this.#ws.ports.now() - claim.heartbeatAt > ANCIENT_MS);
  }

  async #beat(destination: Destination, own: Claim): Promise<void> {
    const signal = AbortSignal.any([this.#ended.signal, this.#lost.signal]);
    const renew = async (): Promise<void> => {
      // An operator who takes over removes this claim.
      if ((await claimFiles(destination)).includes(this.#file))
        return this.#write(destination, { ...own, heartbeatAt: this.#ws.ports.now() });

      const message = 'Another operator has taken over this restore, because its heartbeat had stopped';
      this.#lost.abort(new BeltError('locked', message, { hint: { rerun: true } }));
    };

    for (;;) {
      await realPace.sleep(RESTORE_LEASE.heartbeatMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      // The next heartbeat tries again.
      await renew().catch(() => undefined);
    }
  }
}

async function claimFiles({ store }: Destination): Promise<string[]> {
  const listed = await store.list(FOLDER);
  return listed.flatMap(({ name }) => (/^[0-9a-f]{16}\.json$/.test(name) ? `${FOLDER}/${name}` : []));
}

/** Null if the claim was just withdrawn. */
async function readClaim({ store, keys }: Destination, file: string): Promise<StoredClaim | null> {
  let text = '';
  try {
    text = String(await readWhole(store, file, CLAIM_BYTES_MAX));
    return { file, text, claim: readDocument(keys, file, text, Claim) };
  } catch (error) {
    if (isNotFound(error)) return null;
    if (text === '' && !isBeltError(error, 'state_damaged')) throw error;
    return { file, text, claim: null };
  }
}
