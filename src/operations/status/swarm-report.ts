/** Reports the swarm's status, including the problems that the managers' agents report. */
import { RECOVER } from '../../hint.ts';
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, failureIn, isBeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Answer } from '../../planning/swarm/survey.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { ControllerStatus } from '../../swarm/controller/status.ts';
import type { CheckedBackups } from '../backup-schedules/status.ts';
import { isInScope, type Problem, problemLine } from '../../planning/problems/problem.ts';
import { checkContext, type CheckContext } from '../../workspace/problem-check.ts';
import { limitTolerance } from '../../planning/engines/quorum.ts';
import { readDockerTolerance, readServices } from '../engines/read-diagnosis.ts';
import { serviceHealthOf } from '../../swarm/services/read-health.ts';
import { readAbsentWorkers } from './absent-workers.ts';
import { examineSettled } from './await-nodes.ts';
import { findProblems } from './find-problems.ts';
import { problemsOfAgents, readManagerHealths } from './problems.ts';
import { readBackupPresence, readBackups } from '../backup-schedules/problems.ts';
import { readController } from '../controller/problems.ts';

type Storage = NonNullable<CallResult<'node.health'>['storage']>;

/** The scopes that are not added to `warnings`, whose content scripts rely on. The leader's warnings are copied. */
const NOT_WARNINGS = [
  'swarm',
  'node',
  'service',
  'docker',
  'group',
  'autoscale',
  'disk',
  'check',
  'engine',
  'clock',
  'datacenter',
  'stopped',
];

export interface SwarmReport {
  readonly status: CallResult<'cluster.status'>;
  readonly warnings: readonly string[];
  readonly problems: readonly Problem[];
  /** The workers that a new leader has not heard from, and that may still reconnect. */
  readonly awaitedWorkers: readonly string[];
  /** The disk space of each manager that reports it, by name. */
  readonly storage: Readonly<Record<string, Storage>>;
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
  /** What the checks could not look at. */
  readonly unchecked: readonly string[];
  /** Null unless `belt backup` is in use. */
  readonly backups: CheckedBackups | null;
  /** Null if the managers do not run the controller, or the record cannot be read. */
  readonly controller: ControllerStatus | null;
}

function withStatus<T>(ws: WorkspaceView, act: (look: () => Promise<CheckContext>) => Promise<T>): Promise<T> {
  const cluster = ws.cluster();
  return withSwarm(ws, cluster, (swarm) => {
    swarm.followManagers();
    return act(async () => {
      const status = await swarm.cluster('cluster.status', {}).catch(async (error: unknown) => {
        const answers = await swarm.healths(Object.keys(cluster.state.machines));
        throw expiredCertificatesError(ws, answers) ?? withStoppedManagerProblems(answers, error);
      });
      return checkContext({ ws, swarm, status, isThorough: false, explains: true });
    });
  });
}

type Summary = Pick<SwarmReport, 'status' | 'services'>;

async function readSummary({ status, read }: CheckContext): Promise<Summary> {
  const services = await read(readServices);
  return { status, services: services && serviceHealthOf(services) };
}

/** Throws `no_quorum` if the managers have lost quorum. */
export function reportSwarm(ws: WorkspaceView): Promise<SwarmReport> {
  return withStatus(ws, async (look) => {
    const { context, found } = await examineSettled(look, findProblems, ws.signal);
    const { status, read } = context;
    const { problems, unchecked = [] } = found;

    // The checks have already read all of this, and have reported what failed.
    const storage = (await read(readManagerHealths)).flatMap(({ machine, health }) =>
      health?.storage == null ? [] : [[machine, health.storage] as const],
    );
    const failures: string[] = [];
    const orUnchecked = <T>(what: string, value: Promise<T>): Promise<T | null> =>
      value.catch((error: unknown) => {
        const { code, message } = failureIn(error);
        if (code !== 'forbidden') failures.push(`Failed to read ${what}: ${message}`);
        return null;
      });
    const backups = await orUnchecked('the backups', read(readBackups));
    const controller = await orUnchecked("the controller's status", read(readController));

    return {
      ...(await readSummary(context)),
      status: { ...status, tolerates: limitTolerance(status.tolerates, await read(readDockerTolerance)) },
      unchecked: [...unchecked, ...failures],
      problems,
      awaitedWorkers: (await read(readAbsentWorkers).catch(() => null))?.unknown ?? [],
      warnings: [...status.warnings, ...problems.filter(({ id }) => !isInScope(id, NOT_WARNINGS)).map(problemLine)],
      backups: backups && { ...backups, presence: await read(readBackupPresence) },
      controller,
      storage: Object.fromEntries(storage),
    };
  });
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
  return new BeltError(
    'no_quorum',
    [error.message, ...problemsOfAgents(stopped).map(({ message }) => message)].join('; '),
    {
      hint: RECOVER,
      cause: error,
    },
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
  // Each poll connects again, and so notices at once that a manager is gone.
  const unlinked = ws.with({ link: undefined });
  for (let last = summarizeSwarm(initial); ;) {
    await sleep(POLL_MS, undefined, { signal: ws.signal });
    const now = await withStatus(unlinked, (look) => look().then(readSummary)).then(
      summarizeSwarm,
      (error: unknown) => failureIn(error).message,
    );
    if (now !== last) onChange(now);
    last = now;
  }
}

/** Summarizes a status without the figures that change constantly. */
function summarizeSwarm({ status, services }: Summary): string {
  const { leader, managers, workers, quorum, reachable } = status;
  const voters = managers.filter(({ voter }) => voter).length;
  const unreachable = managers.filter((one) => one.status === 'unreachable').map(({ name }) => name);
  const names = services?.unhealthy.map(({ name }) => name) ?? [];
  const unhealthy = names.length === 0 ? '' : `; unhealthy services: ${names.join(', ')}`;
  const lost = unreachable.length === 0 ? '' : ` (unreachable: ${unreachable.join(', ')})`;
  return `leader ${leader ?? 'none'}; ${reachable} of ${voters} managers reachable${lost}, ${quorum} needed; ${workers.ready} of ${workers.total} workers ready${unhealthy}`;
}
