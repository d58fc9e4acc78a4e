/**
 * `belt docker …`: the whole line, stdin, terminal, signals and exit code to docker on the active machine, or on those
 * of `--host RANGE`. What lacks an engine is bootstrapped first; a `swarm join` without a token and a `swarm init`
 * without an address are completed, and said; a swarm made or joined by hand is made known to the agents.
 */
import { noticeDockerKeys } from '../../operations/access/notice-keys.ts';
import { dockerMachines, hasActive } from '../../operations/docker/docker-machines.ts';
import { dockerOnMany, dockerOnOne } from '../../operations/docker/docker-command.ts';
import { localFileHint } from '../../operations/docker/local-files.ts';
import { combinedExit, exitCodeOf } from '../../ssh/exit-code.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { byMachine, exitOf, processStreams, warnAboutUnreachable } from '../run-on-machines.ts';

export const command = defineCommand({
  examples: [
    'belt docker ps',
    "belt --host 'node[1:4]' docker pull nginx",
    'belt docker service create --name web --replicas 4 -p 80:80 nginx',
  ],
  async run(ctx, { rest: words }) {
    const isHelp = words.length === 1 && ['--help', '-h', 'help'].includes(words[0] ?? '');
    if (isHelp && ctx.flags.host === undefined && !hasActive(ctx)) return help(ctx);
    const machines = await dockerMachines(ctx, ctx.flags.host, words);
    const names = machines.map(({ name }) => name);
    const [first, ...others] = machines;
    if (first === undefined || others.length > 0) {
      const outcomes = await dockerOnMany(ctx, words, machines, byMachine(ctx, names));
      warnAboutUnreachable(ctx, outcomes);
      return combinedExit(outcomes.map((outcome) => (outcome.ok ? exitCodeOf(outcome.value) : null)));
    }
    return exitOf(ctx, async () => {
      const rotates = words.includes('swarm') && words.some((word) => word.startsWith('--rotate'));
      if (rotates) await noticeDockerKeys(ctx);
      const status = await dockerOnOne(ctx, words, first, processStreams(), byMachine(ctx, names));
      if (rotates) await noticeDockerKeys(ctx);
      const missed = exitCodeOf(status) === 0 ? null : localFileHint(words, first.name, ctx.ports.cwd);
      if (missed !== null) ctx.ui.note(missed);
      return status;
    });
  },
});

/** What can be said of a docker line before any machine is active; with one, docker's own help goes through. */
function help(ctx: Context): void {
  for (const line of [
    'Usage: belt [--host RANGE] docker [ARGS…]',
    '',
    'Run a docker command on the active machine, or on the machines of --host',
    '',
    ...(command.examples ?? []).map((example) => `  ${example}`),
    '',
    'Without an active machine (belt active NAME), belt uses a reachable manager.',
    'Arguments and stdin are passed on unchanged. stack deploy reads its Compose file on this computer, and',
    'requires a local docker client if the file uses variables or other files.',
  ])
    ctx.ui.line(line);
}
