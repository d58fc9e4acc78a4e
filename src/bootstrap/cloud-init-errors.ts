/** Decides which errors of cloud-init are the user's, from the report of `templates/system/cloud-init-errors.sh`. Pure. */
import { quotation } from '../hint.ts';
import { redact } from '../input/secrets.ts';
import type { Said } from './conversation.ts';

export const CLOUD_INIT_LOG = '/var/log/cloud-init-output.log';

/** The keys that configure a module. Any other module has a key of its own name. */
const KEYS_OF: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    scripts_user: ['runcmd'],
    package_update_upgrade_install: ['packages', 'package_upgrade', 'package_update', 'apt_upgrade', 'apt_update'],
    write_files_deferred: ['write_files'],
    users_groups: ['users', 'user', 'groups'],
    set_passwords: ['chpasswd', 'password', 'ssh_pwauth'],
    apt_configure: ['apt', 'apt_sources'],
    yum_add_repo: ['yum_repos'],
    zypper_add_repo: ['zypper'],
    disk_setup: ['disk_setup', 'fs_setup'],
    mounts: ['mounts', 'swap'],
    power_state_change: ['power_state'],
    resizefs: ['resize_rootfs'],
    set_hostname: ['hostname', 'fqdn'],
    update_etc_hosts: ['manage_etc_hosts'],
    ssh_import_id: ['ssh_import_id', 'users'],
  }),
);

const OUTPUT_MAX = 400;

/**
 * Describes the failed modules that the user data has configured, or returns null if there are none. The other modules
 * run the cloud's own configuration, which the operator cannot change.
 */
export function describeCloudInitErrors(report: readonly Said[]): string | null {
  const keys = report.flatMap(({ word, rest }) => (word === 'keys' ? rest.replaceAll('-', '_').split(' ') : []));
  const modules: { name: string; output: string[] }[] = [];
  for (const { word, rest } of report) {
    if (word === 'module') modules.push({ name: rest, output: [] });
    if (word === 'output') modules.at(-1)?.output.push(rest.replace(/^\d{4}-\d\d-\d\d \S+ - \S+\[\w+\]: /, '').trim());
  }

  const errors = modules.flatMap(({ name, output }) => {
    const key = (KEYS_OF.get(name) ?? [name]).find((one) => keys.includes(one));
    if (key === undefined) return [];

    const cause = redact(output.join(' / ')).slice(-OUTPUT_MAX);
    return cause === '' ? `${key} failed` : `${key} failed: ${quotation(cause)}`;
  });
  return errors.length === 0 ? null : errors.join('; ');
}
