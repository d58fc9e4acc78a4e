/**
 * A node's side of the mesh: reports its key, receives its address and peers, and maintains the interface. Workers get
 * changes over their sessions; managers and nodes that missed one ask. The last state applies without a leader.
 */
import { asBeltError, isBeltError } from '../../errors.ts';
import { pause, type Clock, type Random } from '../../concurrency/clock.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import type { Log } from '../ports.ts';
import type { MeshChange, MeshNews, MeshReport } from '../protocol/mesh-report.ts';
import { byNetwork, packMember } from '../protocol/mesh-member.ts';
import type { MeshLink } from './link.ts';
import { MeshPeers } from './peers.ts';

export interface MeshFollowerOptions {
  readonly link: MeshLink;
  readonly identity: Pick<AgentIdentity, 'node' | 'config' | 'role'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Brings the report to the leader. Rejects while there is none. */
  readonly report: (report: MeshReport) => Promise<MeshNews>;
  /** Whether this node's engine waits to be let into Docker's swarm. */
  readonly engineWaits: () => boolean;
  /** Engines begin to go over to the mesh, or back, or have ended it: this node's may soon be told to. */
  readonly turned: () => void;
}

/**
 * In ms. `look`: the delay to notice a member change. `keep`: the interval for repairing the interface. `failed`: the
 * retry delay. `spread`: the maximum over which workers spread their requests, at 1 ms per node.
 */
const PACE = { look: 250, keep: 5_000, failed: 2_000, spread: 5_000 } as const;
/** Time between two looks at the interface's peers, ms for each node: so they cost the same in a mesh of any size. */
const PEERS_MS = 60;
/** Parts that are asked for in one turn, of a thousand members each: the largest mesh has 66. */
const PARTS_MAX = 100;

export class MeshFollower {
  readonly #options: MeshFollowerOptions;
  readonly #stop = new AbortController();
  /** Ends the wait for the node's turn, and not the pause before it: a leader that floods gains nothing. */
  #rest = new AbortController();
  readonly #running: Promise<void>;
  readonly #peers = new MeshPeers();
  /** Up to which revision the interface has them, and the leader knows that it has. */
  #applied = 0;
  #confirmed = 0;
  #renewals: (() => void)[] = [];
  #place: Pick<MeshNews, 'address' | 'subnet'> | null = null;
  /** Where the node stood when its peers were worked out. */
  #standpoint = '';
  #keepAt = 0;
  /** When the interface's peers were last looked at. */
  #peersAt = 0;
  #phase: MeshNews['phase'] = 'used';
  #problem: string | null = null;

  constructor(options: MeshFollowerOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** What keeps the interface from being as it should; null when nothing does. */
  problem(): string | null {
    return this.#problem;
  }

  /** Whether the engine, when it joins, is reached by this machine's address in the mesh. */
  get isUsed(): boolean {
    return this.#phase === 'used' || this.#phase === 'entering';
  }

  /** Whether engines are going over to the mesh, or back. */
  get isTurning(): boolean {
    return this.#phase === 'entering' || this.#phase === 'leaving';
  }

  /** Takes what the leader says of the members unasked. Where something before it is missing the node will ask. */
  hear(change: MeshChange): void {
    const own = this.#place?.address;
    if (own === undefined || this.#standpoint !== this.#where()) return;
    if (this.#peers.hear(change, own, this.#options.identity.config)) this.#rest.abort();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#rest.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      let next: number = PACE.look;
      this.#rest = new AbortController();
      try {
        await this.#turn();
        this.#problem = null;
      } catch (error) {
        const { message } = asBeltError(error);
        if (message !== this.#problem && !signal.aborted) log(`mesh: ${message}`);
        this.#problem = message;
        next = PACE.failed;
      }
      await pause(clock, next, signal);
      await pause(clock, this.#spread(), this.#rest.signal);
    }
  }

  /** Others wait for managers, and for a node that is new. */
  #spread(): number {
    const { identity, random } = this.#options;
    const nodes = identity.node?.membership.nodes ?? 0;
    const isNew = this.#place === null || this.#owes;
    return identity.role === 'manager' || isNew ? 0 : random() * Math.min(nodes, PACE.spread);
  }

  /** What the node has not confirmed is about itself. */
  get #owes(): boolean {
    return this.#peers.itselfAt > this.#confirmed;
  }

  async #turn(): Promise<void> {
    const { identity, link, clock, log, engineWaits } = this.#options;
    const membership = identity.node?.membership;
    if (membership?.mesh === undefined) return;
    if (this.#renewals.length > 0) return this.#renew();
    if (this.#applied !== this.#peers.upTo) await this.#apply();
    const { epoch, upTo } = this.#peers;
    const isNews = membership.epoch !== epoch || membership.mesh > upTo || this.#standpoint !== this.#where();
    // Joiners wait until managers have confirmed them; a worker confirms what is about itself, or where all turn.
    const confirms = identity.role === 'manager' || this.#owes || this.#phase !== 'used';
    if (isNews || (this.#confirmed < upTo && confirms)) return this.#ask();
    if (clock.monotonic() < this.#keepAt) return;
    this.#keepAt = clock.monotonic() + PACE.keep;
    const withPeers = clock.monotonic() - this.#peersAt >= membership.nodes * PEERS_MS;
    if (withPeers) this.#peersAt = clock.monotonic();
    if (await link.keep(withPeers)) log('mesh: restored the interface and its rules after an external change');
    // A new leader has heard no confirmations, and lets an engine in only by its node's and those of all managers.
    if (identity.role === 'manager' || this.isTurning || engineWaits()) await this.#ask();
  }

  /** Has another key on the interface when it resolves, which the leader knows; others follow. */
  renewKey(): Promise<void> {
    return new Promise((resolve) => this.#renewals.push(resolve));
  }

  async #renew(): Promise<void> {
    const asked = [...this.#renewals];
    await this.#options.link.dropKey();
    this.#standpoint = '';
    await this.#ask();
    for (const resolve of this.#renewals.splice(0, asked.length)) resolve();
  }

  async #ask(): Promise<void> {
    const { identity, link, turned } = this.#options;
    const standpoint = this.#where();
    // Peers are dialed otherwise from elsewhere: all are told again.
    const applied = standpoint === this.#standpoint ? this.#applied : 0;
    const { epoch } = this.#peers;
    const news = await this.#news(await link.key(), applied).catch(async (error: unknown) => {
      // Another node has said our public key before us, as after a restore, when none is known: another one is ours.
      if (isBeltError(error, 'refused') && !error.retryable) await link.dropKey();
      throw error;
    });
    const { address, subnet, phase } = news;
    const isTurn = phase !== this.#phase;
    this.#phase = phase;
    if (isTurn) turned();
    this.#peers.take(news, address, identity.config);
    this.#place = { address, subnet };
    this.#standpoint = standpoint;
    this.#confirmed = news.epoch === epoch ? applied : 0;
    if (this.#confirmed === news.upTo && !isTurn && link.address() === address) return;
    // Until the interface is so: the next turn tries again.
    this.#applied = 0;
    await this.#apply();
  }

  /** Brings the interface to what the node was told. */
  async #apply(): Promise<void> {
    const { link } = this.#options;
    const { upTo } = this.#peers;
    if (this.#place === null) return;
    if (this.#phase !== 'left') await link.set({ ...this.#place, peers: this.#peers, isOpen: this.#phase !== 'used' });
    else if (link.address() !== null) await link.clear();
    this.#applied = upTo;
  }

  /** Fetches all pages from the leader. They are applied together, so that no peer loses its route meanwhile. */
  async #news(key: string, applied: number): Promise<MeshNews> {
    const { report, identity } = this.#options;
    const { epoch } = this.#peers;
    const ask = async (told: Pick<MeshReport, 'epoch' | 'applied' | 'heard'>) => {
      const {
        members,
        networks = byNetwork(members.map(packMember)),
        ...news
      } = await report({ ...told, key, packed: true });
      return { ...news, members: [], networks };
    };
    let all = await ask({ epoch, applied });
    for (let parts = 1; parts < PARTS_MAX && all.upTo < (identity.node?.membership.mesh ?? 0); parts += 1) {
      const had = all.epoch === epoch ? applied : 0;
      const part = await ask({ epoch: all.epoch, applied: had, heard: all.upTo });
      if (part.epoch !== all.epoch || part.after !== all.upTo || part.upTo === all.upTo) break;
      all = { ...part, after: all.after, networks: [...all.networks, ...part.networks] };
    }
    return all;
  }

  /** What decides by which addresses peers are dialed. */
  #where(): string {
    const { networks, publicIpv4 } = this.#options.identity.config;
    return JSON.stringify([networks, publicIpv4]);
  }
}
