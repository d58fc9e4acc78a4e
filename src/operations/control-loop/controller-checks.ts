/** The controller's other checks: its own certificate, and the age of the last backup. */
import { existsSync } from 'node:fs';

import { isBeltError } from '../../errors.ts';
import { JOURNAL_MAX, journalOf } from '../../swarm/records/journal.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { expiryProblems } from '../../workspace/expiry.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { lastBackupAt, staleBackup } from '../backup-schedules/stale-backup.ts';
import { issueCertificate } from '../certs/operators.ts';
import { tryRenewingExporter } from '../metrics/exporter-certificate.ts';
import { requestVisibleBackups } from '../../swarm/backups/record.ts';
import { problemLine } from '../../planning/problems/problem.ts';

/** A problem that is sent to the hook, because an operator would not notice it otherwise. */
export interface Alert {
  readonly id: string;
  readonly event: 'certificate' | 'backup';
  readonly why: string;
}

/**
 * Renews the operator certificate at half of its lifetime, or when `BELT_OPERATOR` names another operator, and the
 * certificate of the monitoring stack's exporter. Returns the problems that require an operator.
 */
export async function checkController(ws: Workspace): Promise<readonly Alert[]> {
  const { files } = ws.cluster();
  const now = ws.ports.now();
  const { name, notBefore, notAfter } = ownCertificate(files);
  const desiredName = ws.ports.env['BELT_OPERATOR'] || name;
  // Without the CA key, the certificate has to be issued elsewhere.
  const isDue = existsSync(files.caKey) && (desiredName !== name || now > (notBefore + notAfter) / 2);
  const failure = isDue ? await renew(ws, desiredName) : null;
  const stale = staleBackup(await lastBackup(ws), now);

  const found = [
    { id: 'certificate/renewal', event: 'certificate', why: failure },
    { id: 'certificate/exporter', event: 'certificate', why: await tryRenewingExporter(ws) },
    ...expiryProblems(files, now).map((one): Alert => ({ id: one.id, event: 'certificate', why: problemLine(one) })),
    { id: 'backup/stale', event: 'backup', why: stale && `${stale}. Run belt backup create.` },
  ] as const;
  return found.flatMap(({ why, ...alert }) => (why === null ? [] : { ...alert, why }));
}

/** Returns why the renewal failed, or null. The controller continues with the old certificate until it expires. */
async function renew(ws: Workspace, name: string): Promise<string | null> {
  try {
    await issueCertificate(ws, null, name);
    return null;
  } catch (error) {
    if (!isBeltError(error) || ws.signal.aborted) throw error;
    return `Failed to renew the controller's certificate: ${error.message}`;
  }
}

/** The time of the last backup in ms since 1970, or null if there is none. */
async function lastBackup(ws: Workspace): Promise<number | null> {
  const known = await withSwarm(ws, ws.cluster(), async (swarm) => ({
    journal: await journalOf(swarm),
    complete: (await requestVisibleBackups(swarm))?.lastComplete?.takenAt,
    scheduled: (await swarm.cluster('cluster.status', {})).backup?.last?.at,
  }));

  // Without a schedule, a manual backup may be just older than the last entry of a full journal.
  const oldest = known.scheduled === undefined ? known.journal[JOURNAL_MAX - 1] : undefined;
  const bound = oldest === undefined ? 0 : Date.parse(oldest.intendedAt);
  return Math.max(lastBackupAt(ws.cluster().files, known) ?? 0, bound) || null;
}
