/** Names the cause when the proxy cannot connect to a service whose tasks run. */
import { failureIn, isBeltError } from '../../errors.ts';
import type { DomainHealth } from '../../planning/domains/health.ts';
import { explainListeners } from '../../planning/domains/listeners.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readLiveServices, readLiveTasks, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { describeDomainProblem } from '../domains/problems.ts';

async function findCause(swarm: Swarm, { stack, service, port }: DomainHealth): Promise<string | null> {
  const own = (await readLiveServices(swarm, stack)).filter(({ Spec }) => Spec.Name === service);
  const [tasks, { names }] = await Promise.all([readLiveTasks(swarm, own), readNodeNames(swarm)]);
  const task = tasks.find(({ DesiredState, Status }) => DesiredState === 'running' && Status.State === 'running');
  const node = names.get(task?.NodeID ?? '');
  if (node === undefined) return null;

  const { listeners } = await swarm.node(node, 'node.task-listeners', { stack, service });
  return listeners && explainListeners(listeners, port);
}

/** Falls back to the probe's verdict, for example with an agent of an earlier release. */
export async function explainUnreachable(swarm: Swarm, domain: DomainHealth): Promise<string> {
  const cause = await findCause(swarm, domain).catch(failureIn);
  if (cause === null || isBeltError(cause)) return describeDomainProblem(domain);
  return `${domain.url}: service ${domain.service} does not answer HTTP on port ${domain.port}: ${cause}`;
}
