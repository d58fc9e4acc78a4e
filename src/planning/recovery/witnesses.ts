/**
 * Decides whether the swarm that a restore or a rebuild replaces may still be running.
 *
 * This module judges the answers for restores and rebuilds. Its verdict is part of the plan. A step that powers off a
 * machine, or takes a disk or a DNS name, must require a verdict that is verified or overridden.
 *
 * A session outlives a dead leader, so belt polls the nodes that report one until their sessions would have expired.
 * This works with agents of every release. The check is repeated after a long prompt, after a rebuild's fence, and
 * after a restore has created machines.
 *
 * Workers also protect themselves. Before a worker turns to managers that it does not know, or leaves for a restore or
 * `--reset`, it calls its leader, and refuses if the leader answers.
 *
 * Pure.
 */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { BeltError, cmd, MANAGER_OF_OTHER_CA, STILL_RUNNING } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { spanOf } from '../../range/counted.ts';
import { type MachineFleet, nameOfDown } from '../machines/fleet.ts';
import type { Answer, Health } from '../swarm/survey.ts';

/** A backup that is younger than this suggests a running swarm, ms. */
const RECENT_MS = 3_600_000;

export interface Witnesses {
  /** The response of every machine. */
  readonly answers: readonly Answer[];
  /** Null if the clouds did not answer. */
  readonly fleet: Pick<MachineFleet, 'machines' | 'missing' | 'down'> | null;
  /** The age of the newest backup, ms. Null if none is known. */
  readonly backupAgeMs: number | null;
}

export interface RecoveryScope {
  /** The node IDs of the managers that take part in the recovery. One of them may lead. */
  readonly managerIds: ReadonlySet<string>;
  /** The machines that become managers. They may have no agent yet. */
  readonly spares: readonly string[];
  readonly allowSplitBrain: boolean;
}

/** A recovery that is neither verified nor overridden must not power off a machine, or take a disk or a DNS name. */
export interface RecoveryVerdict {
  /** Every machine is off, is gone, or reports no other leader. */
  readonly isVerified: boolean;
  /** The operator has passed `--allow-split-brain`. */
  readonly isOverridden: boolean;
  readonly warnings: readonly string[];
}

/** The node ID of the leader that a node is in contact with. A learner holds no elections, so it never forgets one. */
function leaderSeenBy({ session, raft, nodeId }: Health): string | null {
  if (raft?.state === 'leader') return nodeId;
  if (raft?.state === 'follower') return raft.leader;
  return session?.manager ?? null;
}

/** The machines that report a leader other than `managerIds`. */
export function reportingOtherLeader(answers: readonly Answer[], managerIds: ReadonlySet<string>): string[] {
  return answers.flatMap(({ machine, health }) => {
    const leader = health && leaderSeenBy(health);
    return leader === null || managerIds.has(leader) ? [] : machine;
  });
}

/** Throws `refused` if a witness shows a running swarm outside the recovery, unless that is overridden. */
export function judgeWitnesses(witnesses: Witnesses, scope: RecoveryScope): RecoveryVerdict {
  const refusal = refusalOf(witnesses.answers, scope);
  if (refusal !== null && !scope.allowSplitBrain) throw refusal;

  const doubts = doubtsOf(witnesses, scope);
  const warnings: string[] = [];
  if (refusal !== null) warnings.push(`${refusal.message}. Continuing because of --allow-split-brain.`);
  if (doubts.length > 0) warnings.push(`Cannot verify that the former managers have stopped: ${doubts.join('; ')}.`);

  // Machines that a cloud does not list may run in another account.
  const { fleet, backupAgeMs } = witnesses;
  const mayBeRunning = warnings.length > 0 || fleet?.missing.length !== 0;
  if (mayBeRunning && backupAgeMs !== null && backupAgeMs < RECENT_MS)
    warnings.push(`The swarm was still running ${spanOf(Math.max(0, backupAgeMs))} ago, when it was last backed up.`);

  return { isVerified: refusal === null && doubts.length === 0, isOverridden: scope.allowSplitBrain, warnings };
}

function refusalOf(answers: readonly Answer[], { managerIds }: RecoveryScope): BeltError | null {
  const led = reportingOtherLeader(answers, managerIds);
  const foreign = answers.flatMap(({ machine, wrong }) => (wrong?.reason === MANAGER_OF_OTHER_CA ? machine : []));
  const objections = [];
  if (led.length > 0)
    objections.push({
      reason: `${compressNames(led)} reported a running leader that is not part of this recovery`,
      commands: [cmd`belt swarm status`],
      advice: 'Restore your connection to the managers, or stop them.',
    });
  if (foreign.length > 0)
    objections.push({
      reason: `${compressNames(foreign)} answered as a manager with another CA`,
      commands: [
        cmd`belt cluster import --help`,
        cmd`belt stop ${compressNames(foreign)} --allow-quorum-loss --dry-run`,
      ],
      advice: 'If a colleague has rotated the CA, import a new export. If these are former managers, stop them.',
    });
  if (objections.length === 0) return null;

  const reasons = objections.map(({ reason }) => reason).join('; ');
  return new BeltError('refused', `The swarm may still be running: ${reasons}`, {
    reason: STILL_RUNNING,
    hint: {
      commands: objections.flatMap(({ commands }) => commands),
      text: `${objections.map(({ advice }) => advice).join(' ')} Pass --allow-split-brain to continue anyway.`,
    },
  });
}

/** The drivers whose credentials are shown to be the swarm's. Spares may have been created with the wrong ones. */
function driversListingCluster(fleet: Witnesses['fleet'], spares: readonly string[]): Set<string> {
  const listed = fleet?.machines.filter(({ name, status }) => status !== 'unknown' && !spares.includes(name));
  return new Set(listed?.map(({ driver }) => driver));
}

/** The generic driver lists only the hosts that this computer has claimed, and any unreachable one as off. */
const unlistedIn = (fleet: Witnesses['fleet']): MachineFleet['missing'] =>
  fleet?.missing.filter(({ driver }) => !usesOwnServers(driver)) ?? [];

/** The names of the machines that do not run, according to a cloud that lists the cluster. */
export function goneOrOff(fleet: Witnesses['fleet'], spares: readonly string[]): string[] {
  const confirmed = driversListingCluster(fleet, spares);
  const gone = unlistedIn(fleet).filter(({ driver }) => confirmed.has(driver));
  const off = fleet?.machines.filter(({ status, driver }) => status === 'off' && !usesOwnServers(driver)) ?? [];
  return [...gone, ...off].map(({ name }) => name);
}

/** What no witness could confirm. Any machine may have been promoted since the managers were last seen. */
function doubtsOf({ answers, fleet }: Witnesses, { spares }: RecoveryScope): string[] {
  const clouds = fleet === null ? ['the cloud'] : fleet.down.map(nameOfDown);
  const unlisted = unlistedIn(fleet);
  const settled = new Set([...spares, ...goneOrOff(fleet, spares)]);
  const unreachable = answers.flatMap(({ machine, health }) =>
    health !== null || settled.has(machine) ? [] : machine,
  );

  const sentences = clouds.map((cloud) => `${cloud} did not list its machines`);
  const doubted = new Set(unreachable);
  for (const driver of new Set(unlisted.filter(({ name }) => doubted.has(name)).map((one) => one.driver)))
    sentences.push(`${driver} lists none of the swarm's machines, which also happens with another account`);
  if (unreachable.length > 0) sentences.push(`${compressNames(unreachable)} did not respond and may be running`);
  return sentences;
}
