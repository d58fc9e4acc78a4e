import * as v from 'valibot';

import type { Report } from '../../machines/progress.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { durationMs } from '../../input/duration.ts';
import { type BackupEntry, describeSchedule } from '../../planning/backups/specification.ts';
import { requireOwner } from '../../swarm/backups/ownership.ts';
import { readBackupState, updateBackupState } from '../../swarm/backups/record.ts';
import { noSwarm } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { validateRecipients } from '../../swarm/recovery/backup-keys.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { ensureController } from '../controller/ensure-controller.ts';
import type { SecretChange } from '../controller/setup.ts';
import type { OpenDestination, WriterTarget } from '../backup-store/destination.ts';
import { listDestination } from '../backup-store/all-destinations.ts';
import { rememberLocation, shareKey } from '../backup-store/destination.ts';
import { testStore, isStoreUrl } from '../backup-store/store-access.ts';
import { openForWriting, type WriteChoice } from './write-destination.ts';
import {
  BACKUP_KEY,
  factsOfSchedule,
  KEY_FACT,
  REPLACE_BACKUP_KEY,
  sharedDestination,
  STORE_SECRET,
} from '../backup-store/backup-facts.ts';
import { readClusterKey } from './cluster-key.ts';
import { FORMER_KEYS_SECRET, formerKeysSecret } from '../backup-store/former-folders.ts';
import { leavePointer } from '../backup-store/moved-schedule.ts';
import { keyIdOf } from '../../swarm/backups/keys.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import { clearOldSchedules } from '../backup-store/old-schedule.ts';
import { prepareRestic } from './prepare-restic.ts';
import { inForce } from '../../config/settings.ts';
import { warnOfDuration } from '../../workspace/duration.ts';
import { doWork } from '../../workspace/withdrawals.ts';
import { hasRetiredKey, leaveRetiredKey } from './new-key.ts';
import { leavingRecipients, withdrawRecipients } from './recipients.ts';
import { hasStore } from '../../workspace/write-keys.ts';

export interface ScheduleOptions extends Pick<WriteChoice, 'identity' | 'key' | 'newKey'> {
  readonly entry: BackupEntry;
  readonly isDeclared?: boolean;
  /** The operator has agreed to a plan that replaces the backup key. */
  readonly isConfirmed?: boolean;
  /** How long to wait for the first backup, ms. It continues on the managers afterwards. */
  readonly waitMs: number;
}

export interface ScheduleResult {
  readonly schedule: BackupEntry;
  /** The first backup. Null if it has not finished. */
  readonly first: string | null;
}

/** Throws `usage` with every mistake. */
export function parseBackupOption<T>(schema: v.GenericSchema<unknown, T>, input: unknown): T {
  const parsed = v.safeParse(schema, input);
  if (parsed.success) return parsed.output;
  throw new BeltError(
    'usage',
    parsed.issues.map((issue) => `Invalid ${v.getDotPath(issue) ?? 'value'}: ${issue.message}`).join('\n'),
  );
}

/** The destination is part of the secret, so a changed record cannot send the backups elsewhere. */
export function storeSecret(
  { to, keys, access }: WriterTarget,
  usesRole = false,
): SecretChange & { readonly label: string } {
  const key = usesRole || access === null ? 'role' : access.key;
  if (key !== 'role' && key.token !== undefined)
    throw new BeltError('refused', "The store's credentials are temporary, so they would expire on the managers", {
      hint: 'Use a permanent access key, or the instance role.',
    });
  const store = `${to}${access?.endpoint ? ` at ${access.endpoint}` : ''}`;
  const owner = access?.profile
    ? `The access key of your AWS profile ${access.profile.name}`
    : "The store's access key";
  return {
    name: STORE_SECRET,
    value: JSON.stringify({ to, keys, access: { ...access, key, profile: undefined } }),
    label: `${key === 'role' ? 'The' : `${owner}, and the`} key of the volume backups in ${store}`,
  };
}

export async function readBackupSchedule(ws: Workspace): Promise<BackupEntry | null> {
  return (await withSwarm(ws, requireCluster(ws), readBackupState)).schedule?.entry ?? null;
}

const ROLE_WARNING =
  'Workers get the same ec2.instance_profile as managers, so root on any node can delete the backups. Set ec2.manager_instance_profile, or use an access key.';

/** Other tools read `1M` as a month. The schema accepts it, because a stored schedule may have it. */
export function requireClearInterval({ every }: BackupEntry): void {
  if (every.replaceAll(' ', '') !== '1M') return;
  throw new BeltError('usage', `The backup interval ${every} is ambiguous`, {
    hint: 'Use 30d for a month, or 1m for a minute.',
  });
}

function confirmNewKey(ws: Workspace, leaving: readonly string[]): Promise<void> {
  const cause = leaving.length > 0 ? `${leaving.join(', ')} has a copy of the backup key` : 'The backup key is retired';
  const message = `${cause}. Replace that key? You must then replace your saved copies of backup.key.`;
  return ws.ask({ code: 'controller', message, default: false });
}

/** Tests the store, and asks before any key goes onto the managers. Throws `failed` if the first backup fails. */
export async function setBackupSchedule(ws: Workspace, options: ScheduleOptions): Promise<ScheduleResult> {
  const { entry: given } = options;
  requireClearInterval(given);
  if (!options.isDeclared) warnOfDuration(ws, '--every', given.every);
  if (given.instance_role && inForce(await ws.settings(), 'ec2', 'manager_instance_profile') === undefined)
    ws.tell('backup_note', ROLE_WARNING);

  const cluster = requireCluster(ws);
  const recipients = await validateRecipients(given.recipients ?? []);
  if (!(await hasSwarm(ws))) throw noSwarm();
  const before = await withSwarm(ws, cluster, readBackupState);
  const leaving = leavingRecipients(ws, before.schedule, given);
  const replacesKey = !options.newKey && (leaving.length > 0 || hasRetiredKey(ws));
  const steps = [
    ...stepOn('rotate', replacesKey ? [ws.clusterName] : [], REPLACE_BACKUP_KEY),
    ...stepOn('update', [ws.clusterName], `have the controller on the managers back up ${describeSchedule(given)}`),
  ];
  endDryRun(ws, steps);

  const open = (): Promise<OpenDestination> =>
    openForWriting(ws, { ...options, ...given, location: given.to }, { isSchedule: true });
  let destination = await open();
  const former = sharedDestination(ws);
  let secret = storeSecret(destination, given.instance_role);
  await requireOwner(destination.store, before.generation || before.now);
  await testStore(destination.store);
  if (replacesKey && !options.isDeclared) await confirmNewKey(ws, leaving);
  await propose(ws, steps);

  if (leaving.length > 0 && !options.newKey) await withdrawRecipients(ws, leaving);
  if (replacesKey) {
    await leaveRetiredKey(ws, before.schedule?.entry.to ?? null);
    destination = await open();
    secret = storeSecret(destination, given.instance_role);
  }
  await prepareRestic(ws, durationMs(given.every));
  const confirmed = options.isConfirmed === true || (replacesKey && before.schedule !== null);
  const secrets = [secret, await formerKeysSecret(ws, destination, options.identity)];
  await ensureController(ws, { purpose: 'run scheduled backups', secrets, confirmed });
  await shareKey(ws, destination, recipients);
  await listDestination(ws, destination);
  const entry = entryFor(given, destination);
  const schedule = { entry, everyMs: durationMs(entry.every), declared: options.isDeclared ? given : null };
  const { dueAt } = await withSwarm(ws, ws.cluster(), (swarm) =>
    updateBackupState(swarm, (_state, now) => ({
      schedule,
      dueAt: now,
      problem: null,
      failures: 0,
      compactedAt: before.compactedAt || now,
    })),
  );
  rememberLocation(ws, destination);
  noteFacts(ws, { ...factsOfSchedule(schedule), [KEY_FACT]: { id: keyIdOf(destination.keys), scheduledTo: entry.to } });
  await doWork(ws, [BACKUP_KEY], () => confirmFacts(ws));
  await leavePointer(ws, former && isStoreUrl(former.to) ? former : undefined, destination, options);
  if (recipients.length === 0 && !hasStore(ws))
    ws.tell('backup_note', `Keep a copy of ${destination.identities.file} elsewhere. A restore requires it.`);

  const first = options.waitMs === 0 ? null : await awaitFirst(ws, dueAt, options.waitMs);
  // Agents that have not been upgraded keep running an old schedule if the new one fails.
  await withSwarm(ws, ws.cluster(), clearOldSchedules);
  return { schedule: entry, first };
}

export const entryFor = (entry: BackupEntry, { to, access }: WriterTarget): BackupEntry => ({
  ...entry,
  to,
  endpoint: access?.endpoint ?? undefined,
  region: access?.region,
});

function awaitFirst(ws: Workspace, since: number, forMs: number): Promise<string | null> {
  const check = async (swarm: Swarm, report: Report): Promise<string | null> => {
    const { problem, last, dueAt, run } = await readBackupState(swarm);
    report({ note: run === null ? 'the controller has not started it yet' : (run.phase ?? 'starting') });
    const id = dueAt !== since && last !== null && last.takenAt >= since ? last.id : null;
    if (problem === null) return id;
    throw new BeltError(
      id === null ? 'failed' : 'partly',
      `The schedule is set, but its first run failed: ${problem}`,
      {
        hint: { commands: [cmd`belt swarm status`], text: 'The managers retry automatically.' },
      },
    );
  };
  return ws.during('backup', 'Waiting for the first backup', null, (report) =>
    withSwarm(ws, ws.cluster(), (swarm) => lookFor(() => check(swarm, report), { forMs, everyMs: 500 }, ws.signal)),
  );
}

/** Removes the schedule and the managers' key of the store. The backups and the controller stay. */
export async function endBackupSchedule(ws: Workspace, { isDeclared = false } = {}): Promise<void> {
  const cluster = requireCluster(ws);
  const leaving = leavingRecipients(ws, (await withSwarm(ws, cluster, readBackupState)).schedule, 'off');
  const steps = [
    ...stepOn('rotate', leaving.length > 0 ? [ws.clusterName] : [], REPLACE_BACKUP_KEY),
    ...stepOn('update', [ws.clusterName], 'disable scheduled backups'),
  ];
  endDryRun(ws, steps);
  if (leaving.length > 0 && !isDeclared) await confirmNewKey(ws, leaving);
  await propose(ws, steps);

  // Until now, the schedule may be the only record of the key and the destination.
  await readClusterKey(ws);
  if (leaving.length > 0) await withdrawRecipients(ws, leaving);
  await withSwarm(ws, cluster, async (swarm) => {
    await updateBackupState(swarm, () => ({ schedule: null, problem: null, failures: 0 }));
    await clearOldSchedules(swarm);
  });
  if (leaving.length > 0) await doWork(ws, [BACKUP_KEY], () => leaveRetiredKey(ws, null));
  if ('backup' in readFactsCache(ws).facts) noteFacts(ws, { backup: 'off' });
  await confirmFacts(ws);
  await ensureController(ws, {
    purpose: 'disable scheduled backups',
    secrets: [STORE_SECRET, FORMER_KEYS_SECRET].map((name) => ({ name, value: null, label: '' })),
  });
}
