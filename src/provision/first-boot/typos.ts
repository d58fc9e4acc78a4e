/** Finds mistakes in a cloud-config that cloud-init ignores, or only reports on the billed machine. Pure. */
import { closest } from '../../input/closest.ts';
import { type Conflict, listOf, type Mapping, mappingOf } from './cloud-config.ts';

/** The keys whose loss would leave a machine without its users, packages or hardening. */
const KEYS = [
  ...['bootcmd', 'chpasswd', 'disable_root', 'disk_setup', 'fs_setup', 'groups', 'mounts', 'packages', 'power_state'],
  ...['package_update', 'package_upgrade', 'package_reboot_if_required', 'runcmd', 'ssh_authorized_keys', 'ssh_pwauth'],
  ...['users', 'write_files'],
];
/** Keys of cloud-init that resemble one of those. */
const SIMILAR_KEYS = [
  'ssh',
  'user',
  'password',
  'disable_root_opts',
  'apt_reboot_if_required',
  'apt_update',
  'apt_upgrade',
];

export function findTypos(config: Mapping): Conflict[] {
  const misspelled = Object.keys(config).flatMap((key) => {
    const meant = [...KEYS, ...SIMILAR_KEYS].includes(key) ? null : closest(key, KEYS);
    if (meant === null || meant in config) return [];
    return { key, problem: 'cloud-init would ignore this unknown key', remedy: `Write ${meant}` };
  });

  const unquoted = ['bootcmd', 'runcmd'].flatMap((key) => {
    const at = listOf(config[key]).findIndex((command) => Object.keys(mappingOf(command)).length > 0);
    if (at === -1) return [];
    return { key, problem: `YAML reads command ${at + 1} as a mapping, because it has a colon`, remedy: 'Quote it' };
  });
  return [...misspelled, ...unquoted];
}
