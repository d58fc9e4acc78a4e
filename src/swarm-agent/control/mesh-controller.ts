/**
 * The leader's side of the mesh: assigns addresses, records keys and distributes peers. A key is accepted only from its
 * node's session. A node's endpoint comes from the cloud, never from the node.
 */
import { BeltError, cmd } from '../../errors.ts';
import type { Clock } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import type { CheckedParams } from '../protocol/calls.ts';
import type { MeshChange, MeshUpdate, MeshReport } from '../protocol/mesh-report.ts';
import {
  byNetwork,
  type MeshMember,
  type PackedByNetwork,
  type PackedMembers,
  packMember,
} from '../protocol/mesh-member.ts';
import { type Rate, RateLimiters } from '../rpc/limiter.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import { COMMAND_LEVEL, type Change } from '../store/commands.ts';
import { phaseChange, meshOf, subnetInUse } from '../store/mesh.ts';
import type { MeshAddressRecord, NodeRecord } from '../store/records.ts';
import { remember } from '../store/remember.ts';
import type { Write } from './cluster-calls.ts';
import { BatchedWrites } from './batched-writes.ts';
import { raiseLevel } from './level.ts';

/** The rate limit for one node's reports. Each member change causes a few. */
const REPORT_RATE: Rate = { burst: 60, perSecond: 8 };
/** The rate limit for one node's key changes, each of which is sent to all other nodes. */
const KEY_RATE: Rate = { burst: 5, perSecond: 1 / 60 };
/** The number of members per response (60 KB). */
const PAGE_SIZE = 1000;
/** In ms: the poll interval for confirmations, and how long before the caller's deadline lagging nodes are reported. */
const POLL_MS = 100;
const DEADLINE_MARGIN_MS = 500;

/** The maximum number of cached deltas. Most workers are at the same revision. */
const CACHE_MAX = 16;

export interface MeshControllerOptions {
  readonly group: RaftGroup;
  readonly clock: Clock;
  /** Whether a node's agent is reachable. */
  readonly ready: (id: string) => boolean;
  readonly peers: Pick<ManagerConnections, 'call'>;
}

/** Members that changed, up to a revision. */
interface Delta {
  readonly upTo: number;
  readonly records: readonly MeshAddressRecord[];
  readonly networks: PackedByNetwork;
}

export class MeshController {
  readonly #options: MeshControllerOptions;
  readonly #reports = new RateLimiters(REPORT_RATE);
  readonly #keys = new RateLimiters(KEY_RATE);
  readonly #writes: BatchedWrites;
  /** The revision that each node has applied to its interface. */
  readonly #applied = new Map<string, number>();
  /** All addresses as of a revision, the most recently changed last. Cached because many nodes page through them. */
  #ordered: { readonly revision: number; readonly records: readonly MeshAddressRecord[] } = {
    revision: 0,
    records: [],
  };
  /** Cached deltas by epoch and revision range. */
  readonly #changes = new Map<string, Delta>();
  /** Cached packed members, each with the node record that it was built from. */
  readonly #packed = new WeakMap<MeshAddressRecord, PackedMembers & { readonly of: NodeRecord | undefined }>();

  constructor(options: MeshControllerOptions) {
    this.#options = options;
    this.#writes = new BatchedWrites(options.group, options.clock);
  }

  /** Answers on the leader. Rejects with `refused` without a mesh, for another node's key, or if called too often. */
  async report(id: string, { key, epoch, applied, heard = applied, ...capabilities }: MeshReport): Promise<MeshUpdate> {
    const { group } = this.#options;
    const { tables } = group.state;
    this.#limit(this.#reports, id, 'Too many mesh status reports');
    if (!tables.nodes.has(id)) throw new BeltError('unknown_machine', 'The caller is not a node of this cluster');
    const mesh = meshOf(tables);
    if (mesh === null) throw new BeltError('refused', 'The cluster has no mesh', { retryable: true });
    const common = { subnet: mesh.subnet, epoch: group.epoch, phase: mesh.phase };
    if (mesh.phase === 'left') {
      const upTo = mesh.revision;
      remember(this.#applied, id, upTo, tables.nodes);
      return { ...common, address: this.#recordOf(id)?.address ?? '0.0.0.0', after: upTo, upTo, members: [] };
    }
    const { address } = await this.#recordKey(id, key);
    const upTo = meshOf(tables)?.revision ?? 0;
    const isOurs = epoch === group.epoch;
    remember(this.#applied, id, isOurs ? Math.min(applied, upTo) : 0, tables.nodes);
    const after = isOurs ? Math.min(heard, upTo) : 0;
    const { networks, records, upTo: sentUpTo } = this.#deltaAfter(after, upTo);
    const members = capabilities.packed
      ? { networks, members: [] }
      : { members: records.map((one) => this.#memberOf(one)) };
    return { ...common, address, after, upTo: sentUpTo, ...members };
  }

  /** Records the node's key if it is new, and returns the node's address record. */
  async #recordKey(id: string, key: string): Promise<MeshAddressRecord> {
    if (this.#recordOf(id)?.key !== key) {
      this.#limit(this.#keys, id, 'Too many mesh key changes');
      await this.#writes.write({ type: 'mesh.key', node: id, key });
    }
    const record = this.#recordOf(id);
    if (record === undefined)
      throw new BeltError('no_quorum', 'The mesh address has not been assigned yet', { retryable: true });
    return record;
  }

  /** Whether the engine may use its mesh address: it is up and reachable managers have its key. True without a mesh. */
  isMeshReady(id: string): boolean {
    const { group, ready } = this.#options;
    const { tables } = group.state;
    if (subnetInUse(tables) === null) return true;
    const record = this.#recordOf(id);
    if (record === undefined) return false;
    const managers = [...tables.nodes.values()].filter(
      (node) => node.role === 'manager' && this.#recordOf(node.id) !== undefined && ready(node.id),
    );
    return [id, ...managers.map((node) => node.id)].every((one) => (this.#applied.get(one) ?? 0) >= record.revision);
  }

  async inherit({ name, of }: CheckedParams<'nodes.inherit'>, write: Write): Promise<{ changed: boolean }> {
    const { group } = this.#options;
    await group.read();
    const addresses = [...group.state.tables.meshAddresses.values()];
    const newest = (nodeName: string) =>
      addresses.filter((one) => one.name === nodeName).sort((a, b) => b.revision - a.revision)[0];
    const address = newest(of)?.address;
    if (address === undefined) {
      if (newest(name) !== undefined) return { changed: false };
      throw new BeltError('refused', `No node named ${of} has had a mesh address`, {
        hint: cmd`belt swarm nodes`,
      });
    }
    await group.write(write.request, { type: 'mesh.keep', name, address }, write.first);
    return { changed: true };
  }

  /** Sets the mesh phase and waits until nodes have applied it. Each engine is moved separately. */
  async setPhase({ phase, subnet }: CheckedParams<'mesh.phase'>, write: Write): Promise<{ changed: boolean }> {
    const { group, peers } = this.#options;
    await group.read();
    const mesh = meshOf(group.state.tables);
    const changed = mesh?.phase !== phase;
    if (mesh === null && subnet === undefined) throw new BeltError('refused', 'The cluster has no mesh');
    if (changed) {
      await raiseLevel(group, peers, COMMAND_LEVEL);
      const begin: Change[] = mesh === null && subnet !== undefined ? [{ type: 'mesh.begin', subnet }] : [];
      await group.write(write.request, { type: 'all', changes: [...begin, phaseChange(phase)] }, write.first);
    }
    await this.#awaitApplied(write.deadline);
    return { changed };
  }

  /** Resolves when the reachable nodes have applied the current mesh. */
  async #awaitApplied(deadline: number): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      const behind = this.#laggingNodes();
      if (behind.length === 0) return;
      if (clock.monotonic() >= deadline - DEADLINE_MARGIN_MS)
        throw new BeltError(
          'timeout',
          `Timed out waiting for ${behind.join(', ')} to apply the mesh change. The agents keep retrying.`,
          {
            hint: cmd`belt swarm status`,
          },
        );
      await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
    }
  }

  /** Reachable managers that have not confirmed the current mesh. In a migration, every node with an engine counts. */
  #laggingNodes(): string[] {
    const { group, ready } = this.#options;
    const mesh = meshOf(group.state.tables);
    if (mesh === null) return [];
    const mustConfirm = ({ id, role, engine }: NodeRecord): boolean =>
      engine === 'docker' && (role === 'manager' || mesh.phase !== 'used') && (id === group.id || ready(id));
    return [...group.state.tables.nodes.values()]
      .filter((node) => mustConfirm(node) && (this.#applied.get(node.id) ?? 0) < mesh.revision)
      .map(({ name }) => name);
  }

  #limit(limiters: RateLimiters, id: string, why: string): void {
    const now = this.#options.clock.monotonic();
    const retryAfterMs = limiters.of(id, now).take(now);
    if (retryAfterMs > 0) throw new BeltError('refused', why, { retryable: true, retryAfterMs });
  }

  #recordOf(id: string): MeshAddressRecord | undefined {
    const { meshAddresses, meshAddressOf } = this.#options.group.state.tables;
    return meshAddresses.get(meshAddressOf.get(id) ?? '');
  }

  /** The member changes between two revisions. Null if workers must fetch them: too many, or a migration is running. */
  change(after: number, upTo: number): MeshChange | null {
    const { tables } = this.#options.group.state;
    const mesh = meshOf(tables);
    if (mesh === null || mesh.phase !== 'used' || mesh.phaseSince > after) return null;
    const change = this.#cachedDelta(after, upTo, () => {
      const changed = [...tables.meshAddresses.values()].filter(({ revision }) => revision > after && revision <= upTo);
      return changed.length > PAGE_SIZE ? null : changed;
    });
    return change && { epoch: this.#options.group.epoch, after, upTo, members: [], networks: change.networks };
  }

  /** Returns a delta. It is encoded once and cached, because many nodes request the same one. */
  #cachedDelta(after: number, upTo: number, changed: () => readonly MeshAddressRecord[]): Delta;
  #cachedDelta(after: number, upTo: number, changed: () => readonly MeshAddressRecord[] | null): Delta | null;
  #cachedDelta(after: number, upTo: number, changed: () => readonly MeshAddressRecord[] | null): Delta | null {
    const name = `${this.#options.group.epoch}/${after}/${upTo}`;
    const known = this.#changes.get(name);
    if (known !== undefined) return known;
    const found = changed();
    if (found === null) return null;
    // A list from revision 0 omits members that no longer have a key.
    const records = found.filter(({ key }) => after > 0 || key !== null);
    const delta = { upTo, records, networks: byNetwork(records.map((one) => this.#packedOf(one))) };
    if (this.#changes.size >= CACHE_MAX) this.#changes.clear();
    this.#changes.set(name, delta);
    return delta;
  }

  /** Returns the first page of members that changed after a revision, and the revision that the page reaches. */
  #deltaAfter(after: number, upTo: number): Delta {
    const all = this.#options.group.state.tables.meshAddresses;
    if (after >= this.#ordered.revision) {
      const delta = after === upTo ? [] : [...all.values()].filter(({ revision }) => revision > after);
      if (delta.length <= PAGE_SIZE) return this.#cachedDelta(after, upTo, () => delta);
      this.#ordered = { revision: upTo, records: [...all.values()].sort((a, b) => a.revision - b.revision) };
    }
    // Changes that are newer than the cached list follow in a later page.
    const { revision: ordered, records } = this.#ordered;
    const from = countUpTo(records, after);
    // A page never splits the records of one revision.
    const last = records[from + PAGE_SIZE - 1]?.revision ?? ordered;
    const end = countUpTo(records, last);
    return this.#cachedDelta(after, end === records.length ? ordered : last, () => records.slice(from, end));
  }

  #memberOf({ address, key, node }: MeshAddressRecord): MeshMember {
    const known = this.#options.group.state.tables.nodes.get(node ?? '');
    const { network = null, privateIpv4 = null, publicIpv4 = null } = known ?? {};
    return { address, key, network, privateIpv4, publicIpv4 };
  }

  #packedOf(record: MeshAddressRecord): PackedMembers {
    const of = this.#options.group.state.tables.nodes.get(record.node ?? '');
    const known = this.#packed.get(record);
    if (known !== undefined && known.of === of) return known;
    const packed = { ...packMember(this.#memberOf(record)), of };
    this.#packed.set(record, packed);
    return packed;
  }
}

/** Counts the records that changed at or before `revision`. `records` must be sorted by revision. */
function countUpTo(records: readonly MeshAddressRecord[], revision: number): number {
  let [from, to] = [0, records.length];
  while (from < to) {
    const middle = (from + to) >> 1;
    if ((records[middle]?.revision ?? Infinity) <= revision) from = middle + 1;
    else to = middle;
  }
  return from;
}
