/** The keys that log in to the machines: the cluster's own, and personal ones. */
import { PERSONAL_KEYS } from '../../../planning/facts/withdrawals.ts';
import { SSH_KEYS } from '../../../workspace/current-keys.ts';
import type { WayIn } from '../../declaration/way-in.ts';

const holders = () => import('./ssh-holders.ts');
const rotation = () => import('../../certs/rotate-ssh-key.ts');

export const clusterSshKey: WayIn = {
  id: 'ssh-key',
  async list(look) {
    const { cluster, unread } = await look.read((await holders()).readSshHolders);
    return { holders: cluster, unread };
  },
  withdraw: {
    id: SSH_KEYS,
    summary: "replace the cluster's SSH key",
    sharedKeys: async (ws) => (await rotation()).sharedSshKeys(ws),
    finish: async (ws) => (await rotation()).withdrawSshKeys(ws),
  },
  restore: 'replaced',
};

export const personalSshKeys: WayIn = {
  id: 'personal-ssh-key',
  // The row above reports the machines that could not be read.
  list: async (look) => ({ holders: (await look.read((await holders()).readSshHolders)).personal }),
  withdraw: {
    id: PERSONAL_KEYS,
    summary: 'remove the personal SSH keys that the settings no longer list',
    settings: /(^|\.)(ssh_keys|ssh_key_fingerprint)$/,
    sharedKeys: null,
    byController: true,
    finish: async (ws) => (await import('../../hosts/personal-keys.ts')).updatePersonalKeys(ws.with({})),
  },
  restore: 'recorded',
};
