/** Load balancers as a resource kind. Their members follow every change of a node (`maintenance.ts`). */
import { balancersRecord, readStored } from './declared.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';

const lifecycle = () => import('./lifecycle.ts');

export const loadBalancers: ResourceKind = {
  name: 'load balancers',
  schema: {
    section: 'load_balancers',
    conflicts: async (file, settings) => (await lifecycle()).checkDeclared(file, settings),
  },
  records: [balancersRecord],
  plan: async (input) => (await lifecycle()).planDeclared(input),
  apply: {
    beforeGroups: async (input, swarm) => (await lifecycle()).storeDeclared(input, swarm),
    afterGroups: async ({ ws }, swarm) => (await import('./reconcile.ts')).removeUndeclared(ws, swarm),
  },
  describe: async (swarm) => {
    const declared = Object.entries((await readStored(swarm)).declared);
    return { load_balancers: Object.fromEntries(declared.map(([name, { entry }]) => [name, entry])) };
  },
  backup: { omits: [] },
  restore: {
    isRequired: ({ records }) => records[balancersRecord.name] != null,
    run: async (ws, swarm) => (await lifecycle()).reconnect(ws, swarm),
    pending: async (ws, swarm) => (await lifecycle()).withoutHealthyMember(ws, swarm),
  },
  removal: {
    all: async (ws, cluster, driver) => (await lifecycle()).allResources(ws, cluster, driver),
    orphans: async (ws, cluster, driver) => (await lifecycle()).orphanedResources(ws, cluster, driver),
  },
  detach: async (_ws, swarm) =>
    Object.keys((await readStored(swarm)).declared).map(
      (name) => `Load balancer ${name} stays with its provider, and its members no longer follow the nodes.`,
    ),
  lastingKeys: null,
  release: async () => ({ rollouts: (await import('./balanced-rollout.ts')).BALANCED_ROLLOUTS }),
  beforeRemoval: null,
  afterNodesChanged: {
    isUsed: async (swarm) => Object.keys((await readStored(swarm)).declared).length > 0,
    repair: async (ws, swarm) => (await lifecycle()).reconnect(ws, swarm),
  },
  duties: [],
  problems: [],
};
