/** What is wrong with the cluster, the most severe first, each with commands to run. Pure. */
import { type BeltError, cmd } from '../../../errors.ts';
import { type Command, formatCommand, withoutDestructive, withoutPlaceholders } from '../../../hint.ts';
import { RECOVER } from '../../../hint.ts';
import { counted } from '../../../range/counted.ts';
import { describeLoss, hasQuorum, quorumError, type Survey } from '../../../planning/swarm/survey.ts';
import { noQuorum } from '../../../planning/topology/quorum.ts';
import type { Managers, Service } from '../cluster/read-swarm.ts';
import type { Observed } from '../cluster/watcher.ts';
import type { NodeView, Problem, QuorumView, Severity } from '../model.ts';
import { DOWN } from './nodes.ts';
import { problemView } from './problem-view.ts';
import { isInScope, SEVERITIES } from '../../../planning/problems/problem.ts';
import { isAlmostFull } from '../../../planning/images/disk-space.ts';
import { fullDisk } from '../../images/problems.ts';
import { leaderCheck } from '../../status/problems.ts';
import { MEMORY_FULL, mergeNodes, nodeProblem, type OwnProblem } from './node-problems.ts';

/** The most rows for one scope, such as `service`. */
const SCOPE_MAX = 20;
/** While quorum is lost, the problems in these scopes follow from that, or cannot be checked. */
const AFTER_QUORUM = ['node', 'datacenter', 'stopped', 'engine', 'docker', 'swarm', 'controller', 'check', 'doctor'];

/** A call that was already under way when the quorum was lost fails with one of these, and has no advice. */
const UNEXPLAINED: readonly string[] = ['timeout', 'unreachable', 'outcome_unknown'];

export interface Facts {
  readonly observed: Observed;
  readonly nodes: readonly NodeView[];
  readonly quorum: QuorumView | null;
  /** Why the last read of a source failed. */
  readonly errors: { readonly [Name in 'machines' | 'managers' | 'services']: BeltError | null };
  /** A read-only certificate has no access to Docker's API. */
  readonly isReader: boolean;
}

/** All problems, with one for each node. */
export function ownProblems(facts: Facts): OwnProblem[] {
  const { observed, errors } = facts;
  const isManaged = errors.managers === null && observed.managers?.error === null;
  const all: OwnProblem[] = [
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
    ...checkedProblems(facts),
    ...setupNotices(facts),
    ...(observed.doctor?.problems ?? []),
  ];
  const unique = [...new Map(all.map((one) => [one.id, one])).values()];
  const isOutage = unique.some(({ id }) => id === 'quorum');
  const causes = isOutage ? unique.filter((one) => !followsFromQuorum(one)) : unique;
  return SEVERITIES.flatMap((severity) => causes.filter((one) => one.severity === severity));
}

/** The checks are slower than the managers' source, so an agent's report of an election can outlast that election. */
function checkedProblems({ observed, quorum }: Facts): Problem[] {
  const hasLeader = quorum?.leader != null;
  const isOutdated = ({ id }: Problem): boolean => hasLeader && /^agent\/[^/]+\/no-leader$/.test(id);
  return (observed.checks?.problems ?? []).map(problemView).filter((one) => !isOutdated(one));
}

const followsFromQuorum = ({ id }: Problem): boolean =>
  isInScope(id, AFTER_QUORUM) || /^agent\/[^/]+\/(no-leader|session)$/.test(id);

/** The page's rows. Nodes with the same problem share one, and a long scope ends with a count. */
export function problemRows(problems: readonly OwnProblem[]): Problem[] {
  const rows = mergeNodes(problems);
  const scopes = Map.groupBy(rows, ({ id }) => id.split('/', 1)[0] ?? '');
  const omitted = [...scopes].flatMap(([scope, own]) =>
    own.length > SCOPE_MAX ? { scope, rest: own.slice(SCOPE_MAX) } : [],
  );

  const hidden = new Set(omitted.flatMap(({ rest }) => rest));
  const counts = omitted.map(({ scope, rest }) => ({
    ...problem(`more/${scope}`, 'warning', counted(rest.length, `other ${scope} problem`), [cmd`belt swarm status`]),
    nodes: rest.flatMap(({ nodes }) => nodes),
  }));
  const shown = [...rows.filter((one) => !hidden.has(one)), ...counts];
  return SEVERITIES.flatMap((severity) => shown.filter((one) => one.severity === severity));
}

/** Returns a test for whether the source of a missing problem can currently see its subject. */
export function observableIn({ observed, nodes }: Facts): (problem: Problem) => boolean {
  const byName = new Map(nodes.map((node) => [node.name, node]));
  const updating = new Set(observed.services?.flatMap(({ name, state }) => (state === 'updating' ? name : [])));
  const isBlind = observed.managers?.status?.reported.some(({ kind }) => kind === 'docker-state') === true;

  return ({ id, subject }) => {
    if (isInScope(id, observed.doctor?.unknown ?? []) || (isBlind && isInScope(id, ['swarm']))) return false;
    if (subject?.kind === 'service') return !updating.has(subject.name);

    const node = subject === null ? undefined : byName.get(subject.name);
    if (node === undefined || node.state === 'unjoined') return true;
    if (node.state === 'unknown' || (node.state === 'down' && node.reason !== DOWN.engine)) return false;
    if (isInScope(id, ['engine'])) return node.reason !== DOWN.engine;
    return node.load !== null || !isInScope(id, ['memory', 'disk']);
  };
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
  return { id, severity, title, detail, commands: commands.map(formatCommand), subject, nodes: [] };
}

function fromError(severity: Severity, { code, message, hint }: Pick<BeltError, 'code' | 'message' | 'hint'>): Problem {
  const commands = (hint?.commands ?? []).map((command) => withoutPlaceholders(withoutDestructive(command)));
  const fallback = commands.length === 0 ? [cmd`belt swarm status`] : commands;
  return problem(code, severity, message, fallback, hint?.text ?? null);
}

/** One problem for the whole outage, with the cause that `belt swarm status` names. */
function lostQuorum({ observed: { outage }, nodes, quorum }: Facts, survey: Survey, failure: BeltError): Problem {
  const error = UNEXPLAINED.includes(failure.code) ? quorumError(survey) : failure;
  const { commands, detail } = fromError('critical', {
    code: error.code,
    message: error.message,
    hint: outage?.hint ?? error.hint,
  });
  const counts = quorum && `${noQuorum(quorum.reachable, quorum.voters)}.`;
  // Other advice than `belt recover` depends on the cause in the message, such as a tunnel or a certificate.
  const isPlain = error.hint?.commands?.[0] === RECOVER;
  return {
    id: 'quorum',
    severity: 'critical',
    title: isPlain ? (outage?.faults ?? describeLoss(survey)) : 'Failed to reach a quorum of the managers',
    detail: [isPlain ? counts : error.message.replace(/\.?$/, '.'), detail].filter(Boolean).join(' ') || null,
    commands,
    subject: null,
    nodes: nodes.flatMap(({ name, state }) => (state === 'down' ? name : [])),
  };
}

function managerProblems(facts: Facts): Problem[] {
  const { managers } = facts.observed;
  const { errors } = facts;
  const failure = errors.machines ?? errors.managers;
  if (failure !== null) return [fromError('critical', failure)];
  if (managers === null) return [];

  const { survey, error } = managers;
  if (error === null) return leaderProblems(managers);
  if (survey.voters.length === 0) return [fromError('critical', error)];
  if (!hasQuorum(survey)) return [lostQuorum(facts, survey, error)];

  const title =
    survey.leader === null
      ? 'The managers have no leader'
      : `Failed to read the status from the leader ${survey.leader}`;
  return [problem('swarm/leader', 'warning', title, [cmd`belt swarm status`], error.message)];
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

function nodeProblems({ observed, nodes, quorum, errors, isReader }: Facts): OwnProblem[] {
  const checked = new Set(observed.checks?.problems.map(({ id }) => id));
  const isDockerDown = errors.services !== null && !isReader;
  const isAtLimit = quorum !== null && quorum.reachable === quorum.needed;
  const risk = isAtLimit ? 'Losing one more manager would lose quorum.' : null;

  const unreachable = nodes
    .filter(({ state, reason }) => state === 'down' && reason !== DOWN.engine)
    .toSorted((a, b) => Number(b.role === 'manager') - Number(a.role === 'manager'));
  // The slower check names the repair.
  const engines = nodes.filter(
    ({ name, reason }) => reason === DOWN.engine && !isDockerDown && !checked.has(`engine/${name}`),
  );
  const full = nodes.filter(({ load }) => load !== null && load.memory >= MEMORY_FULL);
  return [
    ...unreachable.map(({ name, role }) =>
      nodeProblem(role === 'unknown' ? 'machine' : role, name, role === 'manager' ? risk : null),
    ),
    ...engines.map(({ name }) => nodeProblem('engine', name)),
    ...full.map(({ name }) => nodeProblem('memory', name)),
  ];
}

/** The problem of `belt swarm status`, found in the dashboard's faster readings. */
function diskProblems({ observed: { usage }, nodes }: Facts): Problem[] {
  const isFull = ({ name, load }: NodeView): boolean => {
    const used = load === null ? undefined : usage?.nodes.get(name);
    return used !== undefined && isAlmostFull({ size: used.diskTotalBytes, free: used.diskFreeBytes });
  };
  return nodes.filter(isFull).map(({ name }) => problemView(fullDisk(name)));
}

function serviceProblems(services: readonly Service[]): Problem[] {
  return services.flatMap(({ name, state, running, desired, update, error, lastError }): Problem[] => {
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
}

/** Why a card of the page is empty. */
function setupNotices({ observed: { machines, managers, schedule } }: Facts): Problem[] {
  const status = managers?.error === null ? managers.status : null;
  const backup = [cmd`belt backup create`];
  const hasNoBackup =
    status !== null && status.backup === null && machines?.backupAt === null && schedule?.state === null;
  return hasNoBackup
    ? [problem('backup/none', 'notice', 'No backup is scheduled or stored on this computer', backup)]
    : [];
}
