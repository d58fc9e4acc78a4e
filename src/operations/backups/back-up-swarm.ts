/** Backs up belt's state and Docker's Swarm state to an encrypted archive. */
import { existsSync, readFileSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { readUserText } from '../../files/user-text.ts';
import { operatorKeysIn, portableConfig, withSettings } from '../../config/portable-config.ts';
import { packArchive, type ClusterFolder, type FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { signerIn } from '../../swarm/recovery/backup-keys.ts';
import { readServices } from '../../swarm/tasks/read-workload.ts';
import { hasQuorum, noSwarm, quorumError } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readData, readReportedData } from '../../swarm/volumes/read-data.ts';
import { unpackBackup } from '../../swarm-agent/protocol/backup.ts';
import type { Backup } from '../../schemas/backup-state.ts';
import { encrypt } from '../../swarm-agent/protocol/encrypted-archive.ts';
import { itemsOf } from '../../planning/volumes/at-risk.ts';
import type { IncludedVolumes } from '../../planning/volumes/backups.ts';
import { type Excluded, excludedFrom } from '../../planning/volumes/excluded.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { ClusterView, Workspace } from '../../workspace/workspace.ts';
import { downloadImages } from '../images/image-backup.ts';
import { includeVolumes } from './include-volumes.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readRetired } from '../backup-store/backup-trust.ts';
import { copyDocker, type CopyOptions } from './copy-docker.ts';
import { backupRecipients } from './cluster-key.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';

export interface BackupResult {
  /** The encrypted archive. */
  readonly encrypted: Uint8Array;
  readonly backup: FullBackup;
  /** The managers had a quorum, so no acknowledged change is missing. */
  readonly quorum: boolean;
  /** Why Docker's Swarm state is missing, or null if it is included or does not exist. */
  readonly failure: BeltError | null;
  /** Why some volumes are missing. */
  readonly volumeFailure: BeltError | null;
  readonly warnings: readonly string[];
}

export interface BackupOptions {
  /** Additional age public keys that can decrypt the backup. */
  readonly recipients: readonly string[];
  /** Stop the source engine, after confirmation, instead of freezing it. */
  readonly cold: boolean;
  /** Include the images that the cluster stores. */
  readonly images?: boolean | undefined;
  /** Also back up all volumes, to this location or to the cluster's own `backups` directory. */
  readonly volumes?: { readonly to: string | null } | undefined;
}

/**
 * Throws `failed` without a swarm, `no_quorum` if no manager answers, and `protected` if stopping an engine is
 * declined. A failure to copy Docker's Swarm state is returned.
 */
export function backUpSwarm(
  ws: Workspace,
  { recipients, cold, images: withImages, volumes: withVolumes }: BackupOptions,
): Promise<BackupResult> {
  const cluster = ws.cluster();
  const { files } = cluster;
  if (cluster.exists && !existsSync(files.caKey)) return Promise.reject(missingCaKey(files));
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    await sourceManager(swarm);
    const allRecipients = await backupRecipients(ws, recipients);
    // Volumes take longest, so they come first, and the cluster's state is as recent as possible.
    const { volumes, volumeFailure } = await includeVolumes(ws, withVolumes, allRecipients);
    const {
      backup: core,
      quorum,
      failure,
      warnings,
    } = await ws.during('backup', 'backing up', null, () => captureSwarm(ws, swarm, { cold, action: 'swarm backup' }));
    const { agents, docker } = core;
    const images = withImages ? await downloadImages(ws, swarm) : undefined;
    const excluded = await listExcluded(
      ws,
      swarm,
      agents,
      docker !== null,
      images?.images.map(({ digest }) => digest),
      volumes,
    );
    const backup = {
      ...core,
      excluded,
      images,
      volumes,
    };
    const encrypted = await encrypt(await packArchive(backup, signerIn(files)), allRecipients);
    return {
      encrypted,
      backup,
      quorum,
      failure,
      volumeFailure,
      warnings: allRecipients.length > 1 ? warnings : [...warnings, singleKeyWarning(files)],
    };
  });
}

/** The leader has every acknowledged change. Without a leader, any manager is better than none. */
async function sourceManager(swarm: Swarm): Promise<string> {
  const survey = await swarm.survey();
  if (survey.voters.length === 0) throw noSwarm();
  const from = survey.leader ?? survey.reachable[0];
  if (from === undefined) throw quorumError(survey, swarm);
  return from;
}

/** Reads belt's state, Docker's Swarm state and the cluster's folder. */
export async function captureSwarm(
  ws: Workspace,
  swarm: Swarm,
  options: Pick<CopyOptions, 'cold' | 'action'>,
): Promise<Omit<BackupResult, 'encrypted' | 'volumeFailure'>> {
  void swarm.forgetSurvey();
  const [from, survey] = [await sourceManager(swarm), await swarm.survey()];
  const agents = await unpackBackup((await swarm.node(from, 'node.backup', {}, { timeoutMs: 30_000 })).backup);
  const quorum = hasQuorum(survey) && survey.leader !== null;
  if (!quorum)
    ws.tell(
      'old_backup',
      `The backup may be missing recent changes, because there is no quorum: ${quorumError(survey).message}`,
    );
  const { docker, failure, warnings } = await copyDocker(ws, swarm, agents, {
    ...options,
    leader: survey.leader,
    quorum,
  });
  const records = quorum ? swarm : lastKnownRecords(swarm);
  const data = [...(await readDataRecord(records)).values()];
  const backup = {
    agents,
    docker,
    data,
    machines: Object.values(ws.cluster().state.machines),
    folder: await currentFolder(ws, records),
  };
  return { backup, quorum, failure, warnings };
}

/** {@link folderOf}, with what a restore requires to find and trust the volume backups. */
export async function currentFolder(ws: Workspace, records: RecordClient): Promise<ClusterFolder> {
  const cluster = ws.cluster();
  const { schedule, last } = await readVolumeBackups(records);
  const volumeDestinations = [...new Set([schedule, ...last].flatMap((one) => one?.to ?? []))].sort().slice(-20);
  const isUnattended = schedule !== null || cluster.state.hasController === true;

  await learnFacts(ws, records);
  const folder = folderOf(ws, cluster);
  const config = withSettings(folder.config, (await ws.settings()).facts?.overrides ?? {});
  const { facts } = readFactsCache(ws);
  return { ...folder, config, facts, retired: readRetired(cluster.files), volumeDestinations, isUnattended };
}

/** The error for a backup that was written without Docker's Swarm state. */
export function incompleteBackup(failure: BeltError): BeltError {
  return new BeltError('partly', `The backup does not contain Docker's Swarm state: ${failure.message}`, {
    cause: failure,
    machine: failure.machine,
    hint: failure.hint ?? cmd`belt swarm status`,
  });
}

/** Nodes that are asked directly. In a larger cluster the managers' reports are used, which take one call. */
const LIVE_NODES_MAX = 100;

/** The volumes and local images that the backup leaves out. Undefined if no node has an engine. */
async function listExcluded(
  ws: Workspace,
  swarm: Swarm,
  { nodes }: Backup,
  hasDocker: boolean,
  includedDigests: readonly string[] = [],
  included?: IncludedVolumes,
): Promise<Excluded | undefined> {
  const names = nodes.filter(({ engine }) => engine === 'docker').map(({ name }) => name);
  if (names.length === 0) return undefined;
  const list = hasDocker ? await swarm.engine({ method: 'GET', path: '/services' }).catch(() => null) : null;
  const services = list === null ? [] : await readServices({ engine: () => Promise.resolve(list) }).catch(() => []);
  const workload = { nodes: [], services, tasks: [] };
  const data =
    names.length > LIVE_NODES_MAX
      ? await readReportedData(swarm, names, ws.signal)
      : await readData(
          swarm,
          names.map((name) => ({ name, isNode: true })),
          workload,
          ws.signal,
        );
  const hosts = [...data].map(([name, hostData]) => ({
    name,
    items: itemsOf({ name, dockerId: null, data: hostData }, workload).filter(
      (item) => !included?.volumes.some(({ volume, node }) => node === name && volume === item.name),
    ),
  }));
  return excludedFrom(hosts, list, includedDigests);
}

export const missingCaKey = ({ caKey }: ClusterFiles): BeltError =>
  new BeltError(
    'certificate',
    `A backup requires the CA key, but ${caKey} is missing. Run the backup where the key is, or import an export that was written with --with-keys.`,
    { hint: cmd`belt cluster export --help` },
  );

/** The files that are needed to recreate the cluster folder. */
export function folderOf({ home, ports }: Workspace, { files, state }: ClusterView): ClusterFolder {
  const texts = [home.projectFile, files.config].flatMap((file) =>
    file !== null && existsSync(file) ? [readUserText(file)] : [],
  );
  return {
    caCertificate: readFileSync(files.caCertificate, 'utf8'),
    caKey: readFileSync(files.caKey, 'utf8'),
    config: portableConfig(ports.env['BELT_CONTROLLER'] ? [...texts, ...texts.flatMap(operatorKeysIn)] : texts),
    hostKeys: state.hostKeys,
  };
}

const singleKeyWarning = ({ backupKey }: ClusterFiles): string =>
  `Only ${backupKey} can decrypt this backup. Keep a copy elsewhere, or add a key with --recipient.`;
