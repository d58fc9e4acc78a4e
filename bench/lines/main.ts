/**
 * Measures commands with thousands of machines, on `local` and on the cloud fakes. Also compares `exec` with pssh and
 * Ansible on a thousand hosts served by one OpenSSH server. See README.md.
 */
import { statSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { commandLine, type CommandLine } from '../../test/clouds/command-line.ts';
import { EVERY_CLOUD } from '../../test/clouds/every-cloud.ts';
import { compareExec } from './exec.ts';
import { measureJoin } from './live.ts';
import { belt, measureCommand, PROGRAM, row, formatCost } from './measure-command.ts';
import { guard } from './guard.ts';
import { compareDaily } from './daily.ts';
import { OWN_MACHINES } from '../../test/shared-cache.ts';

const { values } = parseArgs({
  options: {
    machines: { type: 'string', default: '5000' },
    hosts: { type: 'string', default: '1000' },
    rounds: { type: 'string', default: '3' },
    /** The number of hosts that each of the three programs contacts concurrently. */
    window: { type: 'string', default: '50' },
    /** Processes that the workers' agents share. */
    shared: { type: 'string', default: '8' },
    /** The programs to compare in the `exec` benchmark. */
    programs: { type: 'string', default: 'belt,ssh,pssh,ansible' },
    /** The earlier build for the parts `guard` and `daily`. */
    baseline: { type: 'string', default: PROGRAM },
    parts: { type: 'string', default: 'local,agents,apply,digitalocean,ec2,azure,openstack,exec' },
  },
});
const [machines, hosts, rounds, concurrency] = [values.machines, values.hosts, values.rounds, values.window].map(
  Number,
) as [number, number, number, number];

async function measureCommands(
  title: string,
  cli: CommandLine,
  commands: readonly (readonly string[])[],
): Promise<void> {
  try {
    for (const args of commands) {
      const cost = await measureCommand(belt(...args), { cwd: cli.folder, env: cli.env });
      const state = statSync(path.join(cli.folder, '.belt/default/state.json')).size;
      row(title, args.join(' '), ...formatCost(cost), (state / 1e6).toFixed(1));
    }
  } finally {
    cli.remove();
  }
}

/** The commands to run on `node[1:N]`, from creation to removal. */
const lifecycle = (...middle: readonly (readonly string[])[]): string[][] => [
  ['create', '512mb', `node[1:${machines}]`, '--yes'],
  ['ls'],
  ['status', `node[1:${machines}]`],
  ...middle.map((args) => [...args]),
  ['rm', `node[1:${machines}]`, '--yes'],
];

async function onLocal(): Promise<void> {
  const execCommands = [['exec', `node[1:${Math.min(machines, 1000)}]`, '--', 'true']];
  await measureCommands('local', commandLine('driver: local\n', OWN_MACHINES), lifecycle(...execCommands));
}

/** Settings that effectively disable belt's rate limiting for each cloud. */
const UNLIMITED = {
  digitalocean: ['calls_per_hour: 1000000', 'calls_per_minute: 100000'],
  ec2: ['limit_scale: 1000'],
  azure: ['limit_scale: 1000'],
  openstack: ['calls_per_second: 1000'],
} as const;

async function onCloud(name: keyof typeof EVERY_CLOUD): Promise<void> {
  const cloud = await EVERY_CLOUD[name](1000);
  try {
    cloud.limitTo?.(2 * machines);
    const block = ['allow_from: [203.0.113.7]', ...UNLIMITED[name], ...cloud.block]
      .map((text) => `  ${text}\n`)
      .join('');
    await measureCommands(
      name,
      commandLine(`driver: ${name}\nregion: ${cloud.region}\n${name}:\n${block}`, cloud.env),
      lifecycle(),
    );
  } finally {
    await cloud.close();
  }
}

if (process.env['BELT_BENCH_APART'] === undefined && /agents|apply|exec|guard/.test(values.parts)) {
  const args = ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
  const ownCommand = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  process.execve?.('/usr/bin/unshare', [...args, ...ownCommand], { ...process.env, BELT_BENCH_APART: '1' } as never);
}
row('target', 'command', 'wall, s', 'CPU, s', 'peak, MB', 'state, MB');
row(...Array.from({ length: 6 }, () => '---'));
for (const part of values.parts.split(',')) {
  if (part === 'local') await onLocal();
  else if (part === 'agents' || part === 'apply')
    await measureJoin({ workers: machines, hosts: Number(values.shared), applies: part === 'apply' });
  else if (part === 'guard')
    await guard(values.baseline, rounds, { workers: machines, hosts: Number(values.shared), applies: false });
  else if (part === 'daily') await compareDaily(values.baseline, machines);
  else if (part === 'exec') await compareExec({ hosts, rounds, concurrency, programs: values.programs.split(',') });
  else await onCloud(part as keyof typeof EVERY_CLOUD);
}
