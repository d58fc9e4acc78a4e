/** Managers whose agents run although no engine has a usable Swarm state. Only a restore can bring that state back. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { describeFindings } from '../../planning/engines/describe.ts';
import { diagnoseEngines } from '../../planning/engines/diagnose.ts';
import { lacksUsableState } from '../../planning/engines/quorum.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import type { Answer } from '../../planning/swarm/survey.ts';
import type { SwarmAccess } from '../client/access.ts';
import { leaveSwarm } from '../engines/engine-scripts.ts';
import { readEngines, readFacts } from '../engines/read-engines.ts';

export interface StatelessManagers {
  readonly names: readonly string[];
  /** What is wrong with their engines. */
  readonly why: string;
}

/** Null unless that is certain of every manager that answers. */
export async function findStatelessManagers(
  access: Pick<SwarmAccess, 'swarm' | 'signal'>,
  answers: readonly Answer[],
): Promise<StatelessManagers | null> {
  const names = answers.flatMap(({ machine, health }) => (health?.raft == null ? [] : machine));
  if (names.length === 0) return null;

  const observed = await readEngines(access, { nodes: names, reachable: names, suspects: names }).catch(failureIn);
  if (isBeltError(observed)) return null;

  const managers = observed.nodes.filter(({ name }) => names.includes(name));
  const { quorum, findings } = diagnoseEngines(observed);
  // A manager that belt has added meanwhile had no swarm to join.
  const joined = managers.filter(({ dockerId, facts }) => dockerId !== null || facts?.info?.state !== 'inactive');
  // The only manager that Docker had may have failed before the others joined.
  const hadSwarm = joined.length > 0 || observed.nodes.some(({ role, dockerId }) => role === 'manager' && dockerId);
  const isCertain = managers.length === names.length && hadSwarm && joined.every(lacksUsableState);
  if (quorum === 'healthy' || !isCertain) return null;
  return { names, why: describeFindings(findings.filter(({ node }) => node !== null)) };
}

/** The answers as they will be once these managers are erased. */
export function withoutManagers(answers: readonly Answer[], names: readonly string[]): Answer[] {
  return answers.map((answer) => {
    const { machine, health } = answer;
    if (health === null || !names.includes(machine)) return answer;
    return { ...answer, health: { ...health, role: 'machine', nodeId: null, raft: null } };
  });
}

/** Turns the managers into plain machines. Each keeps a copy of Docker's state. Safe to rerun. */
export async function eraseManagers(access: SwarmAccess, names: readonly string[]): Promise<void> {
  const { swarm, grants } = access;
  grants.require(names.flatMap((name) => swarm.machine(name) ?? []).map(eraseState));

  // An engine that cannot keep its copy stops the restore while the agents still have their state.
  await eachOf(names, async (name) => leaveSwarm(access, name, (await readFacts(access, name))?.info ?? null));
  await eachOf(names, (name) => swarm.forget(name));
  swarm.cache.learnManagers([], null);
  swarm.forgetSurvey();
}
