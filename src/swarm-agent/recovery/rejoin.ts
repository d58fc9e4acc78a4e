/**
 * Managers that were off while the cluster was rebuilt: how the leader of the newer epoch recalls them, and how they
 * rejoin. One that has heard of a newer epoch takes no more writes (`RunningGroup.observeEpoch`). What it holds may be
 * the only copy of something, so it is set aside, not thrown away, and only when the leader of the newer epoch, by a
 * round of its quorum, has taken this manager in.
 */
import { BeltError, asBeltError, isBeltError } from '../../errors.ts';
import type { AgentHandle } from './agent-handle.ts';
import { notKnown, type CallerIdentity } from '../rpc/authorize.ts';
import { dialAddress, privateEndpointOf } from '../protocol/endpoint.ts';
import type { CheckedParams } from '../protocol/calls.ts';
import type { Membership } from '../../schemas/shapes.ts';
import { managerAddresses } from '../control/view.ts';
import { isPlausibleEpoch } from '../../schemas/plausible-epoch.ts';
import { staleManager } from './epoch-file.ts';
import { recallText, isSignedByCa } from '../protocol/ca-signature.ts';
import type { Manager } from '../control/manager.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';

/** Comes back to the managers of the newer epoch. Rejects with why not yet, or with what the operator has to do. */
export async function rejoin(agent: AgentHandle, { group }: Manager): Promise<void> {
  const { machine, address } = agent.identity.config;
  try {
    const membership = await newerMembership(agent, group.epoch);
    // The managers to turn to are those of the newer epoch from here on.
    agent.learn(membership);
    if (membership.role === 'worker') return await agent.renewer.renew({ byOthers: true });
    const { epoch } = await agent.peers.any(
      agent.managers(),
      'member.enter',
      { address, epoch: membership.epoch },
      { timeoutMs: 3000 },
    );
    if (epoch > group.epoch) await agent.enterAnew(epoch);
  } catch (error) {
    const why = asBeltError(error);
    const next =
      why.code === 'certificate' && !why.retryable
        ? `. To rejoin it, run belt swarm leave ${machine}, then belt swarm join`
        : '';
    throw new BeltError(
      'no_quorum',
      `${staleManager(group.epoch, group.newerEpoch ?? group.epoch).message}: ${why.message}${next}`,
      { machine, cause: why },
    );
  }
}

/**
 * What the first manager of a newer epoch that answers says this node shall be. The connection has shown that it is a
 * manager of the cluster.
 */
async function newerMembership(agent: AgentHandle, epoch: number): Promise<Membership> {
  let last = new BeltError('unreachable', 'No manager is reachable');
  for (const manager of agent.managers()) {
    try {
      const membership = await agent.peers.call(manager, 'member.membership', {}, { timeoutMs: 2000 });
      if (membership.epoch > epoch) return membership;
    } catch (error) {
      // A word about our certificate tells more than the silence of those that are off.
      if (!isBeltError(last, 'certificate')) last = asBeltError(error);
    }
  }
  throw last;
}

/**
 * Tells managers by their role that are not in Raft where the cluster goes on: they may be stale, and know none of the
 * managers there are now.
 */
export async function recall(peers: ManagerConnections, cluster: string, { group, enrolment }: Manager): Promise<void> {
  const status = group.status();
  if (group.epoch === 0 || status.role !== 'leader') return;
  const members = new Set(status.membership.members.map(({ id }) => id));
  const absent = [...group.state.tables.nodes.values()].filter(
    ({ id, role }) => role === 'manager' && !members.has(id),
  );
  if (absent.length === 0) return;
  const { epoch } = group;
  const managers = managerAddresses(group.state, status);
  await Promise.all(
    absent.map((node) => {
      const networks = node.network === null ? [] : [node.network];
      const dialed = managers.map((one) => dialAddress(networks, one));
      const here = { epoch, managers: dialed, word: enrolment.sayAsCa('recall', recallText(cluster, epoch, dialed)) };
      return peers
        .call({ ...node, near: privateEndpointOf(node) }, 'member.recall', here, { timeoutMs: 2000 })
        .catch(() => undefined);
    }),
  );
}

/**
 * Answers {@link recall}. The managers of the newer epoch may all have come since: one that this node has never heard
 * of is believed where the CA has signed for what it says. Throws `forbidden`.
 */
export function recalled(
  agent: AgentHandle,
  { epoch, managers, word }: CheckedParams<'member.recall'>,
  { name, known }: CallerIdentity,
): { changed: boolean } {
  const { roots, config } = agent.identity;
  const text = recallText(config.clusterId, epoch, managers);
  if (known === false && (word === undefined || !isSignedByCa(roots, 'recall', text, word))) throw notKnown(name);
  const group = agent.manager?.group;
  if (group === undefined || epoch <= group.epoch || !isPlausibleEpoch(group.epoch, epoch)) return { changed: false };
  agent.hint(managers);
  group.observeEpoch(epoch);
  return { changed: true };
}
