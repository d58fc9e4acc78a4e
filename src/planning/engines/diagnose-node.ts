/**
 * Finds the state of one engine, and the repairs that are worth trying, cheapest first. Pure.
 *
 * The Swarm states are those of moby's daemon/cluster/noderunner.go. `error` lasts until the daemon restarts if the
 * first start failed, `pending` lasts for as long as no manager admits the node, and leaving erases the directory.
 */
import { isIpv4 } from '../../net/addresses.ts';
import type { EngineFacts, InfoFacts } from '../../schemas/engine-facts.ts';
import { pinLabel } from '../volumes/pin-label.ts';
import {
  type Attempts,
  type Cause,
  type EngineFinding,
  nextRepair,
  type ObservedNode,
  type Repair,
} from './findings.ts';
import { isLeftoverMember, isMember, isVoting, type ListedNode } from './members.ts';

/** What the diagnosis of every node shares. */
export interface SwarmContext {
  /** Docker's entries by ID. Null unless Docker has a quorum. */
  readonly entries: ReadonlyMap<string, ListedNode> | null;
  readonly members: readonly ListedNode[];
  /** A list has come from another swarm. */
  readonly isListForeign: boolean;
  readonly swarmId: string | null;
  /** The name of the node that has each Docker ID on record. */
  readonly owners: ReadonlyMap<string | null, string>;
  readonly isForced: boolean;
  /** The number of belt's managers that have an engine. */
  readonly managers: number;
}

interface State {
  readonly cause: Cause;
  readonly repairs: readonly [Repair, ...Repair[]];
  readonly detail?: string | null | undefined;
  readonly volumes?: readonly string[];
}

interface Subject extends ObservedNode {
  readonly swarm: SwarmContext;
  readonly entry: ListedNode | undefined;
  /** Another manager has the Raft log, and the swarm can admit a node. */
  readonly mayRejoin: boolean;
}

/** The agents rejoin an engine by themselves. If they do not, belt does. */
const BY_AGENTS = ['wait', 'rejoin', 'wait'] as const;
const REJOIN = ['rejoin', 'wait', 'none'] as const;

const rejoining = ({ mayRejoin }: Subject, repairs: State['repairs']): State['repairs'] =>
  mayRejoin ? repairs : ['none'];

const isOnlyManager = ({ role, swarm }: Subject): boolean =>
  role === 'manager' && swarm.managers === 1 && swarm.members.length <= 1;

function daemonState({ swarm, entry, mayRejoin }: Subject, { api, unit, stored }: EngineFacts): State | null {
  if (api === 'up') return null;
  if (unit?.isHeld) return { cause: 'held', repairs: ['wait'] };
  if (unit?.state === 'changing') return { cause: 'starting', repairs: ['wait'] };

  if (unit?.state === 'failed') {
    // A Raft log without its membership is of no use, and can crash the daemon on every start.
    const hasStrayLog = mayRejoin && stored?.hasLog === true && !swarm.members.some(({ id }) => id === stored.nodeId);
    return { cause: 'failed', detail: unit.error, repairs: hasStrayLog ? ['start', ...REJOIN] : ['start', 'none'] };
  }
  if (api === 'refused') return { cause: 'stopped', repairs: ['start', 'none'] };

  // An engine that still sends its heartbeats is only slow.
  return entry?.state === 'ready' ? null : { cause: 'hung', repairs: ['restart', 'wait', 'none'] };
}

/**
 * SwarmKit also calls a certificate expired that was not valid yet, or that only a clock in the future has rejected.
 * Docker keeps that error after the clock is corrected, and a restart ends it without erasing anything.
 */
const isWrongTime = ({ error }: InfoFacts, { stored }: EngineFacts): boolean =>
  stored?.hasExpired === false || (error?.includes('not valid before') ?? false);

function localState(node: Subject, info: InfoFacts, facts: EngineFacts): State | null {
  const { state, fault, error } = info;
  const { stored } = facts;
  if (state === 'locked') return { cause: 'locked', repairs: ['unlock'] };
  if (fault === 'expired' && isWrongTime(info, facts)) return { cause: 'wrong-time', repairs: ['restart', 'none'] };
  if (fault === 'expired') return { cause: 'expired', repairs: rejoining(node, BY_AGENTS) };
  if (fault === 'damaged') return { cause: 'damaged', detail: error, repairs: rejoining(node, REJOIN) };
  if (state === 'error')
    return (
      oldAddressState(node, info, facts) ?? {
        cause: 'error',
        detail: error,
        repairs: ['restart', ...rejoining(node, REJOIN)],
      }
    );
  if (state !== 'inactive') return null;

  if (node.dockerId === null) return { cause: 'joining', repairs: ['wait'] };
  if (isOnlyManager(node) && stored?.hasLog && stored.nodeId === node.dockerId)
    return { cause: 'unloaded', repairs: ['reinit', 'none'] };
  return { cause: 'left', repairs: node.swarm.entries === null ? ['none'] : ['wait'] };
}

function identityState(node: Subject, { nodeId, swarmId, state }: InfoFacts, { stored }: EngineFacts): State | null {
  const { swarm, dockerId, name } = node;
  if (nodeId === null) return null;

  const itsSwarm = stored?.swarmId ?? swarmId;
  const isForeign = itsSwarm !== null && swarm.swarmId !== null && itsSwarm !== swarm.swarmId;
  const servesOtherList = swarm.isListForeign && node.role === 'manager' && state === 'active';
  if (nodeId !== dockerId && (isForeign || servesOtherList))
    return { cause: 'other-swarm', repairs: rejoining(node, REJOIN) };

  if (swarm.entries?.has(nodeId) === false) return { cause: 'removed', repairs: rejoining(node, BY_AGENTS) };

  const owner = swarm.owners.get(nodeId) ?? name;
  return owner === name ? null : { cause: 'displaced', detail: owner, repairs: rejoining(node, REJOIN) };
}

/** An adopted engine may advertise any address of its machine. */
function oldAddressState(node: Subject, { address }: InfoFacts, { addresses, stored }: EngineFacts): State | null {
  if (address === null || !isIpv4(address) || (addresses?.own.includes(address) ?? true)) return null;

  const hasOwnLog = stored?.hasLog === true && stored.nodeId === node.dockerId;
  const repairs = isOnlyManager(node) && hasOwnLog ? (['reinit', 'none'] as const) : rejoining(node, REJOIN);
  return { cause: 'old-address', detail: address, repairs };
}

/** A forced new cluster keeps the former address in its Raft state. Without `advertise`, Raft may know better (NAT). */
function raftAddressState({ entry, swarm }: Subject, { address }: InfoFacts, { stored }: EngineFacts): State | null {
  if (entry === undefined || !isMember(entry) || swarm.members.length > 1) return null;

  // An agent of an earlier release does not report `advertise`. The repair's script checks it.
  const advertised = stored === undefined && swarm.isForced ? address : stored?.advertise;
  if (advertised == null || !isIpv4(advertised) || advertised === entry.address) return null;
  return { cause: 'old-raft-address', detail: entry.address, repairs: ['store-address', 'none'] };
}

function listedState(node: Subject): State | null {
  const { swarm, entry, role, dockerId, facts } = node;
  if (swarm.entries === null) return null;

  const nodeId = facts?.info?.nodeId ?? dockerId;
  if (entry === undefined || nodeId !== dockerId) return { cause: 'joining', repairs: ['wait'] };
  if (role === 'worker' && isLeftoverMember(entry, swarm.members))
    return { cause: 'leftover-member', repairs: BY_AGENTS };

  // If a node registers just as its former session expires, SwarmKit marks it as down and keeps the new session. A
  // manager that a rebuild has dropped can keep waiting for its former leader. Only a restart corrects either.
  const waitsForLeader = facts?.api === 'up' && facts.info === null;
  const isCutOff = role === 'manager' && (isMember(entry) ? !isVoting(entry) : waitsForLeader);
  if (entry.state === 'down' || isCutOff) return { cause: 'disconnected', repairs: ['wait', 'restart', 'wait'] };
  return role === 'manager' && !isMember(entry) ? { cause: 'unpromoted', repairs: ['wait'] } : null;
}

/** Docker sets up its rules and IP forwarding only when it starts. */
const routingState = ({ routing }: EngineFacts): State | null =>
  routing == null ? null : { cause: routing, repairs: ['restart', 'none'] };

/** The missing volumes that a label of the node pins to it. */
const missingPinned = ({ facts, labels }: Pick<ObservedNode, 'facts' | 'labels'>): string[] =>
  (facts?.missingVolumes ?? []).filter((volume) => Object.hasOwn(labels, pinLabel(volume)));

function stateOf(node: Subject): State | null {
  const { facts } = node;
  if (facts === null) return listedState(node);

  const { info } = facts;
  const own =
    info &&
    (localState(node, info, facts) ??
      identityState(node, info, facts) ??
      oldAddressState(node, info, facts) ??
      raftAddressState(node, info, facts));
  return daemonState(node, facts) ?? own ?? listedState(node) ?? routingState(facts);
}

function isSafe({ facts }: ObservedNode, repair: Repair): boolean {
  // belt disables the unit on a machine that it has replaced.
  if (repair === 'start') return facts?.unit?.isEnabled !== false;
  if (repair === 'restart') return facts?.info?.containers === 0 && facts.stored?.isEncrypted === false;
  return repair === 'wait' || repair === 'store-address';
}

/** A node whose agent is unreachable has no findings, because belt can neither see nor repair its engine. */
export function diagnoseNode(node: ObservedNode, swarm: SwarmContext, tried: Attempts): EngineFinding[] {
  if (!node.isReachable) return [];

  const mayRejoin = swarm.entries !== null && swarm.members.some((one) => isVoting(one) && one.id !== node.dockerId);
  const entry = swarm.entries?.get(node.dockerId ?? '');
  const state = stateOf({ ...node, swarm, entry, mayRejoin });

  const missing = missingPinned(node);
  const states: State[] = state === null ? [] : [state];
  if (missing.length > 0)
    states.push({ cause: 'missing-data', detail: missing.join(', '), volumes: missing, repairs: ['none'] });

  return states.map(({ cause, repairs, detail = null, volumes }) => {
    const subject = { node: node.name, dockerId: node.dockerId, cause };
    const repair = nextRepair(subject, repairs, tried);
    return { ...subject, detail, volumes, repair, isSafe: isSafe(node, repair) };
  });
}
