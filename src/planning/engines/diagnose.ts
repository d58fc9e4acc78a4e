/**
 * The one diagnosis of Docker's engines. Status, doctor, the repair loop and the agents' leader all call it. Pure.
 *
 * `swarm/engines/read-engines.ts` gathers the facts, and `swarm/engines/repair-loop.ts` applies the repairs. The
 * diagnosis has no clock. Its caller passes the repairs that were tried, and gets the next one for each finding.
 * To add a state, add a `Cause`, its rule in `diagnose-node.ts` and its sentence in `describe.ts`.
 */
import { diagnoseNode, type SwarmContext } from './diagnose-node.ts';
import {
  type Attempts,
  attemptKey,
  type Cause,
  type DockerQuorum,
  type EngineDiagnosis,
  type EngineFinding,
  isRunnable,
  nextRepair,
  type ObservedEngines,
  type Repair,
} from './findings.ts';
import { isMember } from './members.ts';
import { judgeQuorum, lacksUsableState, ownList } from './quorum.ts';
import type { EngineFacts } from '../../schemas/engine-facts.ts';

const NO_ATTEMPTS: Attempts = new Set();
const ELECTION = { node: null, dockerId: null, cause: 'no-leader' } as const;

function swarmContext(observed: ObservedEngines, quorum: DockerQuorum): SwarmContext {
  const { nodes } = observed;
  const listed = quorum === 'healthy' ? ownList(observed) : null;
  const recorded = nodes.find(({ dockerId, facts }) => dockerId !== null && facts?.stored?.nodeId === dockerId);
  return {
    entries: listed && new Map(listed.map((entry) => [entry.id, entry])),
    members: listed?.filter(isMember) ?? [],
    isListForeign: observed.listed !== null && ownList(observed) === null,
    swarmId: observed.swarmId ?? recorded?.facts?.stored?.swarmId ?? null,
    owners: new Map(nodes.map(({ dockerId, name }) => [dockerId, name])),
    isForced: observed.isForced === true,
    managers: nodes.filter(({ role }) => role === 'manager').length,
  };
}

/** The entries that are down, and whose ID neither a record nor an engine has. */
function deadEntries({ nodes }: ObservedEngines, { entries, owners }: SwarmContext, tried: Attempts): EngineFinding[] {
  const running = new Set(nodes.map(({ facts }) => facts?.info?.nodeId));
  return [...(entries?.values() ?? [])]
    .filter(({ id, state }) => state === 'down' && !owners.has(id) && !running.has(id))
    .map(({ id, hostname }) => {
      const subject = { node: null, dockerId: id, cause: 'dead-entry' } as const;
      return { ...subject, detail: hostname, repair: nextRepair(subject, ['remove', 'none'], tried), isSafe: true };
    });
}

const ofSwarm = (cause: Cause, repair: Repair): EngineFinding => ({
  ...ELECTION,
  cause,
  detail: null,
  repair,
  isSafe: repair === 'wait',
});

export const NO_STATE: EngineFinding = ofSwarm('no-state', 'restore');

/** A rebuild or a restore is only due once the managers have no repair of their own. */
function swarmFindings(
  { nodes }: ObservedEngines,
  quorum: DockerQuorum,
  { findings, hasWaited }: { readonly findings: readonly EngineFinding[]; readonly hasWaited: boolean },
): EngineFinding[] {
  const managers = nodes.filter(({ role, dockerId }) => role === 'manager' && dockerId !== null);
  if (quorum === 'healthy' || managers.length === 0) return [];
  if (quorum !== 'lost') return [ofSwarm('no-leader', hasWaited ? 'none' : 'wait')];

  const repairs = findings.filter(({ node }) => managers.some(({ name }) => name === node)).map(({ repair }) => repair);
  if (repairs.some((repair) => isRunnable(repair) || repair === 'unlock')) return [];
  return [managers.every(lacksUsableState) ? NO_STATE : ofSwarm('no-quorum', 'rebuild')];
}

export function diagnoseEngines(observed: ObservedEngines, tried: Attempts = NO_ATTEMPTS): EngineDiagnosis {
  const hasWaited = tried.has(attemptKey(ELECTION, 'wait'));
  const { quorum, tolerance } = judgeQuorum(observed, { hasWaited });
  const swarm = swarmContext(observed, quorum);
  const findings = observed.nodes.flatMap((node) => diagnoseNode(node, swarm, tried));

  return {
    quorum,
    tolerance,
    findings: [
      ...findings,
      ...deadEntries(observed, swarm, tried),
      ...swarmFindings(observed, quorum, { findings, hasWaited }),
    ],
  };
}

/**
 * Whether the agents have an engine leave and rejoin without being asked. It can never return under its ID, it runs no
 * task, and the swarm has a quorum without it. An ID only counts as removed if this swarm has issued it.
 */
export function mustRejoin(observed: ObservedEngines, name: string, facts: EngineFacts | null): boolean {
  const node = observed.nodes.find((one) => one.name === name);
  if (node === undefined) return false;

  const swarm = swarmContext(observed, judgeQuorum(observed).quorum);
  const [finding] = diagnoseNode({ ...node, isReachable: true, facts }, swarm, NO_ATTEMPTS);
  const isOwnId = facts?.info?.state === 'pending' && facts.stored?.swarmId === swarm.swarmId;
  return finding?.repair === 'wait' && (finding.cause === 'expired' || (finding.cause === 'removed' && isOwnId));
}
