/** The two places at which a rebuild runs the repair loop: before it forces a new cluster, and after that. */
import { monotonicMs } from '../../concurrency/clock.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import type { Report } from '../../machines/progress.ts';
import { commandsFor, describeFindings } from '../../planning/engines/describe.ts';
import type { EngineFinding, ObservedEngines } from '../../planning/engines/findings.ts';
import { isMember } from '../../planning/engines/members.ts';
import type { RebuildPlan } from '../../planning/recovery/rebuild-plan.ts';
import type { SwarmAccess } from '../client/access.ts';
import { type EngineState, runRepairs } from '../engines/repair-loop.ts';
import { recoverExpiredSwarm } from './swarm-folder.ts';

const REPAIR_MS = 150_000;

/**
 * Starts the survivors' engines. If none of them resumes the swarm, because all were off until their certificates
 * expired, the chosen one is forced to.
 */
export async function prepareSurvivors(access: SwarmAccess, plan: RebuildPlan, report: Report): Promise<void> {
  const { swarm, connections, signal } = access;
  const names = plan.survivors.map(({ machine }) => machine);
  const result = await runRepairs(access, {
    nodes: names,
    reachable: names,
    suspects: 'all',
    isUnlisted: true,
    concerns: ({ repair }) => repair === 'start',
    deadline: monotonicMs() + REPAIR_MS,
    report,
  }).catch(failureIn);
  // The agents must recover even if their engines cannot be read.
  signal.throwIfAborted();
  if (isBeltError(result)) return;

  // An interrupted run leaves the engine outside the swarm, with its log set aside.
  const survivors = result.observed.nodes.filter(({ name }) => names.includes(name));
  const isUnloaded = survivors.map(
    ({ facts }) =>
      facts?.info?.state === 'error' || (facts?.info?.state === 'inactive' && facts.stored?.hasLog === true),
  );
  const machine = swarm.machine(plan.survivor.machine);
  if (machine === undefined || isUnloaded.length === 0 || isUnloaded.includes(false)) return;

  await using connection = await connections.connect(machine, signal);
  await recoverExpiredSwarm(connection, machine, signal);
}

/** A manager that had not received the whole log has forced the new cluster. */
const isIncomplete = ({ listed }: ObservedEngines): boolean => listed !== null && !listed.some(isMember);

const incompleteState = (machine: string): BeltError =>
  new BeltError(
    'engine',
    `Docker's Swarm state on ${machine} is incomplete: it ends before ${machine} became a manager`,
    {
      machine,
      hint: {
        commands: [cmd`belt backup ls`],
        text: 'Start a manager that has the whole state, and rerun the command. If none is left, restore a backup.',
      },
    },
  );

/** The rebuild has dropped such a manager, and its confirmation covers the manager's tasks. */
const isDropped = ({ cause, repair, dockerId }: EngineFinding, { listed }: ObservedEngines): boolean =>
  cause === 'disconnected' &&
  repair === 'restart' &&
  !listed?.some((entry) => entry.id === dockerId && isMember(entry));

interface RebuiltManagers {
  readonly managers: readonly string[];
  /** The manager whose Swarm state was kept. */
  readonly source: string;
  readonly report: Report;
}

/** Repairs the surviving managers' engines, before new managers copy the state. Throws `engine` if it is incomplete. */
export async function repairRebuiltEngines(
  access: SwarmAccess,
  { managers, source, report }: RebuiltManagers,
): Promise<{ readonly hasQuorum: boolean; readonly warnings: readonly string[] }> {
  const { findings, quorum, observed, failures } = await runRepairs(access, {
    nodes: managers,
    suspects: managers,
    isForced: true,
    consent: (unsafe, seen) => Promise.resolve(unsafe.filter((finding) => isDropped(finding, seen))),
    isDone: (state: EngineState) => isIncomplete(state.observed),
    deadline: monotonicMs() + REPAIR_MS,
    report,
  });
  if (isIncomplete(observed)) throw incompleteState(source);

  // No manager could join at the former address.
  const [failure] = failures;
  if (failure !== undefined && findings.some(({ cause }) => cause === 'old-raft-address')) throw failure;

  const [command = []] = commandsFor(findings);
  const remaining = findings.length === 0 ? [] : [`${describeFindings(findings)}. Run: ${formatCommand(command)}`];
  const hasEngines = observed.nodes.some(({ role, dockerId }) => role === 'manager' && dockerId !== null);
  return {
    hasQuorum: quorum === 'healthy' || !hasEngines,
    warnings: [...failures.map(({ message }) => message), ...remaining],
  };
}
