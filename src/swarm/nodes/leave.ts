/** Nodes leave: taken out of the cluster first, then told to forget it. Dead ones are taken out only with force. */
import type { X509Certificate } from 'node:crypto';

import { authoritySigner } from '../../bootstrap/signer.ts';
import { readPem } from '../../certs/authority.ts';
import { keyDigest } from '../../certs/identity.ts';
import { failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { whileFailing } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Report } from '../../machines/progress.ts';
import { leaveSteps } from '../../planning/swarm/leave-steps.ts';
import type { AgentCache } from '../client/agent-cache.ts';
import type { SwarmAccess } from '../client/access.ts';
import { isAllOf, isLost, type Survey } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../client/swarm.ts';
import { handOverImages } from '../images/catalog.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import { clusterTime } from '../client/clocks.ts';

export interface Left {
  /** False: it was no node. */
  readonly changed: boolean;
  readonly note: string;
}

/** Nodes that leave together: workers, since Raft loses one member at a time. */
const AT_ONCE = 20;

export interface LeaveOptions {
  /** Also nodes that do not answer. */
  readonly force: boolean;
}

/** A machine with its new certificate, as it is remembered. */
type Certified = Parameters<AgentCache['learnAgents']>[0][number];

/** What all that leave together share. */
interface Leaving extends LeaveOptions {
  /** Whether the swarm ends with them. */
  readonly ends: boolean;
  readonly certified: Certified[];
}

/** What carries out the steps that take nodes out of a swarm. */
export interface LeaveWork {
  readonly leave: (names: readonly string[], report: Report) => Promise<void>;
  /** Outcomes in the order of `names`, when all steps are done. */
  readonly end: () => Outcome<Left>[];
}

/** Where all managers are among `names`, or have left, the swarm ends: none is asked, each node only forgets. */
export function leaveWork(
  access: SwarmAccess,
  names: readonly string[],
  survey: Survey,
  { force }: LeaveOptions,
): LeaveWork {
  const { swarm, signal } = access;
  const ends = isLost(survey, swarm.isThere) || (survey.voters.length > 0 && isAllOf(survey, names));
  const outcomes = new Map<string, Outcome<Left>>();
  const certified: Certified[] = [];
  return {
    leave: async (on, report) => {
      access.grants.require(on.flatMap((name) => swarm.machine(name) ?? []).map(eraseState));

      // Only a pinned key is certified again, and once a node is removed its certificate proves nothing.
      if (!ends) await pinNodes(swarm, on).catch(failureIn);
      if (!ends && survey.reachable.some((name) => on.includes(name))) await handOverImages(swarm, on, signal, force);
      const left = await runAll(on, (name) => leaveOne(access, name, { force, ends, certified }), {
        limit: AT_ONCE,
        signal,
        nameOf: (name) => name,
        onDone: (_outcome, done, failed) => report({ done, failed }),
      });
      for (const outcome of left) outcomes.set(outcome.name, outcome);
      swarm.cache.learnAgents(certified.splice(0));
      if (survey.agreed && !ends) swarm.cache.dropManagers(left.flatMap(({ name, ok }) => (ok ? [name] : [])));
      swarm.forgetSurvey();
    },
    end: () => {
      if (ends && [...outcomes.values()].every(({ ok }) => ok)) swarm.cache.learnManagers([], null);
      return names.map((name) => outcomes.get(name) as Outcome<Left>);
    },
  };
}

/**
 * Pins the keys of those nodes that answer with a certificate in force, as the node that the cluster lists: another
 * folder may have bootstrapped them, or given them other keys since.
 */
async function pinNodes(swarm: Swarm, names: readonly string[]): Promise<void> {
  const wanted = new Set(names);
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const living = nodes.filter((row) => wanted.has(row.name) && mayAnswer(row));
  const ids = new Map(living.map(({ name, id }) => [name, id]));
  const pins = (await swarm.healths([...ids.keys()], BACK.forMs)).flatMap(({ machine, health }) => {
    const shown = health?.nodeId === ids.get(machine) ? swarm.shownBy(machine) : undefined;
    return shown === undefined ? [] : [{ machine, key: keyDigest(shown), expires: null }];
  });
  swarm.cache.learnAgents(pins);
}

/** Takes nodes out of a swarm that goes on. Outcomes in the order of `names`. */
export async function executeLeave(
  access: SwarmAccess,
  names: readonly string[],
  report: Report,
): Promise<Outcome<Left>[]> {
  const survey = await access.swarm.census();
  const { leave, end } = leaveWork(access, names, survey, { force: false });
  for (const { on } of leaveSteps(names, survey)) await leave(on, report);
  return end();
}

/**
 * How long an agent that does not answer is waited for, and how often it is asked again, ms: one that died is back in a
 * second or two.
 */
const BACK = { forMs: 5_000, everyMs: 500 } as const;

/**
 * Has the agent forget the swarm. The machine's certificate was revoked with its node: it is given another, which no
 * manager is told of, so that the machine is believed and joins again only when an operator has it join.
 */
async function forgetSwarm(access: SwarmAccess, name: string, { force, certified }: Leaving): Promise<boolean> {
  const { swarm, signal, authority, now } = access;
  const machine = swarm.machine(name);
  // The node has already left, so a wrong clock on this computer must not stop this step.
  const signedAt = await clusterTime(swarm, now);
  const certify = (shown: X509Certificate): string | undefined => {
    if (machine === undefined) return undefined;
    const pem = authoritySigner(authority, () => signedAt).signAgain(
      shown.toString(),
      { role: 'machine', name },
      machine,
    );
    certified.push({ machine: name, key: keyDigest(shown), expires: readPem(pem).validToDate.toISOString() });
    return pem;
  };
  const looks = force ? { ...BACK, forMs: 0 } : BACK;
  const forget = () => swarm.forget(name, { timeoutMs: 15_000 }, certify);
  return (await whileFailing('unreachable', forget, looks, signal)).changed;
}

async function leaveOne(access: SwarmAccess, name: string, leaving: Leaving): Promise<Left> {
  const { swarm } = access;
  const { force, ends } = leaving;
  let removed = false;
  if (!ends) {
    swarm.forgetSurvey();
    removed = (await swarm.cluster('nodes.remove', { node: name, leaving: true, force })).changed;
  }
  const left: Left = { changed: true, note: 'left the swarm' };
  const none: Left = { changed: false, note: 'not in the swarm' };
  try {
    const changed = await forgetSwarm(access, name, leaving);
    return removed || changed ? left : none;
  } catch (error) {
    // It has forgotten the swarm by itself, and shows the certificate that bootstrap gave it: of the CA of that time.
    // The next bootstrap gives another.
    if (isBeltError(error, 'certificate') && !ends) return removed ? left : none;
    // It is out of the cluster; what is left on a machine that does not answer is worth nothing any more.
    if (!isBeltError(error, 'unreachable') && !isBeltError(error, 'unknown_machine')) throw error;
    // The cluster has said that it is no node; whether its machine runs does not matter here.
    if (!removed && !ends) return none;
    if (!removed && !force) throw error;
    if (ends) return { changed: false, note: `unreachable; when it is back, run belt swarm leave --force ${name}` };
    return { changed: removed, note: 'removed from the swarm; the machine is unreachable' };
  }
}

/**
 * Takes the nodes of destroyed machines out of the cluster, workers first; a manager only while the others keep their
 * quorum without it.
 */
export async function forgetMachines(swarm: Swarm, names: readonly string[], signal: AbortSignal): Promise<void> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const gone = nodes
    .filter(({ name }) => names.includes(name))
    .toSorted((a, b) => Number(a.role === 'manager') - Number(b.role === 'manager'));
  const outcomes = await runAll(
    gone,
    ({ name }) => swarm.cluster('nodes.remove', { node: name, force: true }, { timeoutMs: 60_000 }),
    {
      limit: gone.some(({ role }) => role === 'manager') ? 1 : 20,
      signal,
      nameOf: ({ name }) => name,
    },
  );
  swarm.forgetSurvey();
  const failed = outcomes.find((outcome) => !outcome.ok);
  if (failed?.ok === false) throw failed.error;
}
