/**
 * Reaches the agents from a container in the cluster. The agent on the container's own node lists the managers, so no
 * address is configured, and the managers relay for the workers.
 */
import { X509Certificate } from 'node:crypto';

import { factsOf } from '../../certs/identity.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError } from '../../errors.ts';
import { type AgentEndpoint, createAgentClient, type OperatorCredentials } from '../client/agent-client.ts';
import { judgeSurvey, type KnownManagers } from '../../planning/swarm/survey.ts';
import type { AgentAccess } from './source.ts';

const PROBE = { timeoutMs: 2_000 } as const;

/** `ownAgent` is the `host:port` of the agent on this node. `log` receives each new reason why it cannot be asked. */
export function memberAccess(
  credentials: OperatorCredentials,
  ownAgent: string,
  log: (message: string) => void,
): AgentAccess & Disposable {
  const client = createAgentClient(credentials, { identify: factsOf, connectTimeoutMs: PROBE.timeoutMs });
  let managers: readonly KnownManagers[] = [];
  let lastError = '';
  const endpointOf = (name: string): AgentEndpoint => {
    const manager = managers.find((one) => one.name === name);
    if (manager === undefined) throw new BeltError('unreachable', `${name} is no longer a manager`, { machine: name });
    return { machine: name, address: manager.address, nodeId: manager.id, role: 'manager' };
  };
  const listManagers = async (): Promise<void> => {
    try {
      const agent = { machine: 'this node', address: ownAgent, anyMachine: true };
      ({ managers } = await client.call(agent, 'node.managers', {}, PROBE));
      lastError = '';
    } catch (error) {
      // The last list stays valid while the agent restarts.
      if (managers.length === 0) throw error;
      if ((error as Error).message !== lastError) log((error as Error).message);
      lastError = (error as Error).message;
    }
  };
  return {
    expiresAt: new X509Certificate(credentials.cert).validToDate.getTime(),
    node: async (name, call, params, options) => client.call(endpointOf(name), call, params, options),
    probe: async () => {
      await listManagers();
      const known = managers;
      const options = { limit: 16, signal: new AbortController().signal, nameOf: ({ name }: KnownManagers) => name };
      const outcomes = await runAll(
        known,
        ({ name }) => client.call(endpointOf(name), 'node.health', {}, PROBE),
        options,
      );
      const answers = outcomes.map((outcome) => ({ machine: outcome.name, health: outcome.ok ? outcome.value : null }));
      return judgeSurvey(answers, known);
    },
    canDial: () => false,
    machines: () => [],
    [Symbol.dispose]: () => client.close(),
  };
}
