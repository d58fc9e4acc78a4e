/** What protects a recovered cluster: healing, the controller and a backup. */
import { monotonicMs } from '../../../concurrency/clock.ts';
import { pollUntil } from '../../../concurrency/poll.ts';
import { type BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { cmd, RECOVER } from '../../../hint.ts';
import { RESTORED_PAUSE } from '../../../planning/backups/specification.ts';
import { isBreakerPause } from '../../../planning/groups/workers.ts';
import { lostMachines, lostNaming, wasAbandoned } from '../../../planning/machines/deferred.ts';
import { isInScope, type Problem, warning } from '../../../planning/problems/problem.ts';
import { NO_PROTECTION, type Protection, type RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import { readBackupCatalog } from '../../../swarm/backups/catalog.ts';
import {
  type BackupState,
  hasRunningBackup,
  readBackupState,
  updateBackupState,
} from '../../../swarm/backups/record.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readInstallation } from '../../../swarm/controller/record.ts';
import { requestControllerStatus } from '../../../swarm/controller/status.ts';
import type { RecordClient } from '../../../swarm/records/cluster-record.ts';
import { recordMarks } from '../../../swarm/records/restores.ts';
import { lastKnownRecords } from '../../../swarm/volumes/data-record.ts';
import { readDeferred } from '../../../workspace/deferred-work.ts';
import { checkContext } from '../../../workspace/problem-check.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { takeFullBackup } from '../../backup/create/create-backup.ts';
import { readUndone } from '../../backup-schedules/problems.ts';
import { backupProblems, UNDONE } from '../../backup-schedules/schedule-problems.ts';
import { openDestination } from '../../backup-store/destination.ts';
import { CHECK_PROBLEM } from '../../controller/problems.ts';
import { GroupState } from '../../declaration/group-state.ts';
import { type GroupRow, listGroups } from '../../groups/manage-groups.ts';
import { CHECKS, findProblems } from '../../status/find-problems.ts';
import { readFactsCache } from '../../../workspace/facts/cache.ts';
import { readPendingNodes } from '../../../swarm/records/pending-nodes.ts';
import { isControllerLost } from './lost-controller.ts';

/** How long the controller may take to become active and report a check, beyond its interval, ms. */
const CONTROLLER_MS = 60_000;

/** Workers find a new leader within this time. */
const RECONNECT = { forMs: 15_000, everyMs: 1_000 } as const;

const OF_SCHEDULE = ['backup/failing', 'backup/overdue', 'backup/partial'];
/** The problems with which a cluster is not protected. */
const UNPROTECTED = [
  'backup/off',
  'deferred/returned',
  'former-member',
  'group',
  'controller/inactive',
  CHECK_PROBLEM,
  UNDONE,
  ...OF_SCHEDULE,
];

/** The sizes in a backup may be outdated, so a restored group only resumes if its machines match them. */
function changesNothing({ paused, names, ready, wanted, old }: GroupRow): boolean {
  return ready === names.length && (paused !== RESTORED_PAUSE || (ready === wanted && old === 0));
}

/** While nodes are down, the plan assumes that their repair succeeds. An operator's own pause is never undone. */
async function findResumable(
  ws: Workspace,
  records: RecordClient,
  { isHealthy }: { isHealthy: boolean },
): Promise<string[]> {
  const { paused } = (await GroupState.read(records)).current.history;
  const names = Object.entries(paused).flatMap(([name, { why }]) =>
    why === RESTORED_PAUSE || isBreakerPause(why) ? name : [],
  );
  if (names.length === 0 || !isHealthy) return names;

  const read = async (): Promise<GroupRow[]> => (await listGroups(ws)).filter(({ group }) => names.includes(group));
  // Every node was ready a moment ago. After an election, the new leader lists them as unknown until they reconnect.
  const isSettled = (rows: readonly GroupRow[]): boolean =>
    rows.every((row) => row.role === 'none' || row.ready === row.names.length);
  const rows = await pollUntil(read, isSettled, RECONNECT, ws.signal).catch(failureIn);
  return isBeltError(rows) ? [] : rows.filter(changesNothing).map(({ group }) => group);
}

function scheduleFault(state: BackupState, now: number): Protection['backupFault'] {
  if (state.schedule === null) return null;

  const { problems } = backupProblems(state, now);
  const has = (...scopes: string[]): boolean => problems.some(({ id }) => isInScope(id, scopes));
  if (has('backup/partial')) return 'partial';
  if (has(...OF_SCHEDULE)) return 'failing';
  return state.lastComplete === null ? 'none' : null;
}

export async function readProtection(
  ws: Workspace,
  swarm: Swarm,
  { quorum, nodes }: Pick<RecoveryFacts, 'quorum' | 'nodes'>,
): Promise<Protection> {
  if (quorum === 'none') return NO_PROTECTION;

  const hasQuorum = quorum === 'healthy';
  const records = hasQuorum ? swarm : lastKnownRecords(swarm);
  const isHealthy = hasQuorum && nodes.every(({ condition }) => condition === 'ready');
  const [resumable, state] = await Promise.all([findResumable(ws, records, { isHealthy }), readBackupState(records)]);
  const isUndone = hasQuorum && (await readUndone(swarm, state)).length > 0;
  return {
    resumable,
    hasSchedule: state.schedule !== null,
    lacksController: hasQuorum && (await isControllerLost(swarm)),
    backupFault: isUndone ? 'undone' : scheduleFault(state, state.now),
  };
}

/** Once the cluster knows the other side's switches, its next backup records its own data as the current one again. */
async function learnOtherBranch(ws: Workspace): Promise<void> {
  const { history } = await readBackupCatalog(await openDestination(ws, {}));
  await withSwarm(ws, ws.cluster(), (swarm) => recordMarks(swarm, history));
}

/** Returns why this computer could not take the backup. The schedule is then due, because the managers may have access. */
export async function backUp(ws: Workspace, { backupFault }: Protection): Promise<BeltError | null> {
  const take = async (): Promise<null> => {
    if (backupFault === 'undone') await learnOtherBranch(ws);
    await takeFullBackup(ws, { recipients: [], full: false, cold: false });
    return null;
  };
  const failure = await take().catch(failureIn);
  ws.signal.throwIfAborted();
  if (failure === null) return null;

  await withSwarm(ws, ws.cluster(), (swarm) => updateBackupState(swarm, (_state, now) => ({ dueAt: now })));
  return failure;
}

export interface ProtectionWait {
  /** When the last repair ended, by the leader's clock. Null if there was none, so that waiting changes nothing. */
  readonly since: number | null;
  /** Why the recovery's own backup failed. */
  readonly backupFailure: BeltError | null;
  readonly timeoutMs: number;
}

interface Reading {
  readonly left: Problem[];
  /** Whether the controller's next run may still change the result. */
  readonly isPending: boolean;
  readonly isBackingUp: boolean;
}

/** A machine that was given up with `--relocate` may be unreachable for weeks. One that hung has a cloud that answers. */
function unfencedProblems(ws: Workspace): Problem[] {
  const lost = lostMachines(readDeferred(ws));
  return lost
    .filter((one) => one.state === 'lost' && wasAbandoned(one))
    .map(lostNaming(lost))
    .map((name) => warning(`deferred/power/${name}`, `The cloud has not powered off ${name}`, cmd`belt network apply`));
}

/** An interrupted `belt apply` may have removed lost nodes, and not joined their successors. */
async function unjoinedProblems(ws: Workspace, swarm: Swarm): Promise<Problem[]> {
  const { machines } = ws.cluster().state;
  const pending = [...(await readPendingNodes(swarm))];
  const names = pending.flatMap(([name, { cause }]) => (cause === 'replaced' && name in machines ? name : []));
  if (names.length === 0) return [];

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return names
    .filter((name) => !nodes.some((node) => node.name === name))
    .map((name) => warning(`node/${name}`, `The replacement of ${name} has not joined the swarm`, cmd`belt apply`));
}

/** A rerun would end here again. */
function withoutRecover(problem: Problem): Problem {
  const others = problem.commands.filter((command) => command !== RECOVER);
  return { ...problem, commands: others.length > 0 ? others : [cmd`belt doctor`] };
}

async function readLeft(ws: Workspace, swarm: Swarm, { since, backupFailure }: ProtectionWait): Promise<Reading> {
  const status = await swarm.cluster('cluster.status', {});
  const isRelevant = (scope: string): boolean => UNPROTECTED.some((one) => isInScope(one, [scope]));
  const skipped = CHECKS.flatMap(({ scopes }) => (scopes.some(isRelevant) ? [] : scopes[0]));
  const { problems } = await findProblems(checkContext({ ws, swarm, status, isThorough: false }), skipped);
  const [controller, backups] = await Promise.all([requestControllerStatus(swarm), readBackupState(swarm)]);

  const ignored = backups.schedule === null ? [...OF_SCHEDULE] : [];
  if (readFactsCache(ws).facts['backup']?.value === 'off') ignored.push('backup/off');
  // A check that has failed proves nothing.
  const counts = ({ id }: Problem): boolean => isInScope(id, ['check', ...UNPROTECTED]) && !isInScope(id, ignored);
  const left = [
    ...problems.filter(counts).map(withoutRecover),
    ...unfencedProblems(ws),
    ...(await unjoinedProblems(ws, swarm)),
  ];
  const lacksBackup = backupFailure !== null && (backups.lastComplete?.takenAt ?? 0) < (since ?? 0);
  if (lacksBackup)
    left.push(
      warning('backup/failing', `Failed to back up the cluster: ${backupFailure.message}`, cmd`belt backup create`),
    );

  const isChecked = controller === null || since === null || Date.parse(controller.checkedAt ?? '') >= since;
  if (!isChecked && controller.active !== null && controller.problem === null)
    left.push(warning(CHECK_PROBLEM, 'The controller has not checked the cluster yet', cmd`belt controller logs`));

  const mayPass = ({ id }: Problem): boolean =>
    isInScope(id, ['check', 'controller', 'backup/failing', 'backup/overdue']);
  // The failure of a duty is left from the outage until its next run.
  const isPending = left.some(mayPass) || problems.some(({ id }) => isInScope(id, ['controller/duty']));
  return { left, isPending, isBackingUp: hasRunningBackup(backups, backups.now) };
}

/** Waits until the controller has seen the recovered cluster. Returns what keeps the cluster from being protected. */
export function awaitProtection(ws: Workspace, wait: ProtectionWait): Promise<Problem[]> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const read = (): Promise<Reading> => readLeft(ws, swarm, wait);
    const first = await read();
    if (wait.since === null || !first.isPending) return first.left;

    const { everyMs = 0 } = (await readInstallation(swarm)) ?? {};
    const deadline = monotonicMs() + CONTROLLER_MS + everyMs;
    const isFinal = ({ isPending, isBackingUp }: Reading): boolean =>
      !isPending || (monotonicMs() > deadline && !isBackingUp);
    const { left } = await ws.during('check', 'waiting for the controller', null, () =>
      pollUntil(read, isFinal, { forMs: wait.timeoutMs, everyMs: 1_000 }, ws.signal),
    );
    return left;
  });
}
