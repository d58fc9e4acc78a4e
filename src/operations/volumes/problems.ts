/** The problems of data: services that cannot use theirs, and services that are held on a node. */
import { cmd, formatCommand } from '../../hint.ts';
import { shellLine, type Problem, warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { readOutageCauses } from '../engines/problems.ts';
import { commandsFor } from '../../planning/engines/describe.ts';
import { readDiagnosis, readServices } from '../engines/read-diagnosis.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import {
  mayHaveDataProblems,
  readDataProblems,
  type ServiceDataProblem,
  mayHaveReplacedData,
} from './data-problems.ts';
import { listHolds } from '../../swarm/volumes/holds.ts';
import { isLeaseHeld } from '../../swarm/records/lease.ts';
import { compressNames } from '../../range/compress.ts';
import { describeData } from '../../planning/volumes/copies.ts';
import { readClusterRestore, readUnfinishedRestores } from '../../workspace/unfinished-restore.ts';
import { STRANDED_CHECK } from './stranded-writes.ts';

/** Null if Docker does not answer. During a cluster restore, data without a recorded backup waits for that restore. */
export async function readUnavailableData(context: CheckContext): Promise<ServiceDataProblem[] | null> {
  const [problems, restore] = await Promise.all([findUnavailableData(context), context.read(readClusterRestore)]);
  if (problems === null || restore === undefined) return problems;

  return problems.map((problem) => {
    if (problem.kind !== 'lost' || problem.backupAt !== null) return problem;
    const message = `Service ${problem.services.join(', ')} is waiting for the restore of ${describeData(problem.volume)}.`;
    return { ...problem, message, next: formatCommand(restore.commands[0]) };
  });
}

/** A quick check reads the volumes only if something suggests a problem. */
async function findUnavailableData({
  ws,
  swarm,
  status,
  read,
  isThorough,
}: CheckContext): Promise<ServiceDataProblem[] | null> {
  const machines = Object.keys(ws.cluster().state.machines);
  const [services, isUncertain, mayBeReplaced] = await Promise.all([
    read(readServices),
    isThorough || (status.engines != null && mayHaveDataProblems(swarm, ws.signal).catch(failureIn)),
    status.engines != null && mayHaveReplacedData(swarm, machines, ws.signal).catch(failureIn),
  ]);
  if (isBeltError(services)) return null;
  if (services != null && mayBeReplaced !== false) return readDataProblems(swarm, ws.signal);
  if (!services?.some(({ service }) => service.Spec.TaskTemplate.ContainerSpec?.Mounts?.length)) return [];

  const hasOutage = services.some(({ unhealthy }) => unhealthy !== null) || (status.engines?.down.length ?? 0) > 0;
  return hasOutage || isUncertain !== false ? readDataProblems(swarm, ws.signal) : [];
}

const dataCheck: ProblemCheck = {
  scopes: ['data'],
  async run({ read }) {
    const data = await read(readUnavailableData);
    const causes = await read(readOutageCauses);
    // The engine check reports a failure.
    const findings = (await read(readDiagnosis).catch(() => null))?.findings ?? [];
    const problems = (data ?? []).map(({ volume, message, next, services }): Problem => {
      const cause = services.map((name) => causes.get(name)).find(Boolean);
      const ofEngine = findings.filter((one) => `engine/${one.node}` === cause);
      // A repair keeps the newest data, so it comes before the restore of a backup.
      const repairs = ofEngine.length === 0 ? [] : commandsFor(ofEngine).slice(0, 1);
      return {
        id: `data/${volume}`,
        severity: 'critical',
        subject: { kind: 'volume', name: volume },
        message,
        commands: [...repairs, shellLine(next)],
        cause,
      };
    });
    return { problems, unknown: data === null ? ['data'] : [] };
  },
};

const holdCheck: ProblemCheck = {
  scopes: ['hold'],
  isThorough: true,
  async run({ swarm, read }) {
    const services = await read(readServices);
    if (isBeltError(services)) return { problems: [], unknown: ['hold'] };
    const holds = services?.length ? await listHolds(swarm) : [];
    if (holds.length > 0 && (await isLeaseHeld(swarm))) return { problems: [], unknown: ['hold'] };

    const problems = holds.map(({ service: name, nodes }) => {
      const range = compressNames(nodes);
      const message = `${name} is held on ${range}, which has its data and was drained, stopped or restarted`;
      return warning(`hold/${name}`, message, cmd`belt swarm activate ${range}`, { kind: 'service', name });
    });
    return { problems };
  },
};

const restoreCheck: ProblemCheck = {
  scopes: ['restore'],
  async run({ read }) {
    const unfinished = await read(readUnfinishedRestores);
    const problems = unfinished.map(
      ({ volume, message, commands }): Problem => ({
        id: volume === null ? 'restore' : `restore/${volume}`,
        severity: 'warning',
        subject: volume === null ? null : { kind: 'volume', name: volume },
        message: volume === null ? message : `${message} (to give it up, run ${formatCommand(commands[1])})`,
        commands,
      }),
    );
    return { problems };
  },
};

export const VOLUME_CHECKS: readonly ProblemCheck[] = [restoreCheck, dataCheck, holdCheck, STRANDED_CHECK];
