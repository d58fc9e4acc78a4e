/** The end of `belt recover`: the services must run with their data. */
import { BeltError, cmd, failureIn, isBeltError } from '../../../errors.ts';
import type { Hint } from '../../../hint.ts';
import { shellLine } from '../../../planning/problems/problem.ts';
import type { ServiceHealth } from '../../../planning/tasks/service-health.ts';
import { readDataRecord } from '../../../swarm/volumes/data-record.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { awaitApplication } from '../await-application.ts';
import { readDataProblems, type ServiceDataProblem } from '../../volumes/data-problems.ts';

interface Verified {
  readonly services: ServiceHealth | null;
  readonly failure: BeltError | null;
  /** Whether time alone may end the failure. */
  readonly mayPass: boolean;
}

/** How long one check waits for the services, ms. */
const WAIT_MS = 15_000;

function findDataProblems(ws: Workspace): Promise<ServiceDataProblem[]> {
  return withSwarm(ws, ws.cluster(), async (swarm) =>
    (await readDataRecord(swarm)).size === 0 ? [] : readDataProblems(swarm, ws.signal),
  );
}

function adviceFor([problem]: readonly ServiceDataProblem[], services: ServiceHealth | null): Hint {
  if (problem !== undefined) {
    const commands = [shellLine(problem.next)];
    if (problem.kind !== 'lost' || problem.backupAt !== null) return { commands };
    return { commands, text: 'If no copy is left, belt deploy --allow-data-loss starts the service with empty data.' };
  }

  const service = services?.unhealthy[0];
  if (service === undefined) return { commands: [cmd`belt doctor`] };
  return {
    commands: [service.isStuck ? cmd`belt service restart ${service.name}` : cmd`belt service ps ${service.name}`],
  };
}

export async function verifyApplication(ws: Workspace): Promise<Verified> {
  const { services, problems, awaitsDrainedNode } = await awaitApplication(ws, [], WAIT_MS);
  const data = await findDataProblems(ws).catch(failureIn);
  if (isBeltError(data)) return { services, failure: data, mayPass: true };

  const lines = data.length > 0 ? data.map(({ message }) => message) : problems;
  if (lines.length === 0) return { services, failure: null, mayPass: false };

  const hint = { ...adviceFor(data, services), verbatim: true } as const;
  const failure = new BeltError('refused', ['The nodes are healthy.', ...lines].join('\n'), { hint });
  return { services, failure, mayPass: !awaitsDrainedNode && data.every(({ kind }) => kind === 'unreachable') };
}
