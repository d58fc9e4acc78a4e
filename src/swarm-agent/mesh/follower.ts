/**
 * A node's side of the mesh: reports its key, receives its address and peers, and maintains the interface. Workers get
 * changes over their sessions; managers and nodes that missed one ask. The last state applies without a leader.
 *
 * A node behind NAT keeps its tunnels open. Nodes briefly have the label `belt.refresh` while they switch to a new
 * `ingress`. The `wg` AppArmor profile of Ubuntu 25.04 and later can stay enforced.
 *
 * - The subnet is a /16 derived from the cluster ID and checked against every machine's routes. The leader assigns
 *   addresses, and never reuses one for another node.
 * - A replacement takes over a dead node's address and swaps the key in one write, which fences the old machine.
 * - A public key is accepted only from its node's own session. A node cannot choose its endpoint.
 * - Peers behind NAT get no fixed endpoint, so that WireGuard's roaming keeps the translated port.
 * - A node joins the agents first, then gets its address, then is acknowledged by the reachable managers. Its engine
 *   joins last. Membership changes are sent as deltas.
 */
import { asBeltError, isBeltError } from '../../errors.ts';
import { pause, type Clock, type Random } from '../../concurrency/clock.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import type { Log } from '../ports.ts';
import type { MeshChange, MeshUpdate, MeshReport } from '../protocol/mesh-report.ts';
import { byNetwork, packMember } from '../protocol/mesh-member.ts';
import type { MeshLink } from './link.ts';
import { MeshPeers } from './peers.ts';

export interface MeshFollowerOptions {
  readonly link: MeshLink;
  readonly identity: Pick<AgentIdentity, 'node' | 'config' | 'role'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Sends the report to the leader. Rejects if there is no leader. */
  readonly report: (report: MeshReport) => Promise<MeshUpdate>;
  /** Whether this node's engine is waiting to join Docker's swarm. */
  readonly engineWaits: () => boolean;
  /** Called when a migration to or from the mesh starts or ends, since this node's engine may soon have to move. */
  readonly onPhaseChange: () => void;
}

/**
 * In ms. `poll`: the delay to notice a member change. `repair`: the interval for repairing the interface. `retry`: the
 * retry delay. `jitter`: the maximum over which workers spread their requests, at 1 ms per node.
 */
const TIMING_MS = { poll: 250, repair: 5_000, retry: 2_000, jitter: 5_000 } as const;
/** The interval between checks of the interface's peers, in ms per node, so the cost is the same for any mesh size. */
const PEERS_MS = 60;
/** The maximum number of pages per fetch, at 1,000 members each. The largest mesh has 66 pages. */
const PAGES_MAX = 100;

export class MeshFollower {
  readonly #options: MeshFollowerOptions;
  readonly #stop = new AbortController();
  /** Ends the random delay but not the fixed pause before it, so a leader cannot speed up the loop by flooding. */
  #jitterAbort = new AbortController();
  readonly #running: Promise<void>;
  readonly #peers = new MeshPeers();
  /** The peer revision applied to the interface, and the revision confirmed to the leader. */
  #applied = 0;
  #confirmed = 0;
  #renewals: (() => void)[] = [];
  #assignment: Pick<MeshUpdate, 'address' | 'subnet'> | null = null;
  /** The node's network location when its peers were computed. */
  #position = '';
  #repairAt = 0;
  /** When the interface's peers were last checked. */
  #peersAt = 0;
  #phase: MeshUpdate['phase'] = 'used';
  #problem: string | null = null;

  constructor(options: MeshFollowerOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** Returns the error that prevents configuring the interface, or null. */
  problem(): string | null {
    return this.#problem;
  }

  /** Whether the engine should advertise this machine's mesh address when it joins. */
  get isUsed(): boolean {
    return this.#phase === 'used' || this.#phase === 'entering';
  }

  /** Whether engines are migrating to or from the mesh. */
  get isMigrating(): boolean {
    return this.#phase === 'entering' || this.#phase === 'leaving';
  }

  /** Accepts a member change pushed by the leader. If an earlier change is missing, the node fetches both later. */
  receiveChange(change: MeshChange): void {
    const own = this.#assignment?.address;
    if (own === undefined || this.#position !== this.#currentPosition()) return;
    if (this.#peers.receiveChange(change, own, this.#options.identity.config)) this.#jitterAbort.abort();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#jitterAbort.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      let next: number = TIMING_MS.poll;
      this.#jitterAbort = new AbortController();
      try {
        await this.#runOnce();
        this.#problem = null;
      } catch (error) {
        const { message } = asBeltError(error);
        if (message !== this.#problem && !signal.aborted) log(`mesh: ${message}`);
        this.#problem = message;
        next = TIMING_MS.retry;
      }
      await pause(clock, next, signal);
      await pause(clock, this.#jitterMs(), this.#jitterAbort.signal);
    }
  }

  /** Returns a random delay in ms. Managers and new nodes have none, because other nodes wait for them. */
  #jitterMs(): number {
    const { identity, random } = this.#options;
    const nodes = identity.node?.membership.nodes ?? 0;
    const isNew = this.#assignment === null || this.#mustConfirm;
    return identity.role === 'manager' || isNew ? 0 : random() * Math.min(nodes, TIMING_MS.jitter);
  }

  /** Whether the node has yet to confirm a change to its own record. */
  get #mustConfirm(): boolean {
    return this.#peers.ownRevision > this.#confirmed;
  }

  async #runOnce(): Promise<void> {
    const { identity, link, clock, log, engineWaits } = this.#options;
    const membership = identity.node?.membership;
    if (membership?.mesh === undefined) return;
    if (this.#renewals.length > 0) return this.#renew();
    if (this.#applied !== this.#peers.upTo) await this.#apply();
    const { epoch, upTo } = this.#peers;
    const hasChanges =
      membership.epoch !== epoch || membership.mesh > upTo || this.#position !== this.#currentPosition();
    // Joining nodes wait for the managers' confirmations. A worker only confirms changes to its own record, except
    // during a migration.
    const confirms = identity.role === 'manager' || this.#mustConfirm || this.#phase !== 'used';
    if (hasChanges || (this.#confirmed < upTo && confirms)) return this.#sync();
    if (clock.monotonic() < this.#repairAt) return;
    this.#repairAt = clock.monotonic() + TIMING_MS.repair;
    const withPeers = clock.monotonic() - this.#peersAt >= membership.nodes * PEERS_MS;
    if (withPeers) this.#peersAt = clock.monotonic();
    if (await link.repair(withPeers)) log('mesh: restored the interface and its rules after an external change');
    // A new leader has no confirmations, and admits an engine only after its node and all managers have confirmed.
    if (identity.role === 'manager' || this.isMigrating || engineWaits()) await this.#sync();
  }

  /** Rotates the key. Resolves when the interface and the leader have the new key. Other nodes receive it later. */
  renewKey(): Promise<void> {
    return new Promise((resolve) => this.#renewals.push(resolve));
  }

  async #renew(): Promise<void> {
    const requested = [...this.#renewals];
    await this.#options.link.dropKey();
    this.#position = '';
    await this.#sync();
    for (const resolve of this.#renewals.splice(0, requested.length)) resolve();
  }

  async #sync(): Promise<void> {
    const { identity, link, onPhaseChange } = this.#options;
    const position = this.#currentPosition();
    // Peer endpoints depend on this node's location, so fetch all peers again after a move.
    const applied = position === this.#position ? this.#applied : 0;
    const { epoch } = this.#peers;
    const update = await this.#fetchUpdate(await link.key(), applied).catch(async (error: unknown) => {
      // Another node claimed our public key first, which is possible after a restore, when no keys are recorded. Switch
      // to a new key.
      if (isBeltError(error, 'refused') && !error.retryable) await link.dropKey();
      throw error;
    });
    const { address, subnet, phase } = update;
    const isPhaseChange = phase !== this.#phase;
    this.#phase = phase;
    if (isPhaseChange) onPhaseChange();
    this.#peers.applyUpdate(update, address, identity.config);
    this.#assignment = { address, subnet };
    this.#position = position;
    this.#confirmed = update.epoch === epoch ? applied : 0;
    if (this.#confirmed === update.upTo && !isPhaseChange && link.address() === address) return;
    // Stays 0 until the interface is configured, so the next iteration retries after a failure.
    this.#applied = 0;
    await this.#apply();
  }

  /** Applies the received address and peers to the interface. */
  async #apply(): Promise<void> {
    const { link } = this.#options;
    const { upTo } = this.#peers;
    if (this.#assignment === null) return;
    if (this.#phase !== 'left')
      await link.set({ ...this.#assignment, peers: this.#peers, isOpen: this.#phase !== 'used' });
    else if (link.address() !== null) await link.clear();
    this.#applied = upTo;
  }

  /** Fetches all pages from the leader. They are applied together, so that no peer loses its route meanwhile. */
  async #fetchUpdate(key: string, applied: number): Promise<MeshUpdate> {
    const { report, identity } = this.#options;
    const { epoch } = this.#peers;
    const sendReport = async (progress: Pick<MeshReport, 'epoch' | 'applied' | 'heard'>) => {
      const {
        members,
        networks = byNetwork(members.map(packMember)),
        ...update
      } = await report({ ...progress, key, packed: true });
      return { ...update, members: [], networks };
    };
    let all = await sendReport({ epoch, applied });
    for (let pages = 1; pages < PAGES_MAX && all.upTo < (identity.node?.membership.mesh ?? 0); pages += 1) {
      const knownRevision = all.epoch === epoch ? applied : 0;
      const page = await sendReport({ epoch: all.epoch, applied: knownRevision, heard: all.upTo });
      if (page.epoch !== all.epoch || page.after !== all.upTo || page.upTo === all.upTo) break;
      all = { ...page, after: all.after, networks: [...all.networks, ...page.networks] };
    }
    return all;
  }

  /** Serializes the settings that determine which peer addresses this node connects to. */
  #currentPosition(): string {
    const { networks, publicIpv4 } = this.#options.identity.config;
    return JSON.stringify([networks, publicIpv4]);
  }
}
