/** The controller's other checks: its own certificate, and the age of the last backup. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { isBeltError } from '../../errors.ts';
import { JOURNAL_MAX, journalOf } from '../../swarm/records/journal.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { expiryProblems } from '../../workspace/expiry.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { issueCertificate } from '../certs/operators.ts';
import { tryRenewingExporter } from '../metrics/exporter-certificate.ts';
import { visibleBackups } from '../../swarm/backups/record.ts';
import { problemLine } from '../../planning/problems/problem.ts';

/** A problem that is sent to the hook, because an operator would not notice it otherwise. */
export interface Alert {
  readonly id: string;
  readonly event: 'certificate' | 'backup';
  readonly why: string;
}

const DAY_MS = 86_400_000;
/** The age at which a backup counts as stale, ms. */
const STALE_MS = 7 * DAY_MS;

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

  const found = [
    { id: 'certificate/renewal', event: 'certificate', why: failure },
    { id: 'certificate/exporter', event: 'certificate', why: await tryRenewingExporter(ws) },
    ...expiryProblems(files, now).map((one): Alert => ({ id: one.id, event: 'certificate', why: problemLine(one) })),
    { id: 'backup/stale', event: 'backup', why: staleBackup(await lastBackup(ws), now) },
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
  const { entries, scheduled, complete } = await withSwarm(ws, ws.cluster(), async (swarm) => ({
    entries: await journalOf(swarm),
    complete: (await visibleBackups(swarm))?.lastComplete?.takenAt,
    scheduled: (await swarm.cluster('cluster.status', {})).backup?.last?.at,
  }));
  // A backup without Docker's Swarm state is not journaled, so check the local files too.
  const folder = path.join(ws.cluster().files.folder, 'backups');
  const files = existsSync(folder)
    ? readdirSync(folder)
        .map((name) => statSync(path.join(folder, name)))
        .filter((file) => file.isFile())
        .map(({ mtimeMs }) => mtimeMs)
    : [];
  const times = [...files, ...backupTimes(entries, scheduled), ...(complete === undefined ? [] : [complete])];
  return times.length === 0 ? null : Math.max(...times);
}

/**
 * The backup times that the cluster knows, in ms since 1970. Without a schedule, a manual backup may be just older than
 * the last entry of a full journal, which is newest first. Pure.
 */
function backupTimes(journal: readonly JournalEntry[], scheduled: string | undefined): number[] {
  const last = journal.find(({ action, state }) => action === 'swarm backup' && state === 'done');
  const oldestEntry = scheduled === undefined ? journal[JOURNAL_MAX - 1] : undefined;
  return [(last ?? oldestEntry)?.intendedAt, scheduled].flatMap((at) => (at === undefined ? [] : [Date.parse(at)]));
}

/** A warning if the last backup is missing or stale. Pure. */
export function staleBackup(lastMs: number | null, now: number): string | null {
  if (lastMs === null) return 'The cluster has no backup. Run belt backup create.';
  const days = Math.floor((now - lastMs) / DAY_MS);
  return now - lastMs < STALE_MS ? null : `The last backup is ${days} days old. Run belt backup create.`;
}
