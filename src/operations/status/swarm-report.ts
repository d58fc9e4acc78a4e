/** Reports the swarm's status, including the problems that the managers' agents report. */
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, failureIn, isBeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import type { Answer } from '../../planning/swarm/survey.ts';
import { describeUnfinished, readUnfinished } from '../../swarm/records/unfinished.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { expiryWarnings } from '../../workspace/expiry.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { outdatedBackupWarnings } from '../backup-store/backup-age.ts';
import { engineBugsIn } from '../engines/engine-warnings.ts';
import type { VolumeBackups } from '../../swarm-agent/protocol/volume-backups.ts';
import { volumeBackupWarnings } from '../backups/volume-status.ts';
import { servicesOf } from '../tasks/check-services.ts';
import { type ControllerStatus, controllerWarnings, readControllerStatus } from '../../swarm/controller/status.ts';
import { type BackupState, visibleBackups } from '../../swarm/backups/record.ts';
import { readCurrentBackups } from '../../swarm/volumes/backup-record.ts';
import { backupWarnings } from '../backups/status.ts';
import { mayHaveDataProblems, readDataProblems, type ServiceDataProblem } from '../volumes/data-problems.ts';
import { backupFindings } from '../backups/fact-findings.ts';

type Storage = NonNullable<CallResult<'node.health'>['storage']>;

/** The maximum number of problems to report per agent. */
const PROBLEMS_MAX = 5;
/** Journal entries that are searched for an unfinished operation. `belt doctor` reads more. */
const JOURNAL_READ = 200;

export interface SwarmReport {
  readonly status: CallResult<'cluster.status'>;
  readonly warnings: readonly string[];
  /** The services that cannot use their data. Each is also a warning. */
  readonly data: readonly ServiceDataProblem[];
  /** The disk space of each manager that reports it, by name. */
  readonly storage: Readonly<Record<string, Storage>>;
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
  /** Null if the record cannot be read, as with a read-only certificate. */
  readonly volumeBackups: VolumeBackups | null;
  /** Null unless `belt backup` is in use. */
  readonly backups: BackupState | null;
  /** Null if the managers do not run the controller, or the record cannot be read. */
  readonly controller: ControllerStatus | null;
}

/** Throws `no_quorum` if the managers have lost quorum. `withEngines` also checks the nodes' engine versions. */
export async function reportSwarm(ws: WorkspaceView, withEngines = true): Promise<SwarmReport> {
  const cluster = ws.cluster();
  const { status, answers, bugs, services, unfinished, volumeBackups, backups, controller, data, findings } =
    await withSwarm(ws, cluster, async (swarm) => {
      swarm.followManagers();
      const known = await swarm.cluster('cluster.status', {}).catch(async (error: unknown) => {
        const answers = await swarm.healths(Object.keys(cluster.state.machines));
        throw expiredCertificatesError(ws, answers) ?? withStoppedManagerProblems(answers, error);
      });
      const [answers, bugs, services, unfinished, volumeBackups, backups, controller, isUncertain] = await Promise.all([
        swarm.healths(known.managers.map(({ name }) => name)),
        withEngines ? engineBugsIn(swarm, known, ws.signal) : [],
        servicesOf(swarm, ws.signal, known.engines),
        withEngines ? readUnfinished(swarm, ws.ports.now(), JOURNAL_READ) : [],
        withEngines ? readCurrentBackups(swarm).catch(() => null) : null,
        withEngines ? visibleBackups(swarm) : null,
        withEngines ? readControllerStatus(swarm) : null,
        withEngines && known.engines != null && mayHaveDataProblems(swarm, ws.signal),
      ]);
      const isSuspect = isUncertain || (services?.unhealthy.length ?? 0) + (known.engines?.down.length ?? 0) > 0;
      const data = withEngines && isSuspect && services?.error === null ? await readDataProblems(swarm, ws.signal) : [];
      const findings = await backupFindings(ws, swarm, backups);
      return { status: known, findings, answers, bugs, services, unfinished, volumeBackups, backups, controller, data };
    });
  const expiring = expiryWarnings(cluster.files, ws.ports.now());
  const storage = answers.flatMap(({ machine, health }) =>
    health?.storage == null ? [] : [[machine, health.storage] as const],
  );
  return {
    status,
    warnings: [
      ...status.warnings,
      ...data.map(({ message, next }) => `${message} Run: ${next}`),
      ...problemsOf(answers),
      ...staleBackups(status, ws.ports.now()),
      ...backupWarnings(backups, ws.ports.now()),
      ...findings.map(({ message, next }) => `${message}. Run: ${next}`),
      ...(volumeBackups === null ? [] : volumeBackupWarnings(volumeBackups, ws.ports.now())),
      ...controllerWarnings(controller),
      ...expiring,
      ...bugs,
      ...unfinished.map((one) => `${describeUnfinished(one)}. To continue, run: ${one.next}`),
      ...(status.backup?.last == null && backups === null ? outdatedBackupWarnings(cluster.files) : []),
    ],
    data,
    services,
    volumeBackups,
    backups,
    controller,
    storage: Object.fromEntries(storage),
  };
}

/**
 * Returns an error with one command that renews all expired certificates, or null if none has expired. Nodes that were
 * off for that long no longer trust each other.
 */
function expiredCertificatesError(ws: WorkspaceView, answers: readonly Answer[]): BeltError | null {
  const now = new Date(ws.ports.now()).toISOString();
  const expired = answers.flatMap(({ machine, health }) =>
    health !== null && health.certificateExpires < now ? [machine] : [],
  );
  if (expired.length === 0) return null;
  const range = compressNames(expired.sort());
  return new BeltError('certificate', `The certificates of ${range} expired while the machines were off`, {
    hint: cmd`belt certs renew ${range}`,
  });
}

/** If quorum is lost because reachable managers have stopped Raft, adds their reported problems to the error. */
function withStoppedManagerProblems(answers: readonly Answer[], error: unknown): unknown {
  const stopped = answers.filter(({ health }) => health?.raft?.state === 'stopped');
  if (!isBeltError(error, 'no_quorum') || stopped.length === 0) return error;
  return new BeltError('no_quorum', [error.message, ...problemsOf(stopped)].join('; '), {
    hint: cmd`belt swarm rebuild --dry-run`,
    cause: error,
  });
}

/** Warns if the managers' scheduled backups are overdue or failing. */
export function staleBackups({ backup }: SwarmReport['status'], now: number): string[] {
  if (backup == null) return [];
  const { last, everyMs, problem } = backup;
  const isStale = last === null || now - Date.parse(last.at) > 2 * everyMs;
  const why = problem === null ? '' : `: ${problem}`;
  if (isStale)
    return [`${last === null ? 'No scheduled backup has been taken yet' : 'The scheduled backup is overdue'}${why}`];
  return problem === null ? [] : [`Scheduled backups are failing${why}`];
}

/** Lists the agents' problems. A manager that Raft cannot reach may still respond here and report why. */
export function problemsOf(answers: readonly Answer[]): string[] {
  return answers.flatMap(({ machine, health }) =>
    (health?.problems ?? []).slice(0, PROBLEMS_MAX).map((problem) => quoteMachine(machine, problem)),
  );
}

/** The polling interval of {@link watchSwarm}, in ms. */
const POLL_MS = 1_000;

/** Reports each change since `initial`, including quorum loss, until aborted. */
export async function watchSwarm(
  ws: WorkspaceView,
  initial: SwarmReport,
  onChange: (now: string) => void,
): Promise<never> {
  for (let last = summarizeSwarm(initial); ; ) {
    await sleep(POLL_MS, undefined, { signal: ws.signal });
    const now = await reportSwarm(ws, false).then(summarizeSwarm, (error: unknown) => failureIn(error).message);
    if (now !== last) onChange(now);
    last = now;
  }
}

/** Summarizes a status without the figures that change constantly. */
function summarizeSwarm({ status, services }: SwarmReport): string {
  const { leader, managers, workers, quorum, reachable } = status;
  const voters = managers.filter(({ voter }) => voter).length;
  const unreachable = managers.filter((one) => one.status === 'unreachable').map(({ name }) => name);
  const names = services?.unhealthy.map(({ name }) => name) ?? [];
  const unhealthy = names.length === 0 ? '' : `; unhealthy services: ${names.join(', ')}`;
  const lost = unreachable.length === 0 ? '' : ` (unreachable: ${unreachable.join(', ')})`;
  return `leader ${leader ?? 'none'}; ${reachable} of ${voters} managers reachable${lost}, ${quorum} needed; ${workers.ready} of ${workers.total} workers ready${unhealthy}`;
}
