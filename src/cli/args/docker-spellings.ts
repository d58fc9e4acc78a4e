/** Docker's names for belt commands and flags. Pure. */
import { LOG_LINES_MAX } from '../../input/limits.ts';
import type { CommandEntry, OptionSpecs } from './command.ts';

/** Aliases that run like their command. The main help does not list them. */
export const DOCKER_SPELLINGS: ReadonlyMap<string, string> = new Map([
  ['node ls', 'swarm nodes'],
  ['node list', 'swarm nodes'],
  ['node rm', 'swarm remove'],
  ['swarm rm', 'swarm remove'],
  ...['drain', 'activate', 'promote', 'demote', 'remove', 'label'].map(
    (verb) => [`node ${verb}`, `swarm ${verb}`] as const,
  ),
  ...['stack', 'service', 'image', 'volume'].map((group) => [`${group} list`, `${group} ls`] as const),
  ['stack up', 'stack deploy'],
  ['stack remove', 'stack rm'],
  ['volume remove', 'volume rm'],
]);

/** The entries of the node group, under the names that Docker uses. */
export const nodeCommands = (entries: readonly CommandEntry[]): CommandEntry[] =>
  [...DOCKER_SPELLINGS]
    .filter(([path]) => /^node (?!list|remove)/.test(path))
    .flatMap(([path, target]) => entries.filter((entry) => entry.path === target).map((entry) => ({ ...entry, path })));

/** Flags of `docker stack deploy` that request what belt always does. */
const IMPLIED_BY_DEPLOY = /^--(with-registry-auth|prune|detach=false)$/;

/** Translates Docker's flags. `-f` never means `--force`, which accepts more risks than Docker's flag. */
export function translateDockerFlags(path: string, options: OptionSpecs, args: readonly string[]): string[] {
  const aliases = Object.values(options).flatMap(({ alias = [] }) => alias);
  return args.flatMap((word, at) => {
    if (word === '-f' && Object.hasOwn(options, 'filter') && !aliases.includes('f')) return '--filter';
    if (path.endsWith('deploy') && IMPLIED_BY_DEPLOY.test(word)) return [];
    const assignment = word === 'all' ? `${args[at - 1]}=all` : word;
    const isAllLines = aliases.includes('tail') && /^(--tail|--lines|-n)=all$/.test(assignment);
    return isAllLines ? word.replace(/all$/, String(LOG_LINES_MAX)) : word;
  });
}

/** The belt command for the arguments of `docker node update`, or null if no single command does the same. */
export function translateNodeUpdate(args: readonly string[]): { path: string; after: string[] } | null {
  const words = args.flatMap((word) => /^(--[a-z-]+)=(.*)$/.exec(word)?.slice(1) ?? word);
  const isChange = (word = ''): boolean => /^--(availability|label-add|label-rm|role)$/.test(word);
  const valuesOf = (flag: string): string[] => words.filter((_, at) => words[at - 1] === flag);
  const rest = words.filter((word, at) => !isChange(word) && !isChange(words[at - 1]));
  const labels = [
    ...valuesOf('--label-add').map((label) => (label.includes('=') ? label : `${label}=`)),
    ...valuesOf('--label-rm').map((key) => `${key}-`),
  ];
  const [first, ...others] = [
    ...valuesOf('--availability').map((value) => ({ path: 'swarm availability', after: [value, ...rest] })),
    ...valuesOf('--role').map((role) => (role === 'manager' ? { path: 'swarm promote', after: rest } : null)),
    ...(labels.length === 0 ? [] : [{ path: 'swarm label', after: [...rest, ...labels] }]),
  ];
  return others.length === 0 ? (first ?? null) : null;
}
