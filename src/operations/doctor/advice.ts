/** The findings of `belt doctor` that fail only with `--strict`: services, unfinished operations and backups. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { failureIn, isBeltError } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { JOURNAL_MAX } from '../../swarm/records/journal.ts';
import { isLeaseHeld } from '../../swarm/records/lease.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { describeUnfinished, readUnfinished } from '../../swarm/records/unfinished.ts';
import { listHolds } from '../../swarm/volumes/holds.ts';
import { describeService, type ServiceHealth, type UnhealthyService } from '../../planning/tasks/service-health.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { localBackups } from '../backup-store/backup-age.ts';
import { readBackup } from '../backup-store/backup-files.ts';
import { servicesOf } from '../tasks/check-services.ts';
import { readDataProblems } from '../volumes/data-problems.ts';
import { visibleBackups } from '../../swarm/backups/record.ts';
import { upkeepFindings } from './upkeep.ts';
import { findExposedKeys } from '../keys/stored-images.ts';
import { backupFindings } from '../backups/fact-findings.ts';

/** A row of `belt doctor --json`. It has the keys of every other finding, and `severity`. */
export interface Advice extends Partial<Omit<UnhealthyService, 'name'>> {
  readonly finding:
    | 'unhealthy service'
    | 'unknown services'
    | 'held service'
    | 'unavailable data'
    | 'unfinished operation'
    | 'exposed key'
    | 'outdated key'
    | 'low disk space'
    | 'notifications off'
    | 'backups off'
    | 'rejected backup';
  readonly severity: 'warning';
  readonly name: string;
  readonly driver: '';
  readonly id: null;
  readonly region: null;
  readonly message: string;
  readonly next: string;
}

const advice = (finding: Advice['finding'], name: string, message: string, next: string): Advice => ({
  finding,
  severity: 'warning',
  name,
  driver: '',
  id: null,
  region: null,
  message,
  next,
});

/** Nothing if there is no swarm. A swarm that does not answer is a finding of its own, so it adds nothing here. */
export async function adviceFor(ws: WorkspaceView, { checkImages = false } = {}): Promise<Advice[]> {
  const cluster = ws.cluster();
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return [];
  return withSwarm(ws, cluster, async (swarm) => {
    const { backup, engines } = await swarm.cluster('cluster.status', {});
    const services = await servicesOf(swarm, ws.signal, engines === null ? null : undefined);
    const unfinished = await readUnfinished(swarm, ws.ports.now(), JOURNAL_MAX);
    const data = services?.total ? await readDataProblems(swarm, ws.signal) : [];
    const backups = await visibleBackups(swarm);
    return [
      ...(await backupFindings(ws, swarm, backups)).map((one) => advice(one.finding, 'backup', one.message, one.next)),
      ...data.map(({ volume, message, next }) => advice('unavailable data', volume, message, next)),
      ...serviceAdvice(services),
      ...(checkImages ? await imageAdvice(ws, swarm) : []),
      ...(await upkeepFindings(ws, swarm)).map((one) => advice(one.finding, one.name, one.message, one.next)),
      ...(services?.total ? await holdAdvice(swarm) : []),
      ...unfinished.map((one) => advice('unfinished operation', one.action, describeUnfinished(one), one.next)),
      // Managers take a new scheduled backup by themselves after the CA changes.
      ...(backup?.last == null && backups === null ? await backupAdvice(ws) : []),
    ];
  }).catch((error: unknown) => {
    if (!isBeltError(error) || error.code === 'interrupted') throw error;
    return [];
  });
}

function serviceAdvice(health: ServiceHealth | null): Advice[] {
  if (health?.error != null)
    return [
      advice('unknown services', 'services', `Failed to check the services: ${health.error}`, 'belt docker service ls'),
    ];
  return (health?.unhealthy ?? []).map((service) => ({
    ...service,
    ...advice(
      'unhealthy service',
      service.name,
      describeService(service),
      beltCommand(['docker', 'service', 'ps', '--no-trunc', service.name]),
    ),
  }));
}

/** A reader's certificate cannot list the images, and gets no such findings. */
async function imageAdvice(ws: WorkspaceView, swarm: Swarm): Promise<Advice[]> {
  const exposed = await findExposedKeys(ws, swarm).catch(failureIn);
  return isBeltError(exposed)
    ? []
    : exposed.map(({ name, message, next }) => advice('exposed key', name, message, next));
}

async function holdAdvice(swarm: Swarm): Promise<Advice[]> {
  const holds = await listHolds(swarm);
  if (holds.length === 0 || (await isLeaseHeld(swarm))) return [];
  return holds.map(({ service, nodes }) => {
    const range = compressNames(nodes);
    const message = `${service} is held on ${range}, which has its data and was drained, stopped or restarted`;
    return advice('held service', service, message, beltCommand(['swarm', 'activate', range]));
  });
}

async function backupAdvice(ws: WorkspaceView): Promise<Advice[]> {
  const { files } = ws.cluster();
  const file = localBackups(files).at(-1);
  if (file === undefined || !existsSync(files.backupKey)) return [];
  try {
    await readBackup(ws, file, { force: false });
    return [];
  } catch (error) {
    if (!isBeltError(error) || error.code === 'interrupted') throw error;
    return [
      advice(
        'rejected backup',
        path.basename(file),
        `The newest backup cannot be restored: ${error.message}`,
        'belt swarm backup',
      ),
    ];
  }
}
