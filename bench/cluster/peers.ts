/** What belt is compared with: an Ansible playbook, and the bare installation of Docker over ssh. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import type { Host, Project, Timing } from './project.ts';

const PLAYBOOK = fileURLToPath(new URL('playbook.yml', import.meta.url));
const SSH = ['-o', 'StrictHostKeyChecking=no', '-o', 'UserKnownHostsFile=/dev/null', '-o', 'ConnectTimeout=1'];
const INSTALL =
  'apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends docker.io docker-cli';
const ATTEMPTS = 300;

const addressOf = ({ publicIpv4, privateIpv4 }: Host): string => publicIpv4 ?? privateIpv4 ?? '';

/** Runs a command on a host as soon as its sshd accepts the key. */
async function onHost(project: Project, host: Host, command: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await project.run('ssh', [...SSH, '-i', project.key, `root@${addressOf(host)}`, command]);
      return;
    } catch (error) {
      if ((error as { code?: number }).code !== 255 || attempt === ATTEMPTS) throw error;
      await sleep(200);
    }
  }
}

/** Waits until every host accepts a login, and has run the command. */
export async function awaitLogins(project: Project, hosts: readonly Host[], command = 'true'): Promise<void> {
  await Promise.all(hosts.map((host) => onHost(project, host, command)));
}

/** Creates the machines, and waits until they have finished booting. */
export async function bootedMachines(project: Project): Promise<Host[]> {
  const hosts = await project.createMachines();
  await awaitLogins(project, hosts, 'systemctl is-system-running --wait; sync');
  return hosts;
}

export async function runPlaybook(project: Project, hosts: readonly Host[], flags: readonly string[]): Promise<Timing> {
  const group = (name: string, prefix: string): string[] => [
    `[${name}]`,
    ...hosts
      .filter((host) => host.name.startsWith(prefix))
      .map((host) => `${host.name} ansible_host=${addressOf(host)} private_address=${host.privateIpv4}`),
  ];
  writeFileSync(
    path.join(project.folder, 'hosts'),
    [...group('managers', 'mg'), ...group('workers', 'node')].join('\n'),
  );
  const args = ['-i', 'hosts', '-u', 'root', '--private-key', project.key, '--forks', '50', PLAYBOOK];
  const env = {
    ANSIBLE_SSH_COMMON_ARGS: SSH.slice(0, 4).join(' '),
    ANSIBLE_SSH_CONTROL_PATH_DIR: mkdtempSync(path.join(project.folder, 'cp')),
  };
  const start = performance.now();
  await project.run('ansible-playbook', [...args, ...flags], env);
  return { seconds: (performance.now() - start) / 1000 };
}

/** Orders all machines at once and installs Docker on all of them in parallel. */
export async function runFloor(project: Project, orderedAt: () => number): Promise<Timing> {
  const hosts = await project.createMachines();
  await awaitLogins(project, hosts, INSTALL);
  return { seconds: (Date.now() - orderedAt()) / 1000 };
}
