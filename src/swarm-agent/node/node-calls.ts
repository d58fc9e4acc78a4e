/** The node plane: what the agent that is asked answers itself, quorum or not. */
import { oldestVersion } from '../../input/release-version.ts';
import type { TaskFence } from '../recovery/task-fence.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import { BeltError, cmd } from '../../errors.ts';
import { staleManager } from '../recovery/epoch-file.ts';
import { initCluster } from '../recovery/found.ts';
import { recalled } from '../recovery/rejoin.ts';
import { verifiedRevocations } from '../protocol/ca-signature.ts';
import { mayRestore, restoreCluster } from '../recovery/restore.ts';
import { takeBackup } from '../store/backup.ts';
import { COMMAND_LEVEL } from '../store/commands.ts';
import { readOwnBackup } from './stored-backups.ts';
import { subnetInUse } from '../store/mesh.ts';
import type { LeaderCall } from '../control/handlers.ts';
import type { CallName, CallResult, CheckedParams } from '../protocol/calls.ts';
import type { DATA_CALLS } from '../protocol/data-calls.ts';
import { packBackup, unpackBackup } from '../protocol/backup.ts';
import { join, leave, handleRejoin } from './join-calls.ts';
import type { MetricsCall } from './metrics-service.ts';
import { networkHandlers } from './network-calls.ts';
import type { CallContext, Handlers } from '../rpc/dispatch.ts';
import type { StatedFacts, Health, LastKnown } from '../../schemas/shapes.ts';
import { isoTime } from '../../concurrency/clock.ts';
import { isCallersOwn } from '../../certs/profiles.ts';
import { hasUnboundedLogs } from '../engine/log-limit.ts';
import { requireLeaderLost } from '../recovery/running-leader.ts';
import { agentProblem, agentProblems } from '../../schemas/agent-problem.ts';
import type { PROXY_CALLS } from '../protocol/proxy-calls.ts';
import type { RELAY_CALLS } from '../protocol/relay-calls.ts';

/** The calls that no other manager answers, and `member.enter`, which tells of epochs before it is routed. */
type NodeCall =
  | Exclude<
      CallName,
      | LeaderCall
      | keyof typeof DATA_CALLS
      | keyof typeof PROXY_CALLS
      | keyof typeof RELAY_CALLS
      | MetricsCall
      | 'forward'
    >
  | 'member.enter';

/** Handlers of the node plane, and of what members ask each other without a quorum. */
export function nodeHandlers(agent: AgentHandle): Handlers<NodeCall> {
  const engineVersion = versionOf(agent.ports);
  let fence: Promise<TaskFence> | undefined;
  return {
    'node.facts': async () => factsOf(agent, await engineVersion()),
    // The hash holds a manager up: none for who may only look.
    'node.health': async ({ state }, { caller }) => {
      const hash = state && caller.role !== 'reader' ? agent.manager?.group.hash() : null;
      return { ...healthOf(agent), state: hash ?? null };
    },
    'node.engine': async () => ({ facts: await agent.attachment.facts() }),
    'node.logs': ({ lines }) => Promise.resolve({ lines: agent.ports.logTail(lines) }),
    'node.cluster': () => Promise.resolve(lastKnown(agent)),
    ...networkHandlers(agent),
    'node.conflicts': async (params) => {
      const { socketPath } = agent.ports.engine;
      if (socketPath === null) return { conflicts: [], paths: [], project: null };
      return (await import('./server-usage.ts')).serverConflicts(socketPath, params);
    },
    'node.reload': () => {
      agent.identity.reload();
      return agent.takeRole().then(() => ({ changed: true }));
    },
    'node.revoked': async (said) => {
      const { identity } = agent;
      const entries = verifiedRevocations(identity.roots, identity.config.clusterId, said);
      return { changed: identity.role === 'machine' && identity.refuse(entries) };
    },
    'node.renew': () => agent.renewer.renew().then(() => ({ notAfter: isoTime(agent.identity.certificate.notAfter) })),
    'node.init': async ({ pools, mesh }, { deadline }) => {
      const made = await agent.exclusively(() =>
        initCluster(agent, { pools, mesh: mesh === undefined ? undefined : { subnet: mesh } }, deadline - 200),
      );
      await agent.settledWithEngine(deadline - 200);
      return made;
    },
    'node.join': (params, context) => join(agent, params, context),
    'node.rejoin': (params, context) => handleRejoin(agent, params, context),
    'node.leave': async ({ certificate, ifLeaderLost }) => {
      if (ifLeaderLost) await requireLeaderLost(agent);
      return agent.exclusively(() => leave(agent, certificate));
    },
    'node.reform': (params, context) => reform(agent, params, context),
    'node.backup': () => backUp(agent),
    'node.restorable': async ({ backup }, { deadline }) => {
      await mayRestore(agent, await unpackBackup(backup), deadline - 200);
      return {};
    },
    'node.restore': (params, context) => restore(agent, params, context),
    'node.backups': async (params) => readOwnBackup(agent.identity, params),
    'member.recall': async (params, { caller }) => recalled(agent, params, caller),
    'member.fence': async ({ signature }) => {
      fence ??= import('../recovery/task-fence.ts').then(({ TaskFence }) => new TaskFence(agent));
      return { changed: (await fence).raise(signature) };
    },
    'member.enter': (params, context) => {
      agent.manager?.group.observeEpoch(params.epoch);
      return needLivingManager(agent).handlers['member.enter'](params, context);
    },
    'member.renew': async ({ csr }, { caller }) => needLivingManager(agent).enrolment.renew(csr, caller),
    roots: async () => needLivingManager(agent).trustedRoots(),
    'member.membership': async (_params, { caller }) => {
      const membership = needLivingManager(agent).membershipOf(caller.name);
      if (membership === null)
        throw new BeltError('certificate', `Node ${caller.name} is unknown to this manager`, { retryable: true });
      return membership;
    },
    'member.keys': async (_params, { caller }) => {
      const sealKey = agent.ports.files.sealKey();
      if (needLivingManager(agent).group.state.tables.nodes.get(caller.name)?.role !== 'manager')
        throw new BeltError('forbidden', `Node ${caller.name} is not recorded as a manager yet`, { retryable: true });
      if (sealKey === null)
        throw new BeltError('failed', 'This manager has no encryption key for secrets', { retryable: true });
      return { sealKey };
    },
  };
}

function needManager(agent: AgentHandle): NonNullable<AgentHandle['manager']> {
  if (agent.manager === null)
    throw new BeltError('unreachable', `${agent.identity.config.machine} is not currently a manager`, {
      machine: agent.identity.config.machine,
      retryable: true,
    });
  return agent.manager;
}

/** Not a stale one: what that knows of the cluster counts no more. */
function needLivingManager(agent: AgentHandle): NonNullable<AgentHandle['manager']> {
  const manager = needManager(agent);
  const { epoch, newerEpoch } = manager.group;
  if (newerEpoch !== null) throw staleManager(epoch, newerEpoch);
  return manager;
}

/** How long the engine may take to say who it is, and how long its answer is given to all who ask, ms. */
const VERSION_MS = { ask: 2_000, kept: 1_000 } as const;

/** Docker starts three programs for each such question, and readers may ask without end. */
function versionOf({ engine, clock }: AgentHandle['ports']): () => Promise<string | null> {
  let known: Promise<string | null> | null = null;
  const ask = async (): Promise<string | null> => {
    const info = await engine.info(AbortSignal.timeout(VERSION_MS.ask)).catch(() => null);
    clock.after(VERSION_MS.kept, () => (known = null));
    return info?.version ?? null;
  };
  return () => (known ??= ask());
}

function factsOf(agent: AgentHandle, engineVersion: string | null): StatedFacts {
  const { identity, ports, startedAt } = agent;
  const { config, certificate } = identity;
  return {
    ...ports.machineFacts(),
    machine: config.machine,
    clusterId: config.clusterId,
    nodeId: identity.node?.id ?? null,
    role: identity.role,
    address: config.address,
    datacenter: config.datacenter,
    agentVersion: ports.version,
    startedAt: isoTime(startedAt),
    engine: ports.engine.kind,
    engineVersion,
    certificate: {
      serial: certificate.serial,
      role: isCallersOwn(certificate.role) ? 'operator' : certificate.role,
      notBefore: isoTime(certificate.notBefore),
      notAfter: isoTime(certificate.notAfter),
    },
  };
}

function healthOf(agent: AgentHandle): Omit<Health, 'state'> {
  const { identity, manager, session, renewer } = agent;
  const current = session?.current() ?? null;
  const problems = [
    ...agentProblems({
      agent: agent.trouble,
      raft: manager?.group.problem(),
      renewal: renewer.problem,
      session: session?.problem(),
    }),
    ...agent.attachment.problems(),
  ];
  if (identity.certificate.notAfter < agent.ports.clock.now())
    problems.push(agentProblem('certificate', 'the certificate has expired'));
  const raft = manager?.group.status();
  // One that takes no part any more hears of none.
  if (raft?.leader === null && raft.role !== 'failed')
    problems.push(agentProblem('no-leader', 'the managers have no leader'));
  const versions = Array.from(manager?.group.state.tables.nodes.values() ?? [], ({ agentVersion }) => agentVersion);
  return {
    machine: identity.config.machine,
    nodeId: identity.node?.id ?? null,
    role: identity.role,
    raft: manager?.view() ?? null,
    session: current,
    epoch: Math.max(manager?.group.newerEpoch ?? manager?.group.epoch ?? 0, identity.node?.membership.epoch ?? 0),
    certificateExpires: isoTime(identity.certificate.notAfter),
    problems: [...new Set(problems.map(({ message }) => message))],
    reported: [...new Map(problems.map((one) => [one.message, one])).values()],
    level: COMMAND_LEVEL,
    mesh: manager === null ? null : subnetInUse(manager.group.state.tables),
    storage: agent.attachment.storage,
    oldestAgent: oldestVersion(agent.ports.version, versions),
    ...(agent.ports.engine.socketPath === null ? {} : { hasUnboundedLogs: hasUnboundedLogs() }),
  };
}

function lastKnown(agent: AgentHandle): LastKnown {
  if (agent.manager !== null) return agent.manager.lastKnown();
  return { asOf: null, nodes: [], managers: [...agent.identity.managers] };
}

/**
 * Goes on alone. The answer waits until this manager leads the reformed group, for it is then that the others may come.
 */
async function reform(
  agent: AgentHandle,
  { epoch, force }: CheckedParams<'node.reform'>,
  { deadline }: CallContext,
): Promise<CallResult<'node.reform'>> {
  const { identity, ports } = agent;
  const { machine } = identity.config;
  if (identity.role !== 'manager')
    throw new BeltError('refused', `${machine} is not a manager, so it has no state to rebuild from`, {
      machine,
      hint: cmd`belt swarm rebuild --from <manager>`,
    });
  const view = agent.manager?.view();
  const alone = view?.members.length === 1 && view.epoch === epoch;
  // What others say of epochs does not bind the operator who knows better.
  const known = force ? (view?.epoch ?? 0) : healthOf(agent).epoch;
  if (!alone && epoch !== view?.epoch && epoch <= known)
    throw new BeltError(
      'refused',
      `This rebuild is out of date: ${machine} knows of another one (requested epoch ${epoch}, expected ${known + 1})`,
      {
        machine,
        hint: cmd`belt swarm rebuild`,
      },
    );
  if (view?.epoch === epoch && !alone)
    throw new BeltError(
      'refused',
      `${machine} was already rebuilt (epoch ${epoch}), and other managers have joined since`,
      { machine, hint: cmd`belt swarm status` },
    );
  if (!alone) {
    await agent.exclusively(async () => {
      await agent.endRole();
      await ports.reformGroup({
        folder: ports.files.paths.raft,
        id: identity.certificate.name,
        address: identity.config.address,
        epoch,
        force,
      });
      await agent.playRole();
    });
  }
  await agent.settled(deadline - 200);
  const manager = needManager(agent);
  // The next caller asks who it is: a leader that has not applied its log yet would know no node.
  await manager.group.read();
  return { changed: !alone, raft: manager.view() };
}

async function backUp(agent: AgentHandle): Promise<CallResult<'node.backup'>> {
  const { group } = needManager(agent);
  const state = group.status().leader === null ? group.foresee() : group.state;
  const backup = takeBackup(state, group.epoch, agent.ports.clock.now());
  if (backup === null)
    throw new BeltError('failed', `${agent.identity.config.machine} has no cluster state yet`, {
      machine: agent.identity.config.machine,
      hint: cmd`belt swarm status`,
    });
  const { withJournal } = await import('../control/journal.ts');
  return { backup: await packBackup(withJournal(backup, state)) };
}

async function restore(
  agent: AgentHandle,
  { backup, epoch, docker }: CheckedParams<'node.restore'>,
  { deadline }: CallContext,
): Promise<CallResult<'node.restore'>> {
  const unpacked = await unpackBackup(backup);
  const known = docker === null ? null : new Set(docker.nodes);
  const restored = await agent.exclusively(() => restoreCluster(agent, unpacked, epoch, known, deadline - 200));
  await agent.settledWithEngine(deadline - 200);
  return restored;
}
