/** The manager's Raft member as the daemon runs it: `member/` on a real folder, over the agents' own TLS. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

import { BeltError, asBeltError, cmd } from '../../errors.ts';
import { isPlausibleEpoch } from '../../schemas/plausible-epoch.ts';
import { finishAnew, staleManager, readEpochs, writeEpochs } from '../recovery/epoch-file.ts';
import type { GroupOptions, ReformGroup, RunningGroup } from '../member/running-group.ts';
import { NodeDisk } from '../log/node-disk.ts';
import { DiskLog } from '../log/raft-log.ts';
import { SnapshotStore } from '../log/snapshots.ts';
import { RaftRunner } from '../member/member.ts';
import type { Clock, Random } from '../../concurrency/clock.ts';
import { decodeMembership, encodeMembership } from '../raft/membership.ts';
import type { RaftMembership } from '../raft/types.ts';
import { logRollbackError } from '../raft/log-rollback.ts';
import { GroupLinks, unknownPeerMessage } from './group-links.ts';
import { LogMemory } from './log-memory.ts';

/** Starts members. Throws what {@link RaftRunner} throws: `log_corrupt`, `disk`, `state_newer`. */
export function groupStarter(clock: Clock, random: Random): (options: GroupOptions) => Promise<RunningGroup> {
  return (options) => Promise.resolve(start(options, clock, random));
}

function start(options: GroupOptions, clock: Clock, random: Random): RunningGroup {
  finishAnew(options.folder);
  mkdirSync(options.folder, { recursive: true, mode: 0o700 });
  const { epoch, newer } = readEpochs(options.folder);
  const memory = new LogMemory(options.folder, epoch, clock);
  const snapshots = snapshotTrouble(options.log);
  // It dials while it is being made.
  const made: { member?: RaftRunner } = {};
  const links = new GroupLinks(options, epoch, clock, random, {
    onEpoch: (seen) => epochs.observe(seen),
    nodes: () => made.member?.state.tables.nodes,
    logPositions: {
      own: () => ({ log: memory.log, last: member.status().lastIndex, committed: member.status().applied }),
      observe: (from, holding) => {
        memory.writeSoon(() => member.status().applied);
        return memory.observe(from, holding);
      },
      onRollbackDetected: (once) => member.abandon(logRollbackError(member.status().lastIndex, once)),
    },
  });
  const disk = new NodeDisk(join(options.folder, 'log'));
  const isPeer = (id: string): boolean =>
    options.isManager(id) || member.status().membership.members.some((one) => one.id === id);
  const changed = (): void => {
    links.disconnectFormerPeers(isPeer);
    options.onChange();
  };
  const member = (made.member = new RaftRunner({
    id: options.id,
    epoch,
    disk,
    clock,
    random,
    network: (receive, events) => links.connect(receive, events),
    config: options.limits,
    committed: memory.committed,
    ...(options.founding ? { founding: aloneOf(options) } : {}),
    events: {
      onRole: ({ role, term, leader }) => {
        options.log(`raft: ${role} in term ${term}, leader ${leader ?? 'unknown'}`);
        options.onChange();
      },
      onApplied: changed,
      onRestored: changed,
      onMembership: changed,
      onFailed: options.onFailure,
      onSnapshotFailed: ({ message }) => snapshots.failed(message, member.status().snapshotIndex),
    },
  }));
  const epochs = newerEpochs(options, epoch, newer, (seen) => {
    // The others of the group are told too: they may not see who went on.
    links.observeEpoch(seen);
    member.abandon(staleManager(epoch, seen));
  });
  // Every voter holds the first entry at least: whatever emptied the folder, its promises went with it.
  const isVoter = options.managers().some(({ id }) => id === options.id);
  if (isVoter && !options.founding && member.status().lastIndex === 0) member.abandon(logRollbackError(0, 1));
  const problem = (): string | null => snapshots.says(member.status().snapshotIndex);
  return running(options, { epoch, epochs, links, isPeer, disk, member, memory, problem });
}

interface NewerEpochs {
  /** The newest heard of that is newer than the group's own; null: none. */
  newer(): number | null;
  /** Believes a newer epoch, stops for it, and writes it down, so that a restart changes nothing. */
  observe(seen: number): void;
  /** Ignores later reports. After a rebuild, the folder belongs to a group with that newer epoch. */
  stop(): void;
}

function newerEpochs(
  { folder, log }: GroupOptions,
  epoch: number,
  known: number | null,
  stopFor: (seen: number) => void,
): NewerEpochs {
  let newer = known;
  let isStopped = false;
  if (known !== null) stopFor(known);
  return {
    newer: () => newer,
    stop: () => {
      isStopped = true;
    },
    observe: (seen) => {
      if (isStopped) return;
      if (seen <= Math.max(epoch, newer ?? 0) || !isPlausibleEpoch(epoch, seen)) return;
      newer = seen;
      stopFor(seen);
      try {
        writeEpochs(folder, { epoch, newer: seen });
      } catch (error) {
        log(`raft: ${asBeltError(error).message}`);
      }
    },
  };
}

interface Parts {
  readonly epoch: number;
  readonly epochs: NewerEpochs;
  readonly links: GroupLinks;
  /** Whether a node has a word in Raft: as a member, or on its way to be one. */
  readonly isPeer: (id: string) => boolean;
  readonly disk: NodeDisk;
  readonly member: RaftRunner;
  readonly memory: LogMemory;
  readonly problem: () => string | null;
}

/** The group as the agent has it: nothing here decides but who may be a peer. */
function running(options: GroupOptions, parts: Parts): RunningGroup {
  const { epoch, epochs, links, isPeer, disk, member, memory, problem } = parts;
  return {
    id: options.id,
    epoch,
    observeEpoch: (seen) => epochs.observe(seen),
    turnAway: (socket, why) => links.reject(socket, why),
    get newerEpoch() {
      return epochs.newer();
    },
    get state() {
      return member.state;
    },
    foresee: () => member.foresee(),
    status: () => member.status(),
    disk: () => member.disk(),
    spare: (ms) => member.spare(ms),
    write: (id, change, first) => member.write(id, change, first),
    hash: () => member.hash(),
    problem,
    read: () => member.read(),
    change: (change) => member.change(change),
    transfer: (target) => member.transfer(target),
    accept: (socket, peer) => {
      if (isPeer(peer.name)) links.accept(socket, peer);
      else links.reject(socket, unknownPeerMessage(peer.name));
    },
    renewed: () => links.renewed(),
    cut: (revoked) => links.disconnectRevoked(revoked),
    stop: async () => {
      epochs.stop();
      await member.stop();
      memory.write(member.status().applied);
      disk.close();
    },
  };
}

/** Why there is no newer snapshot than one, as long as that is so. */
function snapshotTrouble(log: GroupOptions['log']) {
  let last: { readonly message: string; readonly index: number } | null = null;
  return {
    failed(message: string, index: number): void {
      if (last?.message !== message) log(`raft: failed to write a snapshot: ${message}`);
      last = { message, index };
    },
    says: (index: number): string | null =>
      last === null || index > last.index
        ? null
        : `failed to write a Raft snapshot, so the log keeps growing: ${last.message}`,
  };
}

const aloneOf = ({ id, address }: GroupOptions): RaftMembership => ({ members: [{ id, voter: true, address }] });

/**
 * Reforms the group on a stopped member's disk. The epoch is raised first: from then on this member and those it left
 * do not talk, whatever happens. Then the log is given a last entry with the new membership, which is in force as soon
 * as it is there (thesis, 4.1), so the member is elected by itself and commits all its log holds: what was
 * acknowledged, and perhaps what was under way.
 */
export const reformGroup: ReformGroup = async ({ folder, id, address, epoch, force }) => {
  const { epoch: known, newer } = readEpochs(folder);
  const taken = force ? known : (newer ?? known);
  // A newer epoch that it has heard of is another group's.
  if (known !== epoch && taken >= epoch)
    throw new BeltError('refused', `This manager already knows of a later rebuild (epoch ${taken}, not ${epoch})`, {
      hint: cmd`belt swarm rebuild`,
    });
  if (known < epoch) writeEpochs(folder, { epoch, newer: null });
  const disk = new NodeDisk(join(folder, 'log'));
  try {
    await appendMembership(disk, { members: [{ id, voter: true, address }] });
  } finally {
    disk.close();
  }
};

async function appendMembership(disk: NodeDisk, wanted: RaftMembership): Promise<void> {
  const done = Promise.withResolvers<void>();
  const { log, vote, entries, reset } = DiskLog.open({
    disk,
    onDurable: () => done.resolve(),
    onFailed: (error) => done.reject(error),
  });
  const { newest } = new SnapshotStore(disk);
  try {
    const last = [entries.at(-1), newest, reset].reduce<{ index: number; term: number }>(
      (a, b) => (b != null && b.index > a.index ? b : a),
      { index: 0, term: 0 },
    );
    const current = entries.findLast(({ kind }) => kind === 'membership');
    const membership = current === undefined ? newest?.membership : decodeMembership(current.data);
    if (membership !== undefined && JSON.stringify(membership) === JSON.stringify(wanted)) return;
    const term = Math.max(vote.term, last.term) + 1;
    log.append({
      seq: 0,
      vote: { term, votedFor: null },
      reset: null,
      entries: [{ index: last.index + 1, term, kind: 'membership', data: encodeMembership(wanted) }],
    });
    await done.promise;
  } catch (error) {
    throw asBeltError(error, 'disk');
  } finally {
    log.close();
  }
}
