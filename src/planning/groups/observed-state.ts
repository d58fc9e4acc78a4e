/**
 * The inputs of group planning: desired state, observed machines and nodes, and the history of earlier rounds. Pure.
 */
import type { Outage } from '../../machines/outage.ts';
import type { Roll } from '../steps/roll.ts';
import type { Group } from './group.ts';
import { isAgentReady, isAgentUnknown, isEngineDown, showsLife } from '../nodes/liveness.ts';

/** A machine, a node, or both under one name. */
export interface ObservedMember {
  readonly name: string;
  /** `region` or `region/zone`, after `driver:` if the groups select their drivers. */
  readonly place: string;
  /**
   * The machine's state in its cloud. `ordered`: requested from another directory and not listed yet. `coming`: being
   * created. `gone`: not listed, although the cloud responds.
   */
  readonly machine: 'ordered' | 'coming' | 'there' | 'off' | 'broken' | 'gone' | 'unknown';
  /** The time since the machine was requested. Null if unknown. */
  readonly ageMs: number | null;
  /** The spec hash (`Group.mark`). Null if none was recorded and nothing suggests a mismatch. */
  readonly mark: string | null;
  /** The spec hash to record for a machine without one. Null while its provider cannot confirm the size. */
  readonly inferredMark?: string | null | undefined;
  /** The machine's provider is down, or has just returned without it. Only set in a cluster with several providers. */
  readonly outage?: 'ongoing' | 'ended';
  /** The spec hash that the machine was set up with, or `SETUP_FAILED`. */
  readonly setup?: string | undefined;
  /** By the cloud's clock, in ms since 1970. */
  readonly createdAt?: number | undefined;
  /** The original size, if an operator has resized the machine. */
  readonly resizedFrom?: string | undefined;
  /** Why destroying the machine may lose data. Only assessed for machines that a round would destroy. */
  readonly dataRisk?: string | undefined;
  /** Why demoting the node would separate a service from its data. Only assessed when a round would demote it. */
  readonly demotionRisk?: string | undefined;
  /** An operator has stopped the machine with belt. Only read if some member is not healthy. */
  readonly isStopped?: boolean;
  /** The cluster's `protected` setting forbids destroying the machine. */
  readonly isProtected?: boolean;
  /** The machine is being bootstrapped in the background, and cannot join yet. */
  readonly isBootstrapping?: true;
  readonly node: ObservedNode | null;
}

export interface ObservedNode {
  readonly status: 'ready' | 'down' | 'unknown';
  /** A lower bound on the time since the leader last heard from the node. Null if not reported. */
  readonly silentMs: number | null;
  /** The time since the node joined. */
  readonly memberMs: number;
  readonly engine: 'ready' | 'down' | 'none';
  /** The desired engine version, if it is newer than the installed one. */
  readonly targetEngine?: string | undefined;
  /** How long the engine has been observed down. */
  readonly engineDownMs: number;
  readonly labels: Readonly<Record<string, string>>;
  /** Whether an operator or an interrupted run has drained the node. */
  readonly drained: boolean;
  /** Whether the node's volumes hold the only copy of a service's or a standalone container's data. */
  readonly keepsData: boolean;
}

export interface ObservedState {
  /** The voting managers. Empty before the swarm exists. */
  readonly voters: readonly string[];
  /** The voters whose agent and engine respond. */
  readonly reachable: readonly string[];
  readonly leader: string | null;
  readonly members: ReadonlyMap<string, ObservedMember>;
  /** The age in ms of machines that disappeared from their cloud before they became nodes, by name. */
  readonly lost?: ReadonlyMap<string, number>;
  readonly outages?: readonly Outage[] | undefined;
  /** What a rolling upgrade has to respect. It is only read when a plan upgrades engines. */
  readonly roll?: Pick<Roll, 'stateful' | 'standIns'> | undefined;
}

/** The history of earlier rounds. It is stored in the cluster, so all operators share it. */
export interface History {
  /** By group. */
  readonly paused: Readonly<Record<string, { readonly why: string; readonly at: number }>>;
  /** The times of automatic replacements by group, in ms since 1970. */
  readonly heals: Readonly<Record<string, readonly number[]>>;
  /** When each group was last resumed, in ms since 1970. Nodes that were unhealthy then do not trip the breaker. */
  readonly resumed: Readonly<Record<string, number>>;
  /** Regions without capacity, by `group region`, and unavailable engine versions, by `group engine VERSION`. */
  readonly refusals: Readonly<Record<string, Failure>>;
  /** Why machines failed to join, by name. */
  readonly troubles: Readonly<Record<string, Failure>>;
  /** When each node's engine was first seen down, in ms since 1970. Docker does not report this. */
  readonly engines: Readonly<Record<string, number>>;
  /** Machines that were requested and are not listed yet. */
  readonly orders: readonly Order[];
  /** Ranges of machines being destroyed, so that those left by an interrupted run do not join again. */
  readonly removals: readonly { readonly at: number; readonly names: string }[];
  /** Ranges of nodes that are drained for an engine upgrade. */
  readonly renewing: readonly string[];
  /** Unhealthy machines that were replaced but not destroyed, because they may hold data: ranges. */
  readonly retained: readonly string[];
  /** The machines that were set up, by spec hash: a range, and when the newest of them was created. */
  readonly setups?: Readonly<Record<string, { readonly names: string; readonly newest: number }>> | undefined;
}

/** A request for machines. It is recorded first, so nobody requests the same ones while the cloud's list lags. */
export interface Order {
  /** The directory that made the request and has its own record of it. */
  readonly by: string;
  /** Ms since 1970. */
  readonly at: number;
  readonly region: string;
  /** A range. */
  readonly names: string;
}

export interface Failure {
  readonly why: string;
  /** The time of the last failure, in ms since 1970. */
  readonly at: number;
  readonly times: number;
}

export const NO_HISTORY: History = {
  paused: {},
  heals: {},
  resumed: {},
  refusals: {},
  troubles: {},
  engines: {},
  orders: [],
  removals: [],
  renewing: [],
  retained: [],
};

export interface RoundPolicy {
  /** Ms since 1970. */
  readonly now: number;
  /** Whether an operator confirmed the plan. Budgets and breakers only limit unattended runs. */
  readonly attended: boolean;
  /** When the operator confirmed, in ms since 1970. Machines lost before then are recreated. Default: now. */
  readonly since?: number;
  /** Allows destroying machines that hold the only copy of a service's data. */
  readonly force: boolean;
  /** The part of `force` that concerns data. */
  readonly allowDataLoss?: boolean | undefined;
  /** Only replace this dead manager, and do not wait for it to return. */
  readonly replaces?: string | undefined;
  /** Only add the missing machines of these groups. */
  readonly grows?: readonly string[] | undefined;
  /** How much longer agents may be unreachable because of the previous round, such as after a demotion. */
  readonly settlingMs?: number;
}

export interface DesiredState {
  readonly groups: readonly Group[];
  /** The limits on the machine count and the hourly price of all groups together. */
  readonly machinesMax: number;
  readonly priceMax: number | null;
  /** The price limit of each currency, in place of `priceMax`. */
  readonly priceLimits?: Readonly<Record<string, number>> | undefined;
  /** Whether `machinesMax` is declared. The default only bounds the members of groups, not retained machines. */
  readonly hasMachineLimit?: boolean;
}

/** Something that a round leaves unfinished. */
export interface Wait {
  readonly group: string | null;
  readonly why: string;
  /** How long it may take. Null if an operator must act. */
  readonly forMs: number | null;
  /** The command that resolves it, if any. */
  readonly next: string | null;
  /** The group has all its members, and only a retained machine is left to the operator. */
  readonly isNotice?: true;
  /** An operator has caused the wait on purpose, so an unattended run does not fail for it. */
  readonly isIntended?: true;
  /** The wait ends when a bootstrap in the background does, so it requires no polling. */
  readonly isBootstrap?: true;
  /** The wait ends when a machine has started, and all later steps depend on noticing that. */
  readonly isBoot?: true;
  /** A provider or region is unavailable. */
  readonly isOutage?: true;
  /** Set if the wait is the group's `heal.after`, which this command skips. */
  readonly skipCommand?: string;
}

/** Bounds of the poll interval, and its growth per machine, in ms. */
const POLL_MS = { min: 500, max: 3_000, booting: 1_000, perMachine: 10 } as const;

/**
 * Returns the delay before the next poll, if something may change in `soonestMs`. The delay grows with `machines`,
 * because each poll then uses more of the cloud's rate limit.
 */
export function pollDelayMs(soonestMs: number, machines: number, isBooting = false): number {
  const maxMs = isBooting ? POLL_MS.booting : POLL_MS.max;
  return Math.min(Math.max(maxMs, machines * POLL_MS.perMachine), Math.max(POLL_MS.min, soonestMs));
}

/** The health of a machine and its node. */
export type NodeHealth =
  | { readonly state: 'healthy' | 'coming' | 'unknown' }
  | {
      readonly state: 'unhealthy';
      readonly why: string;
      /** The time until it may be replaced. Null if it is not replaced automatically. */
      readonly dueMs: number | null;
    };

/** How long a machine may take to become a node. */
export const START_MS = 900_000;

/**
 * Assesses a member's health. Unknown is not unhealthy, so missing data from a cloud or leader replaces nothing.
 * `failure` is why the machine failed to join, or null if no join was attempted.
 */
export function assessHealth(
  { machine, ageMs, node, outage }: ObservedMember,
  afterMs: number,
  failure: string | null,
): NodeHealth {
  const unhealthy = (why: string, dueMs: number | null): NodeHealth => ({ state: 'unhealthy', why, dueMs });
  if (node === null) {
    if (machine === 'broken') return unhealthy('failed to start in its cloud', 0);
    if (machine === 'unknown' || machine === 'gone') return { state: 'unknown' };
    if (ageMs === null || ageMs < START_MS || (machine === 'there' && failure === null)) return { state: 'coming' };
    // It may have been a node until an operator replaced it.
    if (machine === 'off' && failure === null) return unhealthy('is powered off, and is not in the swarm', 0);
    const cause = failure === null ? '' : ` (${failure})`;
    return unhealthy(`did not join the swarm within ${START_MS / 60_000} minutes${cause}`, 0);
  }
  const { silentMs, engineDownMs } = node;
  if (outage !== undefined && isEngineDown(node)) return { state: 'unknown' };
  // The node responded just now, so either its machine was destroyed since or the cloud's list is stale.
  if (isAgentReady(node) && machine === 'gone') return { state: 'unknown' };
  if (isAgentReady(node))
    return isEngineDown(node)
      ? unhealthy('is down in Docker', Math.max(0, afterMs - engineDownMs))
      : { state: 'healthy' };
  if (isAgentUnknown(node) || machine === 'unknown') return { state: 'unknown' };
  if (machine === 'gone') return unhealthy('has lost its machine', 0);
  if (machine === 'there' && showsLife(node))
    return unhealthy('has an unreachable agent, although Docker is running', null);
  const dueMs = silentMs === null ? null : Math.max(0, afterMs - silentMs);
  return unhealthy(machine === 'there' || machine === 'coming' ? 'is unreachable' : 'is powered off', dueMs);
}
