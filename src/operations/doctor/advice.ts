/** The cluster's problems as rows of `belt doctor`. */
import { cmd, failureIn, isBeltError } from '../../errors.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import { firstCommand, isInScope, type Problem } from '../../planning/problems/problem.ts';
import { describeService, type UnhealthyService } from '../../planning/tasks/service-health.ts';
import { compressNames } from '../../range/compress.ts';
import { serviceHealthOf } from '../../swarm/services/read-health.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import { workloadOf } from '../../swarm/tasks/read-workload.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import { checkContext, type CheckContext } from '../../workspace/problem-check.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readServices } from '../engines/problems.ts';
import { exposureWarnings } from '../hosts/exposed-ports.ts';
import { readEngineHealths } from '../images/problems.ts';
import { findProblems } from '../status/find-problems.ts';

/** The findings that fail `--strict`, by the scope of their problems. `name` stands in for a missing subject. */
const STRICT_FINDINGS: readonly (readonly [scope: string, finding: string, name?: string])[] = [
  ['service', 'unhealthy service'],
  ['docker', 'unknown services', 'services'],
  ['hold', 'held service'],
  ['data', 'unavailable data'],
  ['operation', 'unfinished operation'],
  ['exposed-key', 'exposed key'],
  ['outdated-key', 'outdated key'],
  ['disk', 'low disk space'],
  ['notify/off', 'notifications off', 'notify'],
  ['backup/off', 'backups off', 'backup'],
  ['swarm-backup/rejected', 'rejected backup'],
];
const OTHER_FINDING = 'problem';

/** A row of `belt doctor --json`. It has the keys of every other finding, and `severity`. */
export interface Advice extends Partial<Omit<UnhealthyService, 'name'>> {
  readonly finding: string;
  readonly severity: 'warning';
  /** The problem's ID. */
  readonly problem: string;
  readonly name: string;
  readonly driver: '';
  readonly id: null;
  readonly region: null;
  readonly message: string;
  readonly next: string;
}

export const failsStrict = ({ finding }: Advice): boolean => finding !== OTHER_FINDING;

function adviceOf(problem: Problem, unhealthy: readonly UnhealthyService[]): Advice {
  const { id, subject, message } = problem;
  const [, finding = OTHER_FINDING, name = id] = STRICT_FINDINGS.find(([scope]) => isInScope(id, [scope])) ?? [];
  const service = unhealthy.find((one) => id === `service/${one.name}`);
  return {
    ...service,
    finding,
    severity: 'warning',
    problem: id,
    name: subject?.name ?? name,
    driver: '',
    id: null,
    region: null,
    message: service === undefined ? message : describeService(service),
    next: firstCommand(problem),
  };
}

/** Not a problem, because every cluster of an earlier release would have it. */
async function warnOfUnboundedLogs({ ws, read }: CheckContext): Promise<void> {
  const healths = await read(readEngineHealths).catch(() => []);
  const range = compressNames(healths.flatMap(({ name, hasUnboundedLogs }) => (hasUnboundedLogs ? name : [])));
  if (range === '') return;
  ws.tell(
    'unbounded_logs',
    `Container logs have no size limit on ${range}. Add log-opts: { max-size: 20m, max-file: 5 } to engine_config, then run: ${beltCommand(['bootstrap', '--restart-engine', range])}`,
  );
}

/** Not a problem either, because a provider's firewall may block the ports, and belt cannot see that. */
async function warnOfExposedPorts({ ws, swarm, status }: CheckContext): Promise<void> {
  const hasOwnServers = Object.values(ws.cluster().state.machines).some(({ driver }) => driver === 'generic');
  if (!hasOwnServers || status.engines === null) return;

  // Rules that omit a node would cut it off, so none are printed without Docker's list.
  const nodes = await readList(swarm, '/nodes', ApiNode).catch(failureIn);
  if (isBeltError(nodes)) return;

  const peers = workloadOf(nodes, []).nodes.map(({ address }) => address);
  for (const warning of await exposureWarnings(ws, peers)) ws.tell('ports_exposed', warning);
}

export interface Diagnosis {
  readonly advice: readonly Advice[];
  /** The problems of severity `notice`, which are no findings. */
  readonly notices: readonly Problem[];
}

export const NO_DIAGNOSIS: Diagnosis = { advice: [], notices: [] };

/** Nothing if there is no swarm. A swarm that does not answer is a finding of its own, so it adds nothing here. */
export async function diagnose(ws: WorkspaceView, examined: readonly (string | null)[] = []): Promise<Diagnosis> {
  const cluster = ws.cluster();
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return NO_DIAGNOSIS;

  const diagnosis = await withSwarm(ws, cluster, async (swarm) => {
    const context = checkContext({ ws, swarm, status: await swarm.cluster('cluster.status', {}), isThorough: true });
    // `examine()` reports engine bugs and most unreachable nodes, together with what it knows of the machines.
    const problems = (await findProblems(context, ['engine-bug'])).problems.flatMap((problem): Problem[] => {
      const node = isInScope(problem.id, ['node']) ? problem.subject?.name : undefined;
      if (node === undefined) return [problem];
      return examined.includes(node) ? [] : [{ ...problem, commands: [cmd`belt start ${node}`] }];
    });
    await warnOfUnboundedLogs(context);

    const { unhealthy, error } = serviceHealthOf((await context.read(readServices)) ?? []);
    if (error === null) await warnOfExposedPorts(context);

    return {
      advice: problems.filter(({ severity }) => severity !== 'notice').map((one) => adviceOf(one, unhealthy)),
      notices: problems.filter(({ severity }) => severity === 'notice'),
    };
  }).catch(failureIn);
  return isBeltError(diagnosis) ? NO_DIAGNOSIS : diagnosis;
}
