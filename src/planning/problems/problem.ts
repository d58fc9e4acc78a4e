/** What is wrong with a cluster, as status, doctor, the dashboard, metrics, notifications and hooks report it. Pure. */
import { type Command, formatCommand } from '../../hint.ts';

/** The most severe first. A `notice` is a risk that has no effect yet. */
export const SEVERITIES = ['critical', 'warning', 'notice'] as const;
export type Severity = (typeof SEVERITIES)[number];

export interface Subject {
  /** Such as `node`, `service` or `volume`. */
  readonly kind: string;
  readonly name: string;
}

export interface Problem {
  /** Stays the same while the problem lasts, such as `service/shop_db`. */
  readonly id: string;
  readonly severity: Severity;
  /** Null for the whole cluster. */
  readonly subject: Subject | null;
  readonly message: string;
  /** Alternative commands that fix or investigate the problem, the most useful first. */
  readonly commands: readonly Command[];
  /** The ID of the open problem that this one follows from. */
  readonly cause?: string | undefined;
}

/** What a check has seen. */
export interface CheckResult {
  readonly problems: readonly Problem[];
  /** The scopes that the check could not see. */
  readonly unknown?: readonly string[];
  /** What kept the check from looking, one sentence each. Unlike `unknown`, this fails a verdict. */
  readonly unchecked?: readonly string[];
  /** When the work in a scope last succeeded, in ms since 1970. A problem that began later is not known to be gone. */
  readonly succeededAt?: Readonly<Record<string, number>>;
}

/** What all checks have seen. */
export interface Observation extends CheckResult {
  /** The scopes of the checks that ran. */
  readonly checked: readonly string[];
}

/** A scope is an ID and all IDs below it: `node` contains `node/web1`. */
export const isInScope = (id: string, scopes: readonly string[]): boolean =>
  scopes.some((scope) => id === scope || id.startsWith(`${scope}/`));

/** Whether a check would have reported the problem `id`, which began at `since`, if the problem still existed. */
export function wasChecked({ checked, unknown = [], succeededAt = {} }: Observation, id: string, since = 0): boolean {
  const isUnproven = Object.entries(succeededAt).some(([scope, at]) => at < since && isInScope(id, [scope]));
  return isInScope(id, checked) && !isInScope(id, unknown) && !isUnproven;
}

/** Whether a problem that is missing from `observed` has ended. Nothing about an unreachable node can be checked. */
export function isKnownGone(
  observed: Observation,
  {
    id,
    subject,
    since,
  }: { readonly id: string; readonly subject?: Subject | null | undefined; readonly since?: number },
): boolean {
  const isHidden = subject?.kind === 'node' && observed.problems.some((one) => one.id === `node/${subject.name}`);
  return !isHidden && wasChecked(observed, id, since);
}

export function warning(id: string, message: string, command: Command, subject: Subject | null = null): Problem {
  return { id, severity: 'warning', subject, message, commands: [command] };
}

/** A command that belt has already quoted for a shell. */
export const shellLine = (line: string): Command => [{ shell: line }];

export const firstCommand = ({ commands }: Pick<Problem, 'commands'>): string =>
  formatCommand(commands[0] ?? ['belt', 'swarm', 'status']);

/** The message and the first command, as one line of a list of warnings. */
export const problemLine = (problem: Problem): string =>
  `${problem.message.replace(/\.$/, '')}. Run: ${firstCommand(problem)}`;

export interface ProblemDocument extends Omit<Problem, 'commands'> {
  readonly commands: readonly string[];
}

export const problemDocument = (problem: Problem): ProblemDocument => ({
  ...problem,
  commands: problem.commands.map(formatCommand),
});
