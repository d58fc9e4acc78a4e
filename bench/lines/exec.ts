/** Compares `exec` with ssh, pssh and Ansible. One OpenSSH server acts as all hosts. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { commandLine } from '../../test/clouds/command-line.ts';
import { startSshd } from '../../test/ssh/sshd.ts';
import { belt, type Cost, measureCommand, row, formatCost } from './measure-command.ts';
import { OWN_MACHINES } from '../../test/shared-cache.ts';

export interface ExecOptions {
  readonly hosts: number;
  readonly rounds: number;
  /** The number of hosts contacted concurrently. */
  readonly concurrency: number;
  readonly programs: readonly string[];
}

/** The number of hosts for plain ssh, which contacts them sequentially. */
const SEQUENTIAL_HOSTS = 20;

/** Returns the hosts' CPU time so far, in ms. OpenSSH waits for its child processes, so it accumulates their time. */
function hostsMs(pid: number): number {
  const [, ticks = ''] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ');
  const [user = 0, system = 0] = ticks.split(' ').slice(13, 15).map(Number);
  return (user + system) * 10;
}

/** Runs the comparison. One OpenSSH server listens on all of 127/8 in a separate network namespace. */
export async function compareExec({ hosts, rounds, concurrency, programs }: ExecOptions): Promise<void> {
  const cli = commandLine('driver: generic\n', OWN_MACHINES);
  const spawnOptions = { cwd: cli.folder, env: cli.env };
  await measureCommand(belt('cluster', 'new', 'site'), spawnOptions);
  const key = path.join(cli.folder, '.belt/site/ssh_key');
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
  writeFileSync(path.join(cli.folder, '.belt.yml'), `driver: generic\ngeneric:\n${block}`);
  writeFileSync(path.join(cli.folder, 'hosts'), addresses.map((address) => `${address}\n`).join(''));
  const all = `node[1:${hosts}]`;
  const exec = belt('exec', all, '--concurrency', String(concurrency), '--', 'true');
  await measureCommand(belt('create', 'any', all, '--yes'), spawnOptions);
  // The first connection pins the host keys.
  await measureCommand(exec, spawnOptions);
  const ssh = `-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o Port=${sshd.port} -o User=${sshd.user} -o IdentityFile=${key}`;
  const pssh = ssh.replaceAll('-o ', '-O ').split(' ');
  const psshFlags = ['-p', String(concurrency), '-t', '120', '-h', 'hosts', ...pssh];
  const variants: Readonly<Record<string, readonly string[]>> = {
    belt: exec,
    'belt, access': belt('access'),
    ssh: ['sh', '-c', `for host in $(head -n ${SEQUENTIAL_HOSTS} hosts); do ssh -n ${ssh} $host true; done`],
    pssh: ['parallel-ssh', ...psshFlags, 'true'],
    'pssh, belt’s key exchange': ['parallel-ssh', ...psshFlags, '-O', 'KexAlgorithms=curve25519-sha256', 'true'],
    ansible: [
      'ansible',
      'all',
      '-i',
      'hosts',
      '-f',
      String(concurrency),
      '-m',
      'raw',
      '-a',
      'true',
      `--ssh-common-args=${ssh}`,
    ],
  };
  const results = new Map<string, (Cost & { readonly hostsMs: number })[]>();
  for (let round = 0; round < rounds; round += 1)
    for (const [name, argv] of Object.entries(variants)) {
      if (!programs.includes(name.split(',')[0] as string)) continue;
      const before = hostsMs(sshd.pid);
      const cost = await measureCommand(argv, spawnOptions);
      results.set(name, [...(results.get(name) ?? []), { ...cost, hostsMs: hostsMs(sshd.pid) - before }]);
    }
  row('exec', 'hosts', 'wall, s', 'client CPU, s', 'peak, MB', 'client CPU per host, ms', 'server CPU per host, ms');
  row(...Array.from({ length: 7 }, () => '---'));
  for (const [name, costs] of results) {
    const median = costs.toSorted((a, b) => a.wallMs - b.wallMs)[costs.length >> 1] as (typeof costs)[number];
    const count = name === 'ssh' ? SEQUENTIAL_HOSTS : hosts;
    const perHost = [median.cpuMs, median.hostsMs].map((ms) => (ms / count).toFixed(1));
    row(name, String(count), ...formatCost(median), ...perHost);
  }
  cli.remove();
}
