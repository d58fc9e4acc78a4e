/** Links each consequence to its cause, so that a report asks for one repair. Pure. */
import { cmd, formatCommand, RECOVER } from '../../hint.ts';
import { isInScope, type Problem } from './problem.ts';

/** The scopes of consequences, and the IDs that explain them. `*` is the name of the problem's subject. */
const RULES: readonly (readonly [consequences: readonly string[], causes: readonly string[]])[] = [
  [['node/*', 'agent/*/certificate', 'agent/*/renewal'], ['clock/*']],
  [
    ['agent/*/low-disk-space', 'agent/*/read-only-disk', 'agent/*/swarm-growth', 'agent/*/raft', 'engine/*'],
    ['disk/*'],
  ],
  [
    ['agent/*/engine', 'swarm/former-manager/*'],
    ['engine/*', 'docker'],
  ],
  [['engine/*', 'swarm/docker-state', 'controller/check', 'controller/duty', 'domains/unchecked', 'check'], ['docker']],
];

/** Consequences without a subject, and the scope in which any problem explains them. */
const ANY_IN_SCOPE: Readonly<Record<string, string>> = {
  'controller/duty/image-pruning': 'disk',
  'swarm/docker-state': 'engine',
  docker: 'swarm/locked',
  'swarm/quorum-at-risk': 'datacenter',
};

function directCause({ id, subject, cause }: Problem, open: ReadonlyMap<string, Problem>): Problem | undefined {
  const named = (ids: readonly string[]): string[] => ids.map((one) => one.replace('*', subject?.name ?? ''));
  const candidates = RULES.flatMap(([consequences, causes]) =>
    isInScope(id, named(consequences)) ? named(causes) : [],
  );
  const found = [cause ?? '', ...candidates].find((one) => open.has(one));
  if (found !== undefined) return open.get(found);

  const scope = ANY_IN_SCOPE[id];
  return scope === undefined ? undefined : [...open.values()].find((one) => isInScope(one.id, [scope]));
}

/** The repair of one node or volume is no way out of a lost datacenter, and may do harm. */
function ofDatacenter(problem: Problem, { id, subject, commands }: Problem): Problem {
  const message = isInScope(problem.id, ['data'])
    ? `The current copy of ${problem.subject?.name} is in ${subject?.name}`
    : problem.message;
  return { ...problem, message, commands, cause: id };
}

/** The advice for an unreachable node is `belt recover`, which also starts it. Its consequences must not compete. */
function ofNode(problem: Problem, { id, subject }: Problem): Problem {
  const start = formatCommand(cmd`belt start ${subject?.name ?? ''}`);
  // The node may still serve its data. `belt recover` only uses a backup once the machine is gone or fenced.
  const competes = (line: string): boolean => line === start || line.startsWith('belt backup restore --volume ');
  return {
    ...problem,
    message: problem.message.replace(`${start} `, `${formatCommand(RECOVER)} `),
    commands: problem.commands.map((command) => (competes(formatCommand(command)) ? RECOVER : command)),
    cause: id,
  };
}

/** Sets `cause` to the open problem at the root of each chain. A cause that a check has suggested comes first. */
export function withCauses(problems: readonly Problem[]): Problem[] {
  const open = new Map(problems.map((problem) => [problem.id, problem]));
  const rootOf = (problem: Problem): string => {
    const cause = directCause(problem, open);
    return cause === undefined ? problem.id : rootOf(cause);
  };

  return problems.map((problem) => {
    const { cause: _suggested, ...own } = problem;
    const root = open.get(rootOf(problem)) as Problem;
    if (root.id === problem.id) return own;
    if (isInScope(root.id, ['datacenter'])) return ofDatacenter(own, root);
    return isInScope(root.id, ['node']) ? ofNode(own, root) : { ...own, cause: root.id };
  });
}
