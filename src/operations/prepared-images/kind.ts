/** Prepared images as a resource kind. The stored groups declare them, and the clouds' snapshot lists are their record. */
import { GroupState } from '../declaration/group-state.ts';
import type { KindInput } from '../declaration/resource-kind.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { abandonedBuilders } from './builders.ts';

const lifecycle = () => import('./lifecycle.ts');
const cleanup = () => import('./cleanup.ts');

const hasPrepared = (groups: KindInput['groups']): boolean => Object.values(groups).some(({ prepare }) => prepare);

export const preparedImages: ResourceKind = {
  name: 'prepared images',
  schema: { section: 'prepare' },
  records: [],
  plan: async (input) =>
    hasPrepared(input.groups) || hasPrepared(input.appliedGroups)
      ? (await lifecycle()).planImageChanges(input)
      : { changes: [] },
  apply: { finish: async (input) => (input.changes.own ? (await lifecycle()).applyImageChanges(input) : undefined) },
  async describe(swarm) {
    const groups = Object.values((await GroupState.read(swarm)).current.groups);
    return groups.length > 0 && groups.every(({ role, prepare }) => prepare || role === 'none')
      ? { prepare: true }
      : {};
  },
  backup: null,
  // A restore finds the images when it creates the machines (machines/prepared-source.ts).
  restore: null,
  removal: {
    all: async (ws, _cluster, driver) => (await cleanup()).managedImages(ws, driver),
    orphans: async (ws, _cluster, driver) => (await cleanup()).orphanedImages(ws, driver),
  },
  detach: async (_ws, swarm) =>
    hasPrepared((await GroupState.read(swarm)).current.groups)
      ? ['Prepared images stay with their provider. Remove them first with belt snapshot rm.']
      : [],
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [
    {
      name: 'the removal of abandoned image builders',
      async run(ws) {
        const builders = abandonedBuilders(ws);
        if (builders.length > 0 && !ws.ports.env['BELT_NO_CLOUD']) await (await cleanup()).removeBuilders(ws, builders);
        return null;
      },
    },
  ],
  problems: [
    {
      scopes: ['prepared-image'],
      isThorough: true,
      run: async ({ ws }) => (await import('./problems.ts')).preparedImageProblems(ws),
    },
  ],
};
