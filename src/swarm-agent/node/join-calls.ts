/** Handles an operator's requests to join, rejoin and leave the cluster. */
import type { AgentHandle } from '../recovery/agent-handle.ts';
import { caDigest, parseToken } from '../../certs/join-token.ts';
import { whileFailing } from '../../concurrency/poll.ts';
import { BeltError, CONNECT_FAILURE, isBeltError, cmd } from '../../errors.ts';
import { newNonce } from '../recovery/found.ts';
import { fetchRoots } from '../identity/endorsement.ts';
import { makeCsr } from '../identity/certificates.ts';
import { askToJoin } from '../identity/joining.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import type { JoinReply } from '../../schemas/shapes.ts';
import type { CallContext } from '../rpc/dispatch.ts';
import { requireLeaderLost } from '../recovery/running-leader.ts';

/** Joins the cluster through these managers, in the role that the token specifies. */
export async function join(
  agent: AgentHandle,
  { managers, token: text, listed }: CheckedParams<'node.join'>,
  { deadline }: CallContext,
): Promise<CallResult<'node.join'>> {
  const { identity, ports } = agent;
  const token = parseToken(text);
  await requireRoot(agent, managers, token.caDigest);
  if (wasRemoved(agent, listed)) await agent.exclusively(() => leave(agent));
  const already = identity.role !== 'machine';
  if (!already) {
    await agent.exclusively(async () => {
      if (identity.role !== 'machine') return;
      const joined = await requestJoin(agent, managers, text, deadline).catch((error: unknown) => {
        if (!isBeltError(error, 'certificate')) throw error;
        // An earlier attempt whose response was lost may have created a node that is now removed. Join as a new node.
        ports.files.remove(ports.files.paths.join);
        return requestJoin(agent, managers, text, deadline);
      });
      identity.become(joined.certificate, joined.membership);
      await agent.playRole({ leader: joined.leader });
    });
  }
  await agent.settledWithEngine(deadline - 200);
  return { id: identity.certificate.name, role: identity.role === 'manager' ? 'manager' : 'worker', already };
}

function requestJoin(
  { identity, ports }: AgentHandle,
  managers: readonly string[],
  token: string,
  deadline: number,
): Promise<JoinReply> {
  const { config } = identity;
  const request = {
    token,
    csr: makeCsr(identity.key, config.machine),
    nonce: ports.files.joinNonce(newNonce),
    machine: identity.certificate.pem,
    name: config.machine,
    address: config.address,
    agentVersion: ports.version,
    engine: ports.engine.kind,
  };
  const timeoutMs = Math.max(1, Math.floor(deadline - ports.clock.monotonic()));
  return askToJoin({ managers, request, timeoutMs });
}

/** Throws `certificate` unless the CA came from bootstrap or is endorsed by that one. A token proves nothing. */
async function requireRoot({ identity }: AgentHandle, managers: readonly string[], digest: string): Promise<void> {
  const matchesDigest = (root: string): boolean => caDigest(root) === digest;
  if (identity.roots.some(matchesDigest)) return;
  const { machine } = identity.config;
  let cause: unknown;
  for (const address of managers) {
    try {
      const roots = await fetchRoots({ id: '', name: address, address, near: null }, [], identity.roots);
      if (roots.some(matchesDigest)) return identity.trust(roots);
    } catch (error) {
      cause = error;
    }
  }
  throw new BeltError('certificate', `The join token is for a different CA from the one that ${machine} trusts`, {
    machine,
    cause,
    hint: {
      commands: [cmd`belt certs renew ${machine}`],
      text: "Get the current token with belt swarm token, or renew the machine's certificate.",
    },
  });
}

/** Whether the node was removed while offline. Its certificate is then revoked, and no manager will accept it. */
function wasRemoved({ identity, session, manager }: AgentHandle, listed: string | null | undefined): boolean {
  if (identity.role === 'machine' || listed === undefined || listed === identity.certificate.name) return false;
  return (session?.current() ?? null) === null && (manager?.group.status().leader ?? null) === null;
}

/** After a recovery, every node connects to one manager at once, while Docker restarts there. */
const BUSY_MANAGER = { forMs: 30_000 };
const isBusy = ({ code, reason }: BeltError): boolean => code === 'timeout' || reason === CONNECT_FAILURE.slow;

/** Rejoins these managers as the same node. A manager discards its Raft state; a worker only adds their addresses. */
export async function handleRejoin(
  agent: AgentHandle,
  { managers, engine, force }: CheckedParams<'node.rejoin'>,
  { deadline }: CallContext,
): Promise<CallResult<'node.rejoin'>> {
  const { identity, peers } = agent;
  if (identity.role === 'machine')
    throw new BeltError('refused', `${identity.config.machine} is not a swarm node yet`, {
      machine: identity.config.machine,
      hint: cmd`belt swarm join`,
    });
  // Asks only the specified managers. Any other may be gone or have stale state.
  const membership = await whileFailing(
    isBusy,
    () => peers.any(agent.hint(managers), 'member.membership', {}, { timeoutMs: 5000 }),
    BUSY_MANAGER,
    AbortSignal.timeout(Math.max(0, Math.round(deadline - agent.ports.clock.monotonic()))),
  );
  try {
    if (!force) await requireLeaderLost(agent, membership.managers);
  } catch (error) {
    // Otherwise the worker would turn to those managers at the next failover.
    agent.hint([]);
    throw error;
  }

  const own = agent.manager?.group;
  const isNewer = membership.epoch > (identity.node?.membership.epoch ?? 0);
  agent.learn(membership);
  if (identity.role === 'worker' && engine !== undefined) await agent.attachment.leadTo(engine);
  // A session with a stale manager must be replaced.
  if (isNewer || agent.session?.current() === null) agent.session?.reconnect();
  if (identity.role === 'manager' && own !== undefined && membership.epoch > own.epoch)
    await agent.enterAnew(membership.epoch);
  await agent.settled(deadline - 200);
  return { id: identity.certificate.name, role: identity.role === 'manager' ? 'manager' : 'worker' };
}

/** Deletes the membership, leaving a plain machine. Installs `certificate` if specified. */
export async function leave(agent: AgentHandle, certificate?: string): Promise<{ changed: boolean }> {
  const { identity, ports } = agent;
  const changed = identity.role !== 'machine';
  if (changed) {
    await agent.endRole();
    await agent.attachment.leave();
    ports.files.wipeManager();
    ports.files.wipeProxy();
  }
  if (changed || certificate !== undefined) identity.leave(certificate);
  return { changed };
}
