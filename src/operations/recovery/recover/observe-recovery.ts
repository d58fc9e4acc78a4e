/** Reads the facts of `belt recover` from the clouds, the machines and the managers. It changes nothing. */
import { compareNames } from '../../../range/compare-names.ts';
import { NO_STATE } from '../../../planning/engines/diagnose.ts';
import type { Cause, EngineFinding } from '../../../planning/engines/findings.ts';
import { findStatelessManagers } from '../../../swarm/recovery/stateless-managers.ts';
import { pollUntil } from '../../../concurrency/poll.ts';
import { CONNECT_FAILURE, failureIn, isBeltError } from '../../../errors.ts';
import type { Machine } from '../../../machines/machine.ts';
import { isDown, type MachineFleet } from '../../../planning/machines/fleet.ts';
import { stoppedTest } from '../../../planning/machines/stops.ts';
import { isAgentDown, isAgentReady, type NodeLiveness, showsLife } from '../../../planning/nodes/liveness.ts';
import {
  conditionOf,
  NO_PROTECTION,
  nodesIn,
  reachesAnyMachine,
  type RecoveryFacts,
  type RecoveryNode,
} from '../../../planning/recovery/recover/facts.ts';
import { hasLeader } from '../../../planning/recovery/rebuild-plan.ts';
import { type Answer, isElecting, type Survey } from '../../../planning/swarm/survey.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { livenessIn, readFleet } from '../../../swarm/nodes/read-fleet.ts';
import { readStops } from '../../../workspace/planned-stops.ts';
import { ANSWER_MS, refreshAndProbe } from '../../../workspace/silence-watch.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { findBlockedAddress } from '../operator-access.ts';
import type { DestinationChoice } from '../../backup-store/destination.ts';
import { findEngineFaults } from '../../doctor/fix-engines.ts';
import { datacenterOfNode } from '../relocate-machines.ts';
import { readAffectedCopies } from './affected-copies.ts';
import { type Members, readMembers } from './members.ts';
import { readReturned, readUnfinished } from './unfinished-work.ts';
import { judgingTime } from '../../../workspace/judging-time.ts';
import { readProtection } from './protection.ts';
import { readFailedRestarts } from './hung-machines.ts';

/** The managers elect a leader, and notice that a node has failed or returned, within this time. */
const SETTLE = { forMs: 30_000, everyMs: 2_000 } as const;

export type ObservedRecovery = RecoveryFacts & Members;

function quorumIn(survey: Survey): RecoveryFacts['quorum'] {
  if (hasLeader(survey)) return 'healthy';
  if (isElecting(survey)) return 'electing';
  return survey.reachable.length > 0 ? 'lost' : 'none';
}

type Signs = ReadonlyMap<string, NodeLiveness>;

/** Docker may have no leader, so the agents' leader is asked alone if it does not answer. */
async function readSigns(swarm: Swarm): Promise<Signs> {
  const fleet = await readFleet(swarm).catch(failureIn);
  if (!isBeltError(fleet)) return new Map(livenessIn(fleet).map((node) => [node.name, node]));

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return new Map(nodes.map(({ name, status }) => [name, { status }]));
}

/** The nodes that the leader reports as down. None without a leader. */
async function readDownNodes(swarm: Swarm): Promise<string[]> {
  if (!hasLeader(await swarm.survey())) return [];
  return (await swarm.cluster('cluster.nodes', {})).nodes.flatMap((node) => (isAgentDown(node) ? node.name : []));
}

/** An overloaded agent gets 30 s for its answer. One that has also lost its session with the managers hangs. */
async function probeNodes(swarm: Swarm, names: readonly string[]): Promise<{ answers: Answer[]; survey: Survey }> {
  let down: readonly string[] = [];
  const noteDown = async (): Promise<void> => {
    down = await readDownNodes(swarm).catch(() => []);
  };
  // Without quorum, the survey waits for the same machines, so the second attempts must not wait for it.
  const ask = (): Promise<Answer[]> => swarm.healths(names, ANSWER_MS, { isDown: (name) => down.includes(name) });

  const [answers, survey] = await Promise.all([ask(), swarm.census(), noteDown()]);
  return { answers, survey };
}

interface Sighting extends Members, Pick<RecoveryFacts, 'quorum' | 'nodes'> {
  /** False while the leader's view differs from the operator's, which time may resolve. */
  readonly isSettled: boolean;
  readonly answers: readonly Answer[];
}

async function sightNodes(
  ws: Workspace,
  swarm: Swarm,
  fleet: MachineFleet | null,
  backups: DestinationChoice,
): Promise<Sighting> {
  const { machines } = ws.cluster().state;
  swarm.forgetSurvey();
  const { answers, survey } = await probeNodes(swarm, Object.keys(machines));
  const quorum = quorumIn(survey);
  const { members, isMesh } = await readMembers(ws, swarm, { survey, backups });
  const signs = quorum === 'healthy' ? await readSigns(swarm) : null;
  const stops = await readStops(ws, quorum === 'healthy' ? swarm : null);

  const listed = new Map<string, Machine>((fleet?.machines ?? Object.values(machines)).map((one) => [one.name, one]));
  for (const { name } of fleet?.missing ?? []) listed.delete(name);
  // The list has no machine of a region that is down, so the fleet takes a successor elsewhere for the node itself.
  const successors = new Map<string, string>();
  for (const { name, datacenter } of fleet?.strangers ?? []) {
    const recorded = machines[name];
    if (recorded === undefined || !isDown(fleet?.down ?? [], recorded)) continue;
    listed.set(name, { ...recorded, status: 'unknown' });
    successors.set(name, datacenter);
  }

  const answerOf = new Map(answers.map((answer) => [answer.machine, answer]));
  const isStopped = stoppedTest(stops);
  const ownTime = new Date(ws.ports.now()).toISOString();
  const mayHaveExpired = answers.some(({ health }) => health !== null && health.certificateExpires < ownTime);
  const now = mayHaveExpired ? new Date(await judgingTime(ws, swarm)).toISOString() : ownTime;

  const sorted = members.toSorted((a, b) => compareNames(a.name, b.name));
  const nodes = sorted.map((member): RecoveryNode => {
    const { name, role } = member;
    const machine = listed.get(name);
    const answer = answerOf.get(name);
    const sign = signs?.get(name);
    const isVoting = role === 'worker' || answer?.health == null || survey.reachable.includes(name);
    const isConnected = signs && isAgentReady(sign) && isVoting;
    const place = machine ?? { driver: member.driver ?? '', region: member.region ?? '' };
    return {
      name,
      role,
      datacenter: machine?.datacenter ?? datacenterOfNode(member),
      condition: conditionOf({ machine, answer, isConnected, runsEngine: showsLife(sign), now }),
      isInOutage: isDown(fleet?.down ?? [], place),
      isStopped: machine !== undefined && isStopped(machine),
      successorPlace: successors.get(name),
      failure: answer?.wrong ?? answer?.failure,
    };
  });

  const isDisputed = ({ name, condition }: RecoveryNode): boolean => {
    if (condition === 'cut-off') return true;
    const isUnreachable =
      answerOf.get(name)?.health == null && answerOf.get(name)?.failure?.reason !== CONNECT_FAILURE.refused;
    return isUnreachable && showsLife(signs?.get(name));
  };
  return { members, isMesh, quorum, nodes, answers, isSettled: quorum !== 'electing' && !nodes.some(isDisputed) };
}

const LEADERLESS: readonly Cause[] = ['no-leader', 'no-quorum'];

/** Without quorum, it only matters whether a survivor has a Swarm state to rebuild from. */
async function readEngineFaults(
  ws: Workspace,
  swarm: Swarm,
  { quorum, answers }: Pick<Sighting, 'quorum' | 'answers'>,
): Promise<EngineFinding[]> {
  const faults = quorum === 'healthy' ? await findEngineFaults(ws, []) : [];
  const hasDockerLeader = quorum === 'healthy' && !faults.some(({ cause }) => LEADERLESS.includes(cause));
  if (hasDockerLeader) return faults;

  // The diagnosis counts on an unreachable manager's state, which a recovery cannot use.
  if ((await findStatelessManagers({ swarm, signal: ws.signal }, answers)) === null) return faults;
  // A restart erases nothing, and may still load a state that Docker has failed to load once.
  return [...faults.filter(({ repair }) => repair === 'restart'), NO_STATE];
}

interface ObserveOptions {
  readonly backups?: DestinationChoice;
  /** Whether belt may ask a service on the internet for the operator's address. */
  readonly checksAddress?: boolean;
}

/** Throws if the cluster has no swarm, or if a manager fails while it is read. */
export function observeRecovery(
  origin: Workspace,
  { backups = {}, checksAddress = true }: ObserveOptions = {},
): Promise<ObservedRecovery> {
  const observe = async (): Promise<ObservedRecovery> => {
    const { fleet, cloudFailure } = await refreshAndProbe(origin);
    const ws = origin.with({});

    return withSwarm(ws, ws.cluster(), async (swarm) => {
      const sight = (): Promise<Sighting> => sightNodes(ws, swarm, fleet, backups);
      const {
        isSettled: _isSettled,
        answers,
        ...seen
      } = await pollUntil(sight, (one) => one.isSettled, SETTLE, ws.signal);
      const unfinished = await readUnfinished(ws, seen.quorum === 'healthy' ? swarm : null);
      const engines = await readEngineFaults(ws, swarm, { quorum: seen.quorum, answers });
      const mayBeBlocked = checksAddress && !reachesAnyMachine(seen);
      const protection = await readProtection(ws, swarm, seen).catch(failureIn);
      const mayHang = seen.quorum === 'healthy' && nodesIn(seen, 'unreachable').length > 0;
      const drivers = new Set(Object.values(ws.cluster().state.machines).map(({ driver }) => driver));

      return {
        ...seen,
        ...unfinished,
        cluster: ws.clusterName,
        outages: fleet?.down ?? [],
        hasCloudLists: fleet !== null,
        cloudFailure,
        failedRestarts: mayHang ? await readFailedRestarts(swarm, ws.ports.now()) : [],
        engines,
        // An unreadable record must not prevent a repair. The last check reports it.
        protection: isBeltError(protection) ? NO_PROTECTION : protection,
        returned: await readReturned(ws, fleet?.down ?? []),
        copies: await readAffectedCopies(ws, swarm, { ...seen, engines }),
        blockedAddress: mayBeBlocked ? await findBlockedAddress(ws, [...drivers]) : null,
      };
    });
  };
  return origin.during('look', 'checking the cluster', null, observe);
}
