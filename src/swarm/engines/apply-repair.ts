/** Carries out the repair of one finding. The next diagnosis shows whether it has helped. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import type { EngineFinding, ObservedEngines, ObservedNode, RunnableRepair } from '../../planning/engines/findings.ts';
import { eraseState, type IrreversibleAct } from '../../planning/steps/grants.ts';
import type { SwarmAccess } from '../client/access.ts';
import { compactDockerLog } from '../network/compact-log.ts';
import { controlEngine, leaveSwarm, reinitSwarm, storeAddress } from './engine-scripts.ts';
import { readFacts } from './read-engines.ts';
import { removeEntry } from './remove-entry.ts';

/** How long an agent may take to demote an engine, or to reconnect one, ms. */
const AGENT_MS = 60_000;
/** How long an agent may take to report, and to have its engine leave, ms. */
const OWN_LEAVE_MS = 20_000;

interface Target {
  readonly access: SwarmAccess;
  readonly finding: EngineFinding;
  readonly observed: ObservedEngines;
}

function nodeOf({ finding, observed }: Target): ObservedNode {
  return observed.nodes.find(({ name }) => name === finding.node) as ObservedNode;
}

/** The grants that the repairs require. Throws `unknown_machine` for a node whose machine is not recorded. */
export function actsOfRepairs({ swarm }: SwarmAccess, findings: readonly EngineFinding[]): IrreversibleAct[] {
  return findings.flatMap(({ node, repair }) => {
    if (repair !== 'rejoin' || node === null) return [];
    const machine = swarm.machine(node);
    if (machine === undefined) throw new BeltError('unknown_machine', `Machine ${node} not found`, { machine: node });
    return eraseState(machine);
  });
}

/** Waits for the agent's own leave. A second one at the same time could end the membership that the agent has just begun. */
async function leavesByItself(access: SwarmAccess, name: string): Promise<boolean> {
  const hasLeft = async (): Promise<boolean> => {
    const state = (await readFacts(access, name))?.info?.state;
    return state !== undefined && state !== 'error';
  };
  return pollUntil(hasLeft, Boolean, { forMs: OWN_LEAVE_MS }, access.signal);
}

/** The former identity leaves Docker's Raft group first. The agent then joins the engine, and the leader promotes it. */
async function rejoin(target: Target): Promise<void> {
  const { access, finding } = target;
  const { name, dockerId, facts } = nodeOf(target);
  access.grants.require(actsOfRepairs(access, [finding]));

  // Docker does not demote a leftover member.
  const isLeftover = finding.cause === 'leftover-member';
  if (!isLeftover) await access.swarm.cluster('nodes.move', { node: name }, { timeoutMs: AGENT_MS });

  // An agent only has an engine leave by itself if that engine reports the recorded ID, or has failed to load one.
  const info = facts?.info ?? null;
  if (info?.state === 'error' && info.nodeId === null && (await leavesByItself(access, name))) return;
  if (isLeftover || info?.nodeId !== dockerId) await leaveSwarm(access, name, info);
}

/** The workers' engines only know the manager's former address, so their agents lead them to the new one. */
async function reinit(target: Target): Promise<void> {
  const { access, observed } = target;
  const { swarm, signal } = access;
  const { name: manager } = nodeOf(target);
  const engine = await reinitSwarm(access, manager);
  await compactDockerLog(swarm, signal);

  const managersFor = swarm.addressesFor([swarm.endpoint(manager).address]);
  const workers = observed.nodes.filter(({ role, isReachable }) => role === 'worker' && isReachable);
  await eachOf(workers, ({ name }) =>
    swarm.node(name, 'node.rejoin', { managers: managersFor(name), engine }, { timeoutMs: AGENT_MS }),
  );
}

const REPAIRS: Readonly<Record<Exclude<RunnableRepair, 'wait'>, (target: Target) => Promise<void>>> = {
  start: (target) => controlEngine(target.access, nodeOf(target).name, { verb: 'start' }),
  restart: (target) =>
    controlEngine(target.access, nodeOf(target).name, {
      verb: 'restart',
      dropsCache: target.finding.cause === 'error',
    }),
  'store-address': async (target) => {
    const { access } = target;
    const { name, facts } = nodeOf(target);
    await storeAddress(access, name, facts?.info?.address ?? '');
    await compactDockerLog(access.swarm, access.signal);
  },
  remove: ({ access, finding }) => removeEntry(access, finding.dockerId ?? ''),
  rejoin,
  reinit,
};

export function applyRepair(repair: Exclude<RunnableRepair, 'wait'>, target: Target): Promise<void> {
  return REPAIRS[repair](target);
}
