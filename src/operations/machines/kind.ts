/** The settings that a bootstrap puts on a machine, as a resource kind. */
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { machineSettingsRecord } from '../../swarm/records/machine-settings.ts';

const lifecycle = () => import('./machine-settings.ts');

export const machineSettings: ResourceKind = {
  name: 'machine settings',
  schema: null,
  records: [machineSettingsRecord],
  plan: async ({ ws }) => (await lifecycle()).planMachineSettings(ws),
  apply: {
    usesKeys: true,
    afterGroups: async ({ ws }, swarm) => (await lifecycle()).applyMachineSettings(ws, swarm),
    remaining: async ({ ws }) => (await lifecycle()).remainingSettings(ws),
  },
  describe: null,
  backup: { omits: [machineSettingsRecord] },
  restore: null,
  removal: null,
  detach: null,
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [],
  problems: [],
};
