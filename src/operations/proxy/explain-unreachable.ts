/** Names the cause when the proxy cannot connect to a service whose tasks run. */
import { failureIn, isBeltError } from '../../errors.ts';
import { cmd, formatCommand } from '../../hint.ts';
import type { DomainHealth } from '../../planning/domains/health.ts';
import { explainListeners, type TaskListeners } from '../../planning/domains/listeners.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readLiveServices, readLiveTasks, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { describeDomainProblem } from '../domains/problems.ts';
import type { LiveTask } from '../../planning/stacks/live.ts';

type Backend = Pick<DomainHealth, 'url' | 'stack' | 'service' | 'port'>;

export async function findRunningTask(
  swarm: Swarm,
  { stack, service }: Pick<Backend, 'stack' | 'service'>,
): Promise<{ readonly task: LiveTask; readonly node: string } | null> {
  const own = (await readLiveServices(swarm, stack)).filter(({ Spec }) => Spec.Name === service);
  const [tasks, { names }] = await Promise.all([readLiveTasks(swarm, own), readNodeNames(swarm)]);
  const task = tasks.find(({ DesiredState, Status }) => DesiredState === 'running' && Status.State === 'running');
  const node = names.get(task?.NodeID ?? '');
  return task === undefined || node === undefined ? null : { task, node };
}

/** Null if no task runs, or if its sockets cannot be read. */
async function readListeners(swarm: Swarm, { stack, service }: Backend): Promise<TaskListeners | null> {
  const read = async (): Promise<TaskListeners | null> => {
    const running = await findRunningTask(swarm, { stack, service });
    if (running === null) return null;
    return (await swarm.node(running.node, 'node.task-listeners', { stack, service })).listeners;
  };

  const listeners = await read().catch(failureIn);
  return isBeltError(listeners) ? null : listeners;
}

function describeListeners({ url, service, port }: Backend, listeners: TaskListeners | null): string | null {
  const cause = listeners && explainListeners(listeners, port);
  return cause && `${url}: service ${service} does not answer HTTP on port ${port}: ${cause}`;
}

/** Null if the service listens on its port, or if that is unknown. */
export async function whyNotListening(swarm: Swarm, backend: Backend): Promise<string | null> {
  return describeListeners(backend, await readListeners(swarm, backend));
}

export async function explainUnreachable(swarm: Swarm, domain: DomainHealth): Promise<string> {
  const listeners = await readListeners(swarm, domain);
  if (listeners?.proxied !== null) return describeListeners(domain, listeners) ?? describeDomainProblem(domain);

  const restart = formatCommand(cmd`belt service restart ${domain.service}`);
  return `${domain.url}: a task of service ${domain.service} has no address on the proxy's network. Restart it: ${restart}`;
}
