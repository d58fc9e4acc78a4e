/** Compares `exec` with ssh, pssh and Ansible. One OpenSSH server acts as all hosts. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { commandLine } from '../../test/clouds/command-line.ts';
import { startSshd } from '../../test/ssh/sshd.ts';
import { belt, type Cost, measured, row, formatCost } from './measured.ts';

export interface ExecChoice {
  readonly hosts: number;
  readonly rounds: number;
  /** The number of hosts contacted concurrently. */
  readonly window: number;
  readonly programs: readonly string[];
}

/** The number of hosts for plain ssh, which contacts them sequentially. */
const ALONE = 20;

/** Returns the hosts' CPU time so far, in ms. OpenSSH waits for its child processes, so it accumulates their time. */
function hostsMs(pid: number): number {
  const [, ticks = ''] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ');
  const [user = 0, system = 0] = ticks.split(' ').slice(13, 15).map(Number);
  return (user + system) * 10;
}

/** Runs the comparison. One OpenSSH server listens on all of 127/8 in a separate network namespace. */
export async function compareExec({ hosts, rounds, window, programs }: ExecChoice): Promise<void> {
  const line = commandLine('driver: generic\n');
  const at = { cwd: line.folder, env: line.env };
  await measured(belt('cluster', 'new', 'site'), at);
  const key = path.join(line.folder, '.belt/site/ssh_key');
  const authorizedKeys = [readFileSync(`${key}.pub`, 'utf8').trim()];
  // Disable sshd's re-exec for each connection, because the hosts share this computer with the clients.
  await using sshd = await startSshd({ authorizedKeys, addresses: ['0.0.0.0'], words: ['-r'] });
  const addresses = Array.from(
    { length: hosts },
    (_, index) => `127.50.${1 + Math.floor(index / 250)}.${1 + (index % 250)}`,
  );
  const listed = addresses.map((address) => `${sshd.user}@${address}:${sshd.port}`);
  // One listener has a backlog of 128 connections, and the hosts are slow when they share two cores.
  const block = `  concurrency: 64\n  timeout: 60\n  hosts: ${JSON.stringify(listed)}\n`;
  writeFileSync(path.join(line.folder, '.belt.yml'), `driver: generic\ngeneric:\n${block}`);
  writeFileSync(path.join(line.folder, 'hosts'), addresses.map((address) => `${address}\n`).join(''));
  const all = `node[1:${hosts}]`;
  const exec = belt('exec', all, '--concurrency', String(window), '--', 'true');
  await measured(belt('create', 'any', all, '--yes'), at);
  // The first connection pins the host keys.
  await measured(exec, at);
  const ssh = `-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o Port=${sshd.port} -o User=${sshd.user} -o IdentityFile=${key}`;
  const pssh = ssh.replaceAll('-o ', '-O ').split(' ');
  const psshFlags = ['-p', String(window), '-t', '120', '-h', 'hosts', ...pssh];
  const variants: Readonly<Record<string, readonly string[]>> = {
    belt: exec,
    ssh: ['sh', '-c', `for host in $(head -n ${ALONE} hosts); do ssh -n ${ssh} $host true; done`],
    pssh: ['parallel-ssh', ...psshFlags, 'true'],
    'pssh, belt’s key exchange': ['parallel-ssh', ...psshFlags, '-O', 'KexAlgorithms=curve25519-sha256', 'true'],
    ansible: [
      'ansible',
      'all',
      '-i',
      'hosts',
      '-f',
      String(window),
      '-m',
      'raw',
      '-a',
      'true',
      `--ssh-common-args=${ssh}`,
    ],
  };
  const took = new Map<string, (Cost & { readonly hostsMs: number })[]>();
  for (let round = 0; round < rounds; round += 1)
    for (const [name, words] of Object.entries(variants)) {
      if (!programs.includes(name.split(',')[0] as string)) continue;
      const before = hostsMs(sshd.pid);
      const cost = await measured(words, at);
      took.set(name, [...(took.get(name) ?? []), { ...cost, hostsMs: hostsMs(sshd.pid) - before }]);
    }
  row('exec', 'hosts', 'wall, s', 'client CPU, s', 'peak, MB', 'client CPU per host, ms', 'server CPU per host, ms');
  row(...Array.from({ length: 7 }, () => '---'));
  for (const [name, costs] of took) {
    const median = costs.toSorted((a, b) => a.wallMs - b.wallMs)[costs.length >> 1] as (typeof costs)[number];
    const count = name === 'ssh' ? ALONE : hosts;
    const each = [median.cpuMs, median.hostsMs].map((ms) => (ms / count).toFixed(1));
    row(name, String(count), ...formatCost(median), ...each);
  }
  line.remove();
}
