/** What is wrong with the cluster, the most severe first, each with commands to run. Pure. */
import { type BeltError, cmd } from '../../../errors.ts';
import { type Command, formatCommand, withoutDestructive, withoutPlaceholders } from '../../../hint.ts';
import { RECOVER } from '../../../hint.ts';
import { compressNames } from '../../../range/compress.ts';
import { counted } from '../../../range/counted.ts';
import { hasQuorum } from '../../../planning/swarm/survey.ts';
import type { Managers, Service } from '../cluster/read-swarm.ts';
import type { Observed } from '../cluster/watcher.ts';
import type { NodeView, Problem, QuorumView, Severity } from '../model.ts';
import { DOWN } from './nodes.ts';
import { problemView } from './problem-view.ts';
import { isInScope, SEVERITIES } from '../../../planning/problems/problem.ts';
import { isAlmostFull } from '../../../planning/images/disk-space.ts';
import { fullDisk } from '../../images/problems.ts';
import { leaderCheck } from '../../status/problems.ts';

/** Only the dashboard follows the nodes' memory. It reports a node from this percentage. */
const MEMORY_FULL = 95;
const DISKS_MAX = 20;
const SERVICES_MAX = 20;
const CHECKED_MAX = 100;

export interface Facts {
  readonly observed: Observed;
  readonly nodes: readonly NodeView[];
  readonly quorum: QuorumView | null;
  /** Why the last read of a source failed. */
  readonly errors: { readonly [Name in 'machines' | 'managers' | 'services' | 'doctor']: BeltError | null };
  /** A read-only certificate has no access to Docker's API. */
  readonly isReader: boolean;
}

export function problemViews(facts: Facts): Problem[] {
  const { observed, errors } = facts;
  const isManaged = errors.managers === null && observed.managers?.error === null;
  const all = [
    ...managerProblems(facts),
    ...nodeProblems(facts),
    ...diskProblems(facts),
    ...(errors.services === null ? serviceProblems(observed.services ?? []) : []),
    ...(errors.services !== null && isManaged && !facts.isReader
      ? [
          problem(
            'docker',
            'critical',
            'Failed to check the services',
            [cmd`belt swarm status`, cmd`belt docker service ls`],
            errors.services.message,
          ),
        ]
      : []),
    ...(observed.checks?.problems ?? []).slice(0, CHECKED_MAX).map(problemView),
    ...setupNotices(facts),
    ...(errors.doctor === null ? (observed.doctor ?? []) : []),
  ];
  const unique = [...new Map(all.map((one) => [one.id, one])).values()];
  return SEVERITIES.flatMap((severity) => unique.filter((one) => one.severity === severity));
}

/** `id` is one of the documented problem IDs, and never comes from a message. */
function problem(
  id: string,
  severity: Severity,
  title: string,
  commands: readonly Command[],
  detail: string | null = null,
  subject: Problem['subject'] = null,
): Problem {
  return { id, severity, title, detail, commands: commands.map(formatCommand), subject };
}

function fromError(severity: Severity, { code, message, hint }: BeltError): Problem {
  const commands = (hint?.commands ?? []).map((command) => withoutPlaceholders(withoutDestructive(command)));
  const fallback = commands.length === 0 ? [cmd`belt swarm status`] : commands;
  return problem(code, severity, message, fallback, hint?.text ?? null);
}

function managerProblems({ observed: { managers }, errors }: Facts): Problem[] {
  const failure = errors.machines ?? errors.managers;
  if (failure !== null) return [fromError('critical', failure)];
  if (managers === null) return [];

  const { survey, error } = managers;
  if (error === null) return leaderProblems(managers);
  if (!hasQuorum(survey)) return [fromError('critical', error)];
  return [
    problem('swarm/leader', 'warning', 'The managers have no working leader', [cmd`belt swarm status`], error.message),
  ];
}

/** The risks that follow from an unreachable manager are reported with that manager. */
function leaderProblems({ status }: Managers): Problem[] {
  if (status === null) return [];
  const isDegraded = status.managers.some((manager) => manager.status === 'unreachable');
  const implied = isDegraded ? ['swarm/quorum-at-risk', 'swarm/datacenter'] : [];
  return leaderCheck
    .run({ status })
    .problems.filter(({ id }) => !isInScope(id, implied))
    .map(problemView);
}

const nodeOf = ([name, ...more]: readonly string[]): Problem['subject'] =>
  name === undefined || more.length > 0 ? null : { kind: 'node', name };

function nodeProblems({ observed, nodes, quorum, errors, isReader }: Facts): Problem[] {
  /** One problem for all nodes that match, with their range in its ID. */
  const about = (
    scope: string,
    matches: (node: NodeView) => boolean,
    describe: (label: string, range: string, names: string[]) => [title: string, Command[], detail?: string | null],
  ): Problem[] => {
    const names = nodes.filter(matches).map(({ name }) => name);
    if (names.length === 0) return [];
    const range = compressNames(names);
    const [title, commands, detail] = describe(range.length > 40 ? counted(names.length, 'node') : range, range, names);
    return [problem(`${scope}/${range}`, 'warning', title, commands, detail, nodeOf(names))];
  };
  const unreachable = (role: NodeView['role'], detail: string | null): Problem[] =>
    about(
      'node',
      (node) => node.role === role && node.state === 'down' && node.reason !== DOWN.engine,
      (label, range, names) => {
        const noun = role === 'manager' ? 'Manager' : 'Worker';
        const who = label === range ? `${noun}${names.length > 1 ? 's' : ''} ${range}` : counted(names.length, role);
        return [
          `${who} ${names.length > 1 ? 'are' : 'is'} unreachable`,
          [RECOVER, cmd`belt doctor`],
          detail ?? (label === range ? null : range.slice(0, 300)),
        ];
      },
    );
  const checked = new Set(observed.checks?.problems.map(({ id }) => id));
  const isDockerDown = errors.services !== null && !isReader;
  const isAtLimit = quorum !== null && quorum.reachable === quorum.needed;
  return [
    ...unreachable('manager', isAtLimit ? 'Losing one more manager would lose quorum.' : null),
    ...unreachable('worker', null),
    ...about(
      'engine',
      // The slower check names the repair.
      ({ name, reason }) => reason === DOWN.engine && !isDockerDown && !checked.has(`engine/${name}`),
      (label, range) => [`Docker Engine is down on ${label}`, [cmd`belt logs --unit engine ${range}`]],
    ),
    ...about(
      'memory',
      ({ load }) => load !== null && load.memory >= MEMORY_FULL,
      (label, range) => [`Memory is over ${MEMORY_FULL}% full on ${label}`, [cmd`belt top tasks ${range}`]],
    ),
  ];
}

/** The problem of `belt swarm status`, found in the dashboard's faster readings. */
function diskProblems({ observed: { usage }, nodes }: Facts): Problem[] {
  const isFull = ({ name, load }: NodeView): boolean => {
    const used = load === null ? undefined : usage?.nodes.get(name);
    return (
      used !== undefined && isAlmostFull({ size: used.diskTotalBytes, free: used.diskTotalBytes - used.diskBytes })
    );
  };
  return nodes
    .filter(isFull)
    .slice(0, DISKS_MAX)
    .map(({ name }) => problemView(fullDisk(name)));
}

function serviceProblems(services: readonly Service[]): Problem[] {
  const all = services.flatMap(({ name, state, running, desired, update, error, lastError }): Problem[] => {
    const id = `service/${name}`;
    const subject = { kind: 'service', name } as const;
    const commands = [cmd`belt docker service ps --no-trunc ${name}`];
    if (state === 'failed' || state === 'degraded') {
      const title =
        running < desired
          ? `Service ${name} has ${running} of ${desired} tasks running`
          : `Service ${name} keeps crashing`;
      return [problem(id, state === 'failed' ? 'critical' : 'warning', title, commands, error, subject)];
    }
    if (state === 'recovering')
      return [
        problem(id, 'warning', `Service ${name} has just restarted after an error`, commands, lastError, subject),
      ];
    if (update !== 'paused' && update !== 'rollback_paused') return [];
    const title = `The ${update === 'paused' ? 'update' : 'rollback'} of service ${name} is paused`;
    return [problem(id, 'warning', title, commands, null, subject)];
  });
  if (all.length <= SERVICES_MAX) return all;
  const sorted = all.toSorted((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
  const title = `${counted(all.length - SERVICES_MAX, 'other service')} with problems`;
  return [...sorted.slice(0, SERVICES_MAX), problem('service', 'warning', title, [cmd`belt service ls`])];
}

/** Why a card of the page is empty. */
function setupNotices({ observed: { machines, managers, checks } }: Facts): Problem[] {
  const status = managers?.error === null ? managers.status : null;
  const backup = [cmd`belt backup create`];
  const hasNoBackup =
    status !== null && status.backup === null && machines?.backupAt === null && checks?.backups == null;
  return hasNoBackup
    ? [problem('backup/none', 'notice', 'No backup is scheduled or stored on this computer', backup)]
    : [];
}
