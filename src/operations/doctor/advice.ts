/** The cluster's problems as rows of `belt doctor`. */
import { failureIn, isBeltError } from '../../errors.ts';
import { firstCommand, isInScope, type Problem, type Severity } from '../../planning/problems/problem.ts';
import { describeService, type UnhealthyService } from '../../planning/tasks/service-health.ts';
import { serviceHealthOf } from '../../swarm/services/read-health.ts';
import { RECOVER } from '../../hint.ts';
import { checkContext, type CheckContext } from '../../workspace/problem-check.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readServices } from '../engines/read-diagnosis.ts';
import { examineSettled } from '../status/await-nodes.ts';
import { findProblems } from '../status/find-problems.ts';
import type { FindingDocument } from './findings.ts';

/** The findings that fail `--strict`, by the scope of their problems. `name` stands in for a missing subject. */
const STRICT_FINDINGS: readonly (readonly [scope: string, finding: string, name?: string])[] = [
  ['service', 'unhealthy service'],
  ['docker', 'unknown services', 'services'],
  ['hold', 'held service'],
  ['data', 'unavailable data'],
  ['operation', 'unfinished operation'],
  ['deferred/returned', 'returned machine'],
  ['exposed-key', 'exposed key'],
  ['outdated-key', 'outdated key'],
  ['disk', 'low disk space'],
  ['notify/off', 'notifications off', 'notify'],
  ['backup/off', 'backups off', 'backup'],
];
const OTHER_FINDING = 'problem';
const GONE: readonly FindingDocument['finding'][] = ['missing machine', 'node without machine'];

/** A row of `belt doctor --json`. It has the keys of every other finding, and `severity`. */
export interface Advice extends Partial<Omit<UnhealthyService, 'name'>> {
  readonly finding: string;
  readonly severity: 'warning';
  /** The problem's severity. Scripts rely on `severity` to tell these rows from the other findings. */
  readonly level: Severity;
  readonly cause?: string | undefined;
  /** The problem's ID. */
  readonly problem: string;
  readonly name: string;
  readonly driver: '';
  readonly id: null;
  readonly region: null;
  readonly message: string;
  readonly next: string;
}

/** These fail `--strict` too, but have no finding of their own. */
const FAILING_BACKUPS = ['backup/failing', 'backup/undone', 'backup/overdue', 'backup/partial', 'backup/old-schedule'];

export const failsStrict = ({ finding, problem }: Advice): boolean =>
  finding !== OTHER_FINDING || isInScope(problem, FAILING_BACKUPS);

function adviceOf(problem: Problem, unhealthy: readonly UnhealthyService[]): Advice {
  const { id, subject, message } = problem;
  const [, finding = OTHER_FINDING, name = id] = STRICT_FINDINGS.find(([scope]) => isInScope(id, [scope])) ?? [];
  const service = unhealthy.find((one) => id === `service/${one.name}`);
  return {
    ...service,
    finding,
    severity: 'warning',
    level: problem.severity,
    cause: problem.cause,
    problem: id,
    name: subject?.name ?? name,
    driver: '',
    id: null,
    region: null,
    message: service === undefined ? message : describeService(service),
    next: firstCommand(problem),
  };
}

export interface Diagnosis {
  readonly advice: readonly Advice[];
  /** The problems of severity `notice`, which are no findings. */
  readonly notices: readonly Problem[];
  /** The problems that a finding about their node already reports, by the node's name. */
  readonly ofFindings: ReadonlyMap<string | null, Problem>;
  /** Why checks could not run. */
  readonly unchecked: readonly string[];
}

export const NO_DIAGNOSIS: Diagnosis = { advice: [], notices: [], ofFindings: new Map(), unchecked: [] };

/** The checks ask no cloud, so they also suggest starting a machine that no longer exists. */
function withoutFutileStart(problem: Problem, findings: readonly FindingDocument[]): Problem {
  const isGone = findings.some(({ finding, name }) => GONE.includes(finding) && problem.cause === `node/${name}`);
  return isGone ? { ...problem, commands: [RECOVER] } : problem;
}

/** Nothing if there is no swarm. `findings` are those about the machines. */
export async function diagnose(ws: WorkspaceView, findings: readonly FindingDocument[] = []): Promise<Diagnosis> {
  const examined = findings.map(({ name }) => name);
  const cluster = ws.cluster();
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return NO_DIAGNOSIS;

  const diagnosis = await withSwarm(ws, cluster, async (swarm) => {
    const look = async (): Promise<CheckContext> => {
      const status = await swarm.cluster('cluster.status', {});
      return checkContext({ ws, swarm, status, isThorough: true, explains: true });
    };
    // `examine()` reports engine bugs and most unreachable nodes, together with what it knows of the machines.
    const { context, found } = await examineSettled(look, (one) => findProblems(one, ['engine-bug']), ws.signal);

    const { problems: all, unchecked = [] } = found;
    const ofFindings = new Map<string, Problem>();
    const failures: Problem[] = [];
    const problems: Problem[] = [];
    for (const problem of all) {
      const { id, subject } = problem;
      const name = subject?.name ?? '';
      if (isInScope(id, ['check'])) failures.push(problem);
      else if (isInScope(id, ['node', 'engine']) && examined.includes(name)) ofFindings.set(name, problem);
      else if (isInScope(id, ['node'])) problems.push({ ...problem, commands: [RECOVER] });
      else problems.push(withoutFutileStart(problem, findings));
    }

    const { unhealthy } = serviceHealthOf((await context.read(readServices)) ?? []);

    return {
      ofFindings,
      unchecked: [...failures.flatMap(({ cause, message }) => (cause === undefined ? message : [])), ...unchecked],
      advice: problems.filter(({ severity }) => severity !== 'notice').map((one) => adviceOf(one, unhealthy)),
      notices: problems.filter(({ severity }) => severity === 'notice'),
    };
  }).catch(failureIn);
  return isBeltError(diagnosis)
    ? { ...NO_DIAGNOSIS, unchecked: [`Failed to run the checks: ${diagnosis.message}`] }
    : diagnosis;
}

/** Adds the ID and severity of the problem that a finding stands for. The engine's check has also found its repair. */
export function withProblem(
  document: FindingDocument,
  { ofFindings }: Diagnosis,
): FindingDocument & Partial<Pick<Advice, 'problem' | 'level'>> {
  const problem = ofFindings.get(document.name);
  if (problem === undefined) return document;

  const next = document.finding === 'node without engine' ? firstCommand(problem) : document.next;
  return { ...document, problem: problem.id, level: problem.severity, next };
}
