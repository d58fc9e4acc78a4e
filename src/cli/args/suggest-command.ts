/** Suggests a command for an unknown one. It never suggests a destructive command. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import type { CommandEntry } from './command.ts';
import { DESTRUCTIVE } from '../../hint.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import { translateNodeUpdate } from './docker-spellings.ts';

/** Flags that make a command destructive. They are never suggested for a typo. */
export const DESTRUCTIVE_FLAGS: ReadonlySet<string> = new Set([
  'force',
  'remove',
  'revoke',
  'rotate',
  'reset',
  'dissolve',
  'allow-data-loss',
  'allow-lockout',
  'allow-quorum-loss',
]);

/**
 * belt's names for commands of docker, docker-machine, kubectl, Terraform and the original belt (2016). Null marks a destructive
 * command.
 */
const ALIASES: Readonly<Record<string, string | null>> = {
  list: 'ls',
  ps: 'stack ps',
  history: 'stack history',
  releases: 'stack history',
  rollback: 'stack rollback --dry-run',
  machine: 'ls',
  machines: 'ls',
  inspect: 'ls --json',
  info: 'status',
  show: 'status',
  new: 'cluster new',
  clusters: 'cluster ls',
  config: 'cluster config',
  set: 'cluster update',
  update: 'cluster update',
  node: 'swarm nodes',
  nodes: 'swarm nodes',
  form: 'swarm form',
  join: 'swarm join',
  promote: 'swarm promote',
  token: 'swarm token',

  label: 'swarm label',
  drain: 'swarm drain',
  scp: 'cp',
  run: 'exec',
  provision: 'bootstrap',
  shell: 'ssh',
  url: 'env',
  upgrade: 'swarm upgrade',
  'regenerate-certs': 'certs renew',
  up: 'deploy',
  adopt: 'swarm adopt',
  setup: 'swarm adopt',
  secrets: 'stack env',
  scale: 'group scale',
  resume: 'unpause',
  cordon: 'swarm availability pause',
  uncordon: 'swarm activate',
  activate: 'swarm activate',
  reboot: null,
  delete: null,
  remove: null,
  terminate: null,
  // Only the help of a destructive command is suggested.
  down: 'stack rm --help',
  ...Object.fromEntries(
    ['reset', 'teardown', 'swarm destroy', 'cluster destroy'].map((habit) => [habit, 'destroy --help']),
  ),
  leave: null,
  restore: 'backup restore --help',
  validate: 'plan',
  diff: 'plan',
  preview: 'plan',
  refresh: 'plan',
  output: 'ls --json',
  import: 'swarm adopt --help',
  taint: 'swarm replace --help',
  workspace: 'cluster --help',
  ...Object.fromEntries(
    'container images volume secret compose build pull push events system'
      .split(' ')
      .map((word) => [word, `docker ${word}`]),
  ),
  'cluster add': 'cluster new',
  'cluster create': 'cluster new',
  'cluster select': 'cluster use',
  'cluster switch': 'cluster use',
  'cluster get': 'cluster config',
  'cluster info': 'cluster config',
  'cluster show': 'cluster config',
  'cluster set': 'cluster update',
  'swarm ls': 'swarm nodes',
  'swarm list': 'swarm nodes',
  'swarm ps': 'swarm nodes',
  'swarm info': 'swarm status',
  'swarm show': 'swarm status',
  'swarm create': 'swarm form',
  'swarm new': 'swarm form',
  'swarm start': 'swarm form',
  'swarm join-token': 'swarm token',
  'swarm unlock': 'docker swarm unlock',
  'certs add': 'certs operator',
  'certs create': 'certs operator',
  'certs new': 'certs operator',
  'group list': 'group ls',
  'stack services': 'service ls',
  ...Object.fromEntries(
    [
      'service create',
      'service inspect',
      'service update',
      'service scale',
      'image pull',
      'image inspect',
      'node inspect',
      'node ps',
    ].map((path) => [path, `docker ${path}`]),
  ),
};

/** Destructive docker subcommands and flags. */
const DESTRUCTIVE_DOCKER_ARG = /^(rm|remove|prune|kill|stop|down|leave|rollback|update|scale|demote|--force|-f)$/;

interface CommandMatch {
  readonly path: string;
  readonly after: readonly string[];
}

/**
 * The error for `typed`, which is none of `entries` (all commands, or those of one group). The suggestion keeps the
 * arguments in `after`.
 */
export function unknownCommand(
  typed: readonly string[],
  after: readonly string[],
  entries: readonly CommandEntry[],
): BeltError {
  const words = typed.join(' ');
  const match = closestCommand(words, after, entries);
  if (match === null)
    return new BeltError('usage', `Unknown command '${words}'`, { hint: cmd`belt ${typed.slice(0, -1)} --help` });
  const [first = '', ...others] = match.after;
  const lacksSeparator = match.path === 'exec' && others.length > 0 && !/^-/.test(first) && !others.includes('--');
  const hint = verbatim(cmd`belt ${match.path.split(' ')} ${lacksSeparator ? [first, '--', ...others] : match.after}`);
  return new BeltError('usage', `Unknown command '${words}'. Did you mean '${match.path}'?`, { hint });
}

function closestCommand(
  input: string,
  after: readonly string[],
  entries: readonly CommandEntry[],
): CommandMatch | null {
  const typed = input.toLowerCase();
  const [verb, ...others] = after;
  // Skip a repeated program name, or docker-machine, which has the same verbs.
  if (/^(belt|(docker-)?machines?)$/.test(typed) && verb !== undefined && !verb.startsWith('-'))
    return closestCommand(verb, others, entries);
  if (typed === 'node update') return translateNodeUpdate(after);
  if (typed === 'stack services' && verb !== undefined && !verb.startsWith('-'))
    return { path: 'service ls', after: ['--filter', `stack=${verb}`, ...others] };
  const alias = Object.hasOwn(ALIASES, typed) ? ALIASES[typed] : undefined;
  // Other verbs for nodes, such as `node upgrade`.
  if (typed.startsWith('node ') && alias === undefined)
    return closestCommand(typed.replace('node', 'swarm'), after, entries);
  // The arguments of another tool's command may mean something else to belt.
  if (alias === 'destroy --help' || (typed === 'delete' && verb === undefined))
    return { path: 'destroy --help', after: [] };
  if (alias === null) return null;
  if (alias?.startsWith('docker '))
    return {
      path: alias,
      after:
        after.some((word) => DESTRUCTIVE_DOCKER_ARG.test(word)) ||
        DESTRUCTIVE_DOCKER_ARG.test(typed.split(' ')[1] ?? '')
          ? ['--help']
          : after,
    };
  if (alias !== undefined) return { path: alias, after };
  const paths = entries.map(({ path }) => path);
  if (!typed.includes(' ')) return correctFirstWord(typed, after, paths);
  return isDestructiveVerb(typed.split(' ')[1]) ? null : closestSafeCommand(typed, after, paths);
}

/** Whether the verb is destructive elsewhere. Such a verb is not a typo of a harmless one. */
function isDestructiveVerb(verb = ''): boolean {
  return DESTRUCTIVE.has(verb) || (Object.hasOwn(ALIASES, verb) && ALIASES[verb] === null);
}

/** Corrects the first word to the closest command or group, then the second word within that group. */
function correctFirstWord(word: string, after: readonly string[], all: readonly string[]): CommandMatch | null {
  const match = closest(word, [...new Set(all.map((path) => path.split(' ')[0] ?? ''))]);
  if (match === null) return null;
  const inGroup = all.filter((path) => path.startsWith(`${match} `));
  const [second, ...rest] = after;
  if (inGroup.length === 0 || (second === undefined && all.includes(match)))
    return closestSafeCommand(match, after, all);
  if (second === undefined || second.startsWith('-') || isDestructiveVerb(second))
    return { path: match, after: ['--help'] };
  return (
    closestSafeCommand(`${match} ${second}`, rest, inGroup) ??
    (all.includes(match) ? closestSafeCommand(match, after, all) : null)
  );
}

/** The command closest to `typed`, or null if there is none or it is destructive. */
function closestSafeCommand(typed: string, after: readonly string[], known: readonly string[]): CommandMatch | null {
  const match = known.includes(typed) ? typed : closest(typed, known);
  return match === null || DESTRUCTIVE.has(match) ? null : { path: match, after };
}
