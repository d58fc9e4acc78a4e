/**
 * What the operator's side remembers of agents, in `.belt/<cluster>/agents.json`: who the managers were, who led, whose
 * key is pinned. A cache: it makes commands quick and lets an expired server certificate be believed when its key is
 * the known one; without it everything is found again.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { isUnwritable, replaceFileSync } from '../../files/atomic-file.ts';

const Book = v.object({
  version: v.literal(2),
  managers: v.array(v.object({ name: v.string(), id: v.string(), address: v.string() })),
  /** Ids of those whose machines were destroyed: what has their names since is another. */
  destroyed: v.optional(v.array(v.string()), []),
  /** Name of the manager that led when last asked. */
  leader: v.nullable(v.string()),
  /** SHA-256 (hex) of each agent's public key, by machine. */
  keys: v.record(v.string(), v.string()),
  /** When the certificate that bootstrap gave runs out, ISO 8601, by machine. */
  expires: v.record(v.string(), v.string()),
  /** The newest epoch of the managers' group that a quorum of them was seen in. */
  epoch: v.pipe(v.number(), v.safeInteger(), v.minValue(0)),
  /** Whether the swarm's engines meet over a mesh, as its leader said last. */
  mesh: v.optional(v.boolean()),
  /** Serial numbers (lower-case hex) of revoked certificates, as the managers said last. */
  revoked: v.array(v.string()),
  /**
   * Those of operators and managers that ever were, also after they have run out: a backup, which either may sign, says
   * by itself when that was.
   */
  revokedOperators: v.optional(v.array(v.string()), []),
  /**
   * When a certificate of each of them was last revoked, ms since 1970, by `operator NAME` or `manager ID`: those that
   * had run out by then are on no list.
   */
  shutOut: v.optional(v.record(v.string(), v.number()), {}),
  /** `revoked` as the CA has signed for it, to be told to bare machines; null where the managers have not said. */
  revokedWord: v.nullable(v.object({ text: v.string(), word: v.string() })),
  /** SHA-256 (hex) of the backup that a restore was begun from last. */
  restored: v.optional(v.nullable(v.string()), null),
});
type Book = v.InferOutput<typeof Book>;
export type AgentRecords = Book;
export type KnownManager = Book['managers'][number];

/** A revoked certificate as the managers list it. */
interface RevokedRow {
  readonly serial: string;
  readonly role: string | null;
  readonly name?: string | null;
  readonly nodeId?: string | null;
  /** ISO 8601. */
  readonly revokedAt?: string | null;
}

/** Destroyed managers that are remembered: many times as many as a swarm has. */
const DESTROYED_MAX = 100;

const EMPTY: Book = {
  version: 2,
  managers: [],
  destroyed: [],
  leader: null,
  keys: {},
  expires: {},
  epoch: 0,
  revoked: [],
  revokedOperators: [],
  shutOut: {},
  revokedWord: null,
  restored: null,
};

/** What is remembered of the agents of the cluster whose files are in `folder`. */
export function agentCacheIn(folder: string): AgentCache {
  return new AgentCache(path.join(folder, 'agents.json'));
}

export class AgentCache {
  readonly #file: string;
  #cache: Book;

  /** Reads the file; a missing one is an empty book. Throws `state_damaged`, `state_newer`, `disk`. */
  constructor(file: string) {
    this.#file = file;
    this.#cache = read(file);
  }

  /** The whole file. */
  get records(): AgentRecords {
    return this.#cache;
  }

  replace(records: AgentRecords): void {
    this.#change(() => records);
  }

  get managers(): readonly KnownManager[] {
    return this.#cache.managers;
  }
  get leader(): string | null {
    return this.#cache.leader;
  }
  /** Whether the machine of the manager with that id was destroyed. */
  isDestroyed(id: string): boolean {
    return this.#cache.destroyed.includes(id);
  }
  /** The pinned key of a machine's agent, undefined where none is known. */
  keyOf(machine: string): string | undefined {
    return this.#cache.keys[machine];
  }
  /** The names of machines with an agent. */
  get bootstrapped(): readonly string[] {
    return Object.keys(this.#cache.keys);
  }
  expiresOf(machine: string): string | null {
    return this.#cache.expires[machine] ?? null;
  }

  /** How the swarm's engines meet; null where there is no swarm. */
  get network(): 'private' | 'mesh' | null {
    if (this.#cache.managers.length === 0) return null;
    return this.#cache.mesh === true ? 'mesh' : 'private';
  }

  /** The newest epoch that a quorum of managers was seen in. */
  get epoch(): number {
    return this.#cache.epoch;
  }
  /** Whether the managers have revoked the certificate of that serial number (lower-case hex), as far as is known. */
  isRevoked(serial: string): boolean {
    return this.#cache.revoked.includes(serial);
  }
  get revoked(): readonly string[] {
    return this.#cache.revoked;
  }
  /** Serial numbers of certificates that were ever revoked, of those who sign backups. */
  get revokedSigners(): readonly string[] {
    return this.#cache.revokedOperators;
  }
  /** When signers of backups were last revoked, ms since 1970, by role and the name in their certificates. */
  get shutOut(): Readonly<Record<string, number>> {
    return this.#cache.shutOut;
  }
  get revokedWord(): Book['revokedWord'] {
    return this.#cache.revokedWord;
  }

  get restored(): string | null {
    return this.#cache.restored;
  }

  /** Writes down which backup is believed by now: the restore revokes the managers, one of which may have signed it. */
  beginRestore(digest: string): void {
    this.#change((cache) => ({ ...cache, restored: digest }));
  }

  /** Writes down who manages and leads now, and in which epoch and over which network where that is known. */
  learnManagers(
    managers: readonly KnownManager[],
    leader: string | null,
    { epoch, mesh }: { readonly epoch?: number; readonly mesh?: boolean | undefined } = {},
  ): void {
    this.#hear((cache) => ({
      ...cache,
      managers: managers.map(({ name, id, address }) => ({ name, id, address })),
      leader,
      epoch: epoch ?? cache.epoch,
      mesh: mesh ?? cache.mesh,
    }));
  }

  /** Writes down managers beside those that are known, for want of a quorum of these that says who is left. */
  addManagers(managers: readonly KnownManager[]): void {
    this.#change((cache) => ({
      ...cache,
      managers: [
        ...cache.managers,
        ...managers
          .filter(({ id }) => !cache.managers.some((known) => known.id === id))
          .map(({ name, id, address }) => ({ name, id, address })),
      ],
    }));
  }

  /** Machines that manage no more, as the managers have confirmed: who does is asked of the others. */
  dropManagers(names: readonly string[]): void {
    this.#hear((cache) => ({ ...cache, managers: cache.managers.filter(({ name }) => !names.includes(name)) }));
  }

  /** Writes down what is revoked at `nowMs`. What is dated later counts from when it is first heard of. */
  learnRevoked(certificates: readonly RevokedRow[], revokedWord: Book['revokedWord'], nowMs: number): void {
    const signers = certificates.filter(({ role }) => role === 'operator' || role === 'manager');
    const times = signers.map(({ serial, role, name, nodeId, revokedAt }) => {
      const said = Date.parse(revokedAt ?? '');
      const heard = this.#cache.revokedOperators.includes(serial) ? 0 : nowMs;
      return [`${role} ${nodeId ?? name}`, said > nowMs ? heard : said] as const;
    });
    this.#hear((cache) => ({
      ...cache,
      revoked: certificates.map(({ serial }) => serial),
      revokedOperators: [...new Set([...cache.revokedOperators, ...signers.map(({ serial }) => serial)])],
      shutOut: withLatest(cache.shutOut, times),
      revokedWord,
    }));
  }

  /** Writes down that an operator was revoked by name: managers list nothing where all certificates had run out. */
  shutOutOperator(name: string, nowMs: number): void {
    this.#change((cache) => ({ ...cache, shutOut: withLatest(cache.shutOut, [[`operator ${name}`, nowMs]]) }));
  }

  /** Writes down agents that bootstrap has seen. */
  learnAgents(
    agents: readonly { readonly machine: string; readonly key: string; readonly expires: string | null }[],
  ): void {
    this.#change((cache) => {
      const keys = { ...cache.keys };
      const expires = { ...cache.expires };
      for (const agent of agents) {
        keys[agent.machine] = agent.key;
        if (agent.expires !== null) expires[agent.machine] = agent.expires;
      }
      return { ...cache, keys, expires };
    });
  }

  /** Forgets the certificates that bootstrap gave: their CA has been replaced. The agents stay known. */
  dropCertificates(): void {
    this.#change((cache) => ({ ...cache, expires: {} }));
  }

  /** Forgets agents: of machines that were destroyed, or whose agents turned out to be others. */
  forget(machines: readonly string[]): void {
    const gone = new Set(machines);
    const without = <T>(record: Readonly<Record<string, T>>): Record<string, T> =>
      Object.fromEntries(Object.entries(record).filter(([name]) => !gone.has(name)));
    this.#change((cache) => ({ ...cache, keys: without(cache.keys), expires: without(cache.expires) }));
  }

  /** {@link forget}, of machines that were destroyed: managers among them never answer again. */
  forgetDestroyed(machines: readonly string[]): void {
    this.forget(machines);
    this.#change((cache) => {
      const gone = cache.managers.filter(({ name }) => machines.includes(name)).map(({ id }) => id);
      return { ...cache, destroyed: [...new Set([...cache.destroyed, ...gone])].slice(-DESTROYED_MAX) };
    });
  }

  /**
   * Changes what is in the file now: commands that only look take no lock, and what another has learned since must
   * stay.
   */
  #change(edit: (cache: Book) => Book): void {
    const before = read(this.#file);
    const cache = edit(before);
    this.#cache = cache;
    if (JSON.stringify(cache) !== JSON.stringify(before)) replaceFileSync(this.#file, `${JSON.stringify(cache)}\n`);
  }

  /**
   * A change by what managers say, who say it again to the next who asks: a disk that takes nothing ends no command
   * that looks.
   */
  #hear(edit: (cache: Book) => Book): void {
    try {
      this.#change(edit);
    } catch (error) {
      if (!isUnwritable(error)) throw error;
    }
  }
}

/** For each signer the later of the times. */
function withLatest(known: Book['shutOut'], times: readonly (readonly [string, number])[]): Book['shutOut'] {
  const latest = { ...known };
  for (const [signer, at] of times) if (at > (latest[signer] ?? 0)) latest[signer] = at;
  return latest;
}

/**
 * A damaged file is refused, not forgotten: with an empty book a swarm would look like none, and nothing would guard
 * its quorum.
 */
function read(file: string): Book {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return EMPTY;
    throw new BeltError('disk', `Failed to read ${file}: ${(error as Error).message}`, { cause: error });
  }
  return parseAgentRecords(text, file);
}

/** Throws `state_damaged` and `state_newer`. */
export function parseAgentRecords(text: string, file: string): AgentRecords {
  try {
    const stored = JSON.parse(text) as { readonly version?: unknown } | null;
    // Version 2 added the epoch and the revocations, which the managers report again.
    return v.parse(Book, stored?.version === 1 ? { ...EMPTY, ...stored, version: 2 } : stored);
  } catch (error) {
    refuseNewerJson(text, EMPTY.version, file);
    throw new BeltError('state_damaged', `${file}, which lists the swarm's managers, is corrupt`, {
      cause: error,
      hint: {
        commands: [cmd`rm ${file} && belt bootstrap <range>`],
        text: 'Delete the file and bootstrap again. That rediscovers the managers and does not change the machines.',
      },
    });
  }
}
