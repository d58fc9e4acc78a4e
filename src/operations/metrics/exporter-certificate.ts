/** Issues and renews the reader certificate of the monitoring stack's exporter. */
import { hash } from 'node:crypto';

import { splitPem } from '../../certs/identity.ts';
import { isBeltError } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import {
  createMonitorSecret,
  listMonitorSecrets,
  type MonitorSecret,
  pruneMonitorSecrets,
  useCredentials,
} from '../../swarm/metrics/monitor-secrets.ts';
import { readRoots } from '../../workspace/cluster-credentials.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { issueForOperator } from '../certs/operators.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

/** The labels of the credentials secret. */
export const FACTS = { serial: 'belt.serial', expires: 'belt.expires', roots: 'belt.roots' } as const;
/** Half of a reader certificate's lifetime. */
const RENEW_BEFORE_MS = 45 * 86_400_000;

const rootsDigest = (ws: Workspace): string => hash('sha256', readRoots(ws.cluster().files).join('')).slice(0, 16);

/** Returns `current`, or new credentials if it is missing, revoked, half expired or from before a CA rotation. */
export async function validCredentials(
  ws: Workspace,
  swarm: Swarm,
  current: MonitorSecret | undefined,
  force = false,
): Promise<MonitorSecret> {
  const roots = rootsDigest(ws);
  const { [FACTS.serial]: serial = '', [FACTS.expires]: expires = '', [FACTS.roots]: signers } = current?.facts ?? {};
  await swarm.learnRevoked();
  const isValid =
    signers === roots && !swarm.cache.isRevoked(serial) && Date.parse(expires) - ws.ports.now() > RENEW_BEFORE_MS;
  if (current !== undefined && isValid && !force) return current;
  const { files, ...issued } = await issueForOperator(ws, { name: 'monitor', role: 'reader' });
  const credentials = {
    clusterId: ws.cluster().state.cluster.id,
    key: files['operator.key'],
    cert: files['operator.crt'],
    roots: splitPem(files['ca.crt'] ?? ''),
  };
  const facts = { [FACTS.serial]: issued.serial, [FACTS.expires]: issued.notAfter, [FACTS.roots]: roots };
  return createMonitorSecret(swarm, 'credentials', JSON.stringify(credentials), facts);
}

/**
 * Renews the certificate if it is due, or with `force`, and changes nothing else in the stack. Returns when it expires
 * (ISO 8601), or null if the monitoring stack is not deployed.
 */
export async function renewExporterCertificate(whole: Workspace, force = false): Promise<string | null> {
  const credentialsIn = async (swarm: Swarm): Promise<MonitorSecret | undefined> =>
    (await listMonitorSecrets(swarm)).findLast(({ role }) => role === 'credentials');
  const isDeployed = await withSwarm(whole, whole.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    return nodes.some(({ dockerId }) => dockerId !== null) && (await credentialsIn(swarm)) !== undefined;
  });
  if (!isDeployed) return null;
  if (force) await propose(whole, stepOn('rotate', ['exporter'], 'renew its certificate'));
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const credentials = await validCredentials(ws, swarm, await credentialsIn(swarm), force);
    const hasExporter = await useCredentials(swarm, credentials);
    await pruneMonitorSecrets(swarm);
    return hasExporter ? (credentials.facts[FACTS.expires] ?? null) : null;
  });
}

/** For commands that renew the certificate on the side. Returns a warning if that fails, and otherwise null. */
export async function tryRenewingExporter(ws: Workspace): Promise<string | null> {
  try {
    await renewExporterCertificate(ws);
    return null;
  } catch (error) {
    if (!isBeltError(error) || ws.signal.aborted) throw error;
    return `Failed to check the monitoring exporter's certificate: ${error.message}. Run belt monitor --renew.`;
  }
}
