/** Schedules backups on the managers, and waits for the first one. */
import { existsSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import * as v from 'valibot';

import { lookFor } from '../../../concurrency/poll.ts';
import { BeltError, isBeltError, cmd, failureIn } from '../../../errors.ts';
import { parseStoreUrl, type StoreKey } from '../../../files/object-store.ts';
import { encodeContents, type ClusterFolder } from '../../../swarm/recovery/backup-archive.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { BackupPlace, BackupSchedule } from '../../../swarm-agent/protocol/backup-calls.ts';
import type { BackupStatus } from '../../../schemas/backup-status.ts';
import { encrypt } from '../../../swarm-agent/protocol/encrypted-archive.ts';
import { readRanges } from '../../../workspace/ranges.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { ClusterView, Workspace, WorkspaceView } from '../../../workspace/workspace.ts';
import { rememberPlaces, sharePlaces } from '../../backup-store/store-access.ts';
import { propose, stepOn } from '../../../workspace/propose.ts';
import { splitPem } from '../../../certs/identity.ts';
import { sha256Of } from '../../../swarm/backups/keys.ts';
import { ClusterRecord } from '../../../swarm/records/cluster-record.ts';
import { currentFolder } from '../capture-swarm.ts';
import { backupRecipients } from '../cluster-key.ts';
import { readSwarmSchedule, type SwarmSchedule } from '../../../swarm/recovery/swarm-schedule.ts';

export interface ScheduleRequest {
  readonly everyMs: number;
  readonly keep: number;
  /** `s3://BUCKET/PREFIX`, `node:RANGE`. */
  readonly to: readonly string[];
  /** The object store's endpoint, or null for AWS. */
  readonly endpoint: string | null;
  readonly region: string;
  /** Additional age public keys that can decrypt the backups. */
  readonly recipients: readonly string[];
  /** The store's credentials, or null if the managers have an instance role. */
  readonly key: StoreKey | null;
}

export interface Scheduled {
  readonly status: BackupStatus;
  readonly warnings: readonly string[];
  /** The minimum IAM policy for the store's credentials, or null without a store. */
  readonly policy: object | null;
}

/** The timeout and polling interval for the first backup, ms. */
const FIRST_BACKUP_POLL = { forMs: 180_000, everyMs: 1_000 } as const;

/** Throws `usage`, `refused` if the managers are too old, and `failed` or `timeout` if the first backup fails. */
export async function scheduleBackups(ws: Workspace, request: ScheduleRequest): Promise<Scheduled> {
  const places = request.to.map((to) => parseDestination(ws, to, request));
  const cluster = ws.cluster();
  const policy = policyFor(places, cluster.tag.clusterId);
  return withSwarm(ws, cluster, async (swarm) => {
    await requireManagers(swarm, places);
    propose(
      ws,
      stepOn('update', [ws.clusterName], `schedule backups to ${request.to.join(', ')}, keeping ${request.keep}`),
    );
    const recipients = await backupRecipients(ws, request.recipients, { isSchedule: true });
    const { everyMs, keep, key } = request;
    await storeSwarmSchedule(ws, swarm, { everyMs, keep, places, recipients }, key);
    const status = await ws.during('backup', 'waiting for the first backup', null, () => firstBackup(ws, swarm));
    return { status, policy, warnings: warningsOf(places, recipients) };
  });
}

/** Digests of the inputs to the schedule's encrypted data. */
const ENCRYPTED_INPUTS = new ClusterRecord(
  'backup-seal',
  v.object({ version: v.literal(1), essentials: v.string(), rest: v.string() }),
  {
    empty: { version: 1, essentials: '', rest: '' },
  },
);

function digestsOf(
  ws: Workspace,
  { caCertificate, volumeDestinations, config, facts }: ClusterFolder,
): { version: 1; essentials: string; rest: string } {
  const machines = Object.values(ws.cluster().state.machines).map(({ name, id }) => `${name} ${id}`);
  return {
    version: 1,
    essentials: sha256Of(JSON.stringify([splitPem(caCertificate)[0], volumeDestinations])),
    rest: sha256Of(JSON.stringify([config, facts, machines.sort()])),
  };
}

export async function storeSwarmSchedule(
  ws: Workspace,
  swarm: Swarm,
  schedule: SwarmSchedule,
  key: StoreKey | null,
): Promise<void> {
  await sharePlaces(ws, swarm, schedule.places);
  const folder = await currentFolder(ws, swarm);
  await setSchedule(swarm, { ...schedule, left: await operatorData(ws.cluster(), folder, schedule.recipients) }, key);
  await ENCRYPTED_INPUTS.update(swarm, () => digestsOf(ws, folder));
  rememberPlaces(ws, ws.cluster().files, schedule.places);
}

/** Gives the schedule the current CA, configuration, machines and volume destinations. Returns why it failed, or null. */
export async function reencryptSchedule(ws: Workspace): Promise<string | null> {
  const reencrypt = async (swarm: Swarm): Promise<void> => {
    // Without quorum it is unknown whether there is a schedule, and other checks report the outage.
    const status = await swarm.cluster('cluster.status', {}).catch((error: unknown) => failureIn(error) && null);
    if (status?.backup == null) return;
    const folder = await currentFolder(ws, swarm);
    const [digests, before] = [digestsOf(ws, folder), (await ENCRYPTED_INPUTS.read(swarm))?.value];
    const backUp = digests.essentials !== before?.essentials;
    if ((!backUp && digests.rest === before?.rest) || (await swarm.cluster('ca.status', {})).phase !== 'none') return;
    const schedule = await readSwarmSchedule(swarm);
    if (schedule === null) throw new BeltError('refused', "the managers' agents are too old");
    await swarm.cluster('backups.reseal', {
      left: await operatorData(ws.cluster(), folder, schedule.recipients),
      backUp,
    });
    await ENCRYPTED_INPUTS.update(swarm, () => digests);
  };
  if (!existsSync(ws.cluster().files.caKey)) return null;
  return withSwarm(ws, ws.cluster(), reencrypt).then(
    () => null,
    (error: unknown) =>
      `Scheduled cluster backups may have an outdated CA or configuration: ${failureIn(error).message}. Rerun belt swarm backup --every.`,
  );
}

/** Removes the schedule, and keeps the existing backups. */
export function disableSchedule(ws: Workspace): Promise<void> {
  propose(ws, stepOn('update', [ws.clusterName], 'disable scheduled backups'));
  return withSwarm(ws, ws.cluster(), (swarm) => setSchedule(swarm, null, null));
}

function parseDestination(ws: WorkspaceView, to: string, { endpoint, region }: ScheduleRequest): BackupPlace {
  if (to.startsWith('s3://')) {
    parseStoreUrl(to);
    return { to, nodes: [], endpoint, region };
  }
  if (!to.startsWith('node:'))
    throw new BeltError('usage', `Invalid backup destination '${to}'`, {
      hint: "Use --to s3://BUCKET/PREFIX or --to 'node:mg[0:2]'.",
    });
  return { to, nodes: readRanges(ws, [to.slice('node:'.length)]), endpoint: null, region };
}

async function requireManagers(swarm: Swarm, places: readonly BackupPlace[]): Promise<void> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const managers = new Set(nodes.flatMap(({ name, role }) => (role === 'manager' ? [name] : [])));
  const nonManager = places.flatMap((place) => place.nodes).find((name) => !managers.has(name));
  if (nonManager !== undefined)
    throw new BeltError('usage', `${nonManager} is not a manager. Only managers can store backups.`, {
      hint: cmd`belt swarm nodes`,
    });
}

async function setSchedule(swarm: Swarm, schedule: BackupSchedule | null, key: StoreKey | null): Promise<void> {
  try {
    const access = key === null ? null : { id: key.id, secret: key.secret };
    await swarm.cluster('backups.schedule', { schedule, key: access });
  } catch (error) {
    if (!isBeltError(error, 'bad_request')) throw error;
    throw new BeltError('refused', "The managers' agents are too old for scheduled backups", {
      cause: error,
      hint: cmd`belt swarm upgrade --agent <range>`,
    });
  }
}

async function firstBackup(ws: Workspace, swarm: Swarm): Promise<BackupStatus> {
  const poll = async (): Promise<BackupStatus | null> => {
    swarm.forgetSurvey();
    const { backup } = await swarm.cluster('cluster.status', {});
    // A backup from the previous schedule does not prove that the new destinations and credentials work.
    if (backup?.last != null && !backup.first) return backup;
    if (backup?.problem == null) return null;
    throw new BeltError('failed', `The schedule is set, but the first backup failed: ${backup.problem}`, {
      hint: { commands: [cmd`belt swarm status`], text: 'The managers retry automatically.' },
    });
  };
  const backup = await lookFor(poll, FIRST_BACKUP_POLL, ws.signal);
  if (backup !== null) return backup;
  throw new BeltError('timeout', 'The schedule is set, but belt timed out waiting for the first backup', {
    hint: cmd`belt swarm status`,
  });
}

/** The maximum length of the operator's data in a schedule, in characters. */
const OPERATOR_DATA_MAX = 45_000;

/** Encrypts the operator's data that the managers add to each backup. A large cluster includes fewer machines. */
async function operatorData(
  cluster: ClusterView,
  folder: ClusterFolder,
  recipients: readonly string[],
): Promise<string> {
  const machines = Object.values(cluster.state.machines);
  for (const max of [machines.length, 100, 0]) {
    const kept = machines.slice(0, max);
    const hostKeys = Object.fromEntries(
      Object.entries(folder.hostKeys).filter(([name]) => kept.some((machine) => machine.name === name)),
    );
    const text = encodeContents({ docker: null, machines: kept, folder: { ...folder, hostKeys } });
    const encrypted = Buffer.from(await encrypt(gzipSync(text), recipients)).toString('base64');
    if (encrypted.length <= OPERATOR_DATA_MAX) return encrypted;
  }
  throw new BeltError('config', 'The configuration is too large for a scheduled backup', {
    hint: cmd`belt cluster config`,
  });
}

function warningsOf(places: readonly BackupPlace[], recipients: readonly string[]): string[] {
  return [
    ...(places.every(({ nodes }) => nodes.length > 0)
      ? ['Backups on the managers are lost with the managers. Add --to s3://BUCKET/PREFIX.']
      : []),
    ...(recipients.length > 1
      ? []
      : [
          'Only .belt/<cluster>/backup.key can decrypt the backups. Keep a copy elsewhere, or add a key with --recipient.',
        ]),
  ];
}

function policyFor(places: readonly BackupPlace[], clusterId: string): object | null {
  const stores = places.filter(({ to }) => to.startsWith('s3://')).map(({ to }) => parseStoreUrl(to));
  if (stores.length === 0) return null;
  return {
    Version: '2012-10-17',
    Statement: stores.flatMap(({ bucket, prefix }) => {
      const folder = [prefix, clusterId, '*'].filter((part) => part !== '').join('/');
      return [
        {
          Effect: 'Allow',
          Action: ['s3:PutObject', 's3:GetObject', 's3:DeleteObject'],
          Resource: `arn:aws:s3:::${bucket}/${folder}`,
        },
      ];
    }),
  };
}
