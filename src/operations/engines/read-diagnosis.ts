/** The diagnosis of Docker's engines for status and doctor. A healthy swarm costs status no request. */
import { BeltError, isBeltError } from '../../errors.ts';
import { diagnoseEngines } from '../../planning/engines/diagnose.ts';
import type { EngineDiagnosis } from '../../planning/engines/findings.ts';
import { ENGINE_STOPPED } from '../../swarm/client/engine-call.ts';
import { readEngines } from '../../swarm/engines/read-engines.ts';
import { type ServiceState, tryReadingServices } from '../../swarm/services/read-health.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import { readNodeRows } from './node-readings.ts';
import { pollUntil } from '../../concurrency/poll.ts';

/** The services, or why Docker did not list them. Null if no node has an engine. */
export async function readServices({
  ws,
  swarm,
  isThorough,
  status: { engines },
}: CheckContext): Promise<ServiceState[] | BeltError | null> {
  if (engines === null) return null;
  if (engines !== undefined) return tryReadingServices(swarm, ws.signal, engines.down, { isThorough });

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes.some(({ engine }) => engine === 'docker')
    ? tryReadingServices(swarm, ws.signal, undefined, { isThorough })
    : null;
}

/** Whether the failure means that no engine has answered as a manager. */
const isUnanswered = ({ code, reason, retryable }: BeltError): boolean =>
  reason === ENGINE_STOPPED || code === 'timeout' || (code === 'engine' && retryable);

/**
 * The leader's summary can be a few seconds old, so it only decides whether to look. It has no tolerance if the leader
 * failed to read the recorded swarm.
 */
function looksHealthy({ engines, tolerates }: CheckContext['status']): boolean {
  if (engines == null) return false;
  const { down, suspects = [], tolerance } = engines;
  return down.length + suspects.length === 0 && tolerance != null && tolerance >= tolerates.nodes;
}

/** Doctor fails if a check cannot run, so it waits while Docker's managers elect a leader. */
const ELECTION = { forMs: 15_000, everyMs: 1_000 } as const;

/** Null if there is nothing to diagnose, or if a read-only certificate has no access to Docker. */
export async function readDiagnosis(context: CheckContext): Promise<EngineDiagnosis | null> {
  const { ws, swarm, status, files, isThorough, read } = context;
  const services = await read(readServices);
  if (services === null || ownCertificate(files).role === 'reader') return null;
  // A swarm that `docker swarm init` has just created has no services, and the leader may not have seen it yet.
  if (!isThorough && !isBeltError(services) && services.length > 0 && looksHealthy(status)) return null;

  const options = {
    rows: await read(readNodeRows),
    suspects: isThorough ? ('all' as const) : status.engines?.suspects,
    isUnlisted: isBeltError(services) && isUnanswered(services),
  };
  const observed = await pollUntil(
    () => readEngines({ swarm, signal: ws.signal }, options),
    ({ listed }) => listed !== null || isBeltError(services) || !isThorough,
    ELECTION,
    ws.signal,
  );
  if (observed.listed === null && !isBeltError(services))
    throw new BeltError('engine', 'Docker did not list its nodes');
  return diagnoseEngines(observed);
}

/** The number of managers that Docker can lose. Null if it is unknown. */
export async function readDockerTolerance({ status, read }: CheckContext): Promise<number | null> {
  const diagnosis = await read(readDiagnosis).catch(() => null);
  return diagnosis === null ? (status.engines?.tolerance ?? null) : diagnosis.tolerance;
}
