/** The settings that a bootstrap puts on a machine, and its personal SSH keys, as a resource kind. */
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { personalKeysRecord } from '../../swarm/records/keys.ts';
import { machineSettingsRecord } from '../../swarm/records/machine-settings.ts';

const lifecycle = () => import('./machine-settings.ts');
const sshKeys = () => import('./ssh-keys.ts');

export const machineSettings: ResourceKind = {
  name: 'machine settings',
  schema: null,
  records: [machineSettingsRecord, personalKeysRecord],
  async plan({ ws }) {
    const settings = await (await lifecycle()).planMachineSettings(ws);
    const keys = await (await sshKeys()).planSshKeys(ws);
    return {
      changes: [...settings.changes, ...keys.changes],
      // The differences of the keys follow from the settings, and only a folder with the SSH key finds them.
      terms: settings.terms ?? [],
      waits: [...(settings.waits ?? []), ...(keys.waits ?? [])],
    };
  },
  apply: {
    usesKeys: true,
    async afterGroups({ ws }, swarm) {
      await (await sshKeys()).applySshKeys(ws, swarm);
      await (await lifecycle()).applyMachineSettings(ws, swarm);
    },
    remaining: async ({ ws }) => [
      ...(await (await lifecycle()).remainingSettings(ws)),
      ...(await (await sshKeys()).remainingSshKeys(ws)),
    ],
  },
  describe: null,
  backup: { omits: [machineSettingsRecord, personalKeysRecord] },
  restore: null,
  removal: null,
  detach: null,
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [{ name: 'the update of personal SSH keys', run: async (ws) => (await sshKeys()).catchUpSshKeys(ws) }],
  problems: [],
};
