/** Keeps a cluster at one backup key, whichever folder writes its backups. */
import { existsSync } from 'node:fs';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { keyIdOf, writerKeysOf } from '../../swarm/backups/keys.ts';
import type { BackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Identities } from '../../swarm/recovery/backup-keys.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { hasStore } from '../../workspace/write-keys.ts';
import { cacheScheduled, KEY_FACT, learnBackupState, sharedKey, STORE_SECRET } from '../backup-store/backup-facts.ts';
import type { WriterTarget } from '../backup-store/destination.ts';

/** What is known about the cluster's key. */
export interface ClusterKey {
  readonly id: string | undefined;
  /** Without an ID: the recipients of the schedules of belt 0.8 and earlier. */
  readonly recipients: readonly string[];
  readonly exists: boolean;
}

/** The controller's secret identifies the key of a schedule that an earlier release has set. */
async function learnScheduledKey(ws: Workspace, state: BackupState | null): Promise<void> {
  const scheduledTo = state?.schedule?.entry.to;
  if (scheduledTo === undefined || sharedKey(readFactsCache(ws).facts)?.scheduledTo === scheduledTo) return;

  const { readControllerSetup } = await import('../controller/ensure-controller.ts');
  const setup = await readControllerSetup(ws).catch((error: unknown) => failureIn(error) && null);
  const secret = setup?.secrets.find(({ name }) => name === STORE_SECRET);
  if (!secret?.value) return;
  const { keys } = JSON.parse(secret.value) as WriterTarget;
  cacheScheduled(ws, { [KEY_FACT]: { id: keyIdOf(keys), scheduledTo } });
}

/** The recipients of each schedule of belt 0.8 or earlier. */
async function scheduledRecipients(swarm: Swarm): Promise<string[][]> {
  const schedules = [(await swarm.cluster('cluster.status', {})).backup, (await readVolumeBackups(swarm)).schedule];
  return schedules.filter((schedule) => schedule !== null).map(({ recipients }) => recipients);
}

export async function readClusterKey(ws: Workspace): Promise<ClusterKey> {
  const state = await learnBackupState(ws);
  await learnScheduledKey(ws, state);
  const id = sharedKey(readFactsCache(ws).facts)?.id;
  if (id !== undefined) return { id, recipients: [], exists: true };

  const schedules = await withSwarm(ws, ws.cluster(), (swarm) =>
    scheduledRecipients(swarm).catch((error: unknown) => failureIn(error) && []),
  );
  return { id, recipients: schedules.flat(), exists: schedules.length > 0 || Boolean(state?.schedule ?? state?.last) };
}

/** The identity that is the cluster's key, or that can become it if the cluster has none. */
export async function clusterIdentity(
  { id, recipients }: Omit<ClusterKey, 'exists'>,
  identities: Identities,
): Promise<string | undefined> {
  for (const identity of identities.keys) {
    const keys = await writerKeysOf(identity);
    const isScheduled = recipients.length === 0 || recipients.includes(keys.recipient);
    if (id === undefined ? isScheduled : id === keyIdOf(keys)) return identity;
  }
  return undefined;
}

export function otherKeyError(ws: WorkspaceView, file: string): BeltError {
  const problem = existsSync(file) ? 'is a different key' : 'is missing';
  const source = hasStore(ws) ? 'run belt apply in a folder that has it' : 'import an export with --with-keys';
  return new BeltError('refused', `Cluster ${ws.clusterName} already has a backup key, but ${file} ${problem}`, {
    hint: {
      commands: [hasStore(ws) ? cmd`belt plan` : cmd`belt cluster export --help`],
      text: `Copy the key from your safe, or ${source}. If the key is lost, pass --new-key to belt backup schedule or belt backup create.`,
    },
  });
}

export function warnOfOtherKey(ws: WorkspaceView, file: string): void {
  ws.tell('other_backup_key', `The cluster's backup key is not in ${file}, so it may not open this backup`);
}

/** Records the cluster's first key. Throws `refused` if another operator has just recorded a different one. */
export async function claimKey(ws: WorkspaceView, identity: string, file: string): Promise<void> {
  const id = keyIdOf(await writerKeysOf(identity));
  await confirmFacts(ws, { choose: (facts) => (sharedKey(facts) ? {} : { [KEY_FACT]: { id, scheduledTo: null } }) });
  if ((sharedKey(readFactsCache(ws).facts)?.id ?? id) !== id) throw otherKeyError(ws, file);
}
