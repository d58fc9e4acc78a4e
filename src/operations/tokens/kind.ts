/** Deploy tokens as a resource kind. A command issues them, because a cluster file cannot receive a secret. */
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { rolloutRecord, grantsRecord } from '../../swarm/records/tokens.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

async function validNames(ws: Workspace, swarm: Swarm): Promise<string[]> {
  const tokens = await (await import('./manage-tokens.ts')).validTokens(ws, swarm);
  return [...new Set(tokens.map(({ name }) => name))];
}

export const deployTokens: ResourceKind = {
  name: 'deploy tokens',
  schema: null,
  records: [grantsRecord, rolloutRecord],
  plan: null,
  apply: null,
  describe: null,
  // The certificates and their revocations are part of the agents' state.
  backup: { omits: [rolloutRecord] },
  restore: null,
  removal: null,
  detach: async (ws, swarm) => (await validNames(ws, swarm)).map((name) => `Deploy token ${name} stops working.`),
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [
    { name: 'rollouts for deploy tokens', run: async (ws) => (await import('./rollout-duty.ts')).runTokenRollout(ws) },
  ],
  problems: [],
};
