/** Backs up belt's state and Docker's Swarm state to an encrypted archive. */
import { existsSync, readFileSync } from 'node:fs';

import { asBeltError, BeltError, cmd, isBeltError } from '../../errors.ts';
import { readUserText } from '../../files/user-text.ts';
import { operatorKeysIn, portableConfig } from '../../config/portable-config.ts';
import { packArchive, type ClusterFolder, type FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { signerIn, withOwnRecipient } from '../../swarm/recovery/backup-keys.ts';
import { canSpare, dockerManagers, type DockerManager, rankSources } from '../../swarm/recovery/backup-source.ts';
import { readServices } from '../../swarm/tasks/read-workload.ts';
import { journalOf, withJournalEntry } from '../../swarm/records/journal.ts';
import { hasQuorum, noSwarm, quorumError } from '../../swarm/client/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { copySwarm } from '../../swarm/recovery/swarm-folder.ts';
import { readData, readReportedData } from '../../swarm/volumes/read-data.ts';
import { type Backup, unpackBackup } from '../../swarm-agent/protocol/backup.ts';
import { checkFolder, type FolderCopy, seal } from '../../swarm-agent/protocol/sealed-archive.ts';
import { itemsOf } from '../../planning/volumes/at-risk.ts';
import type { IncludedVolumes } from '../../planning/volumes/backups.ts';
import { type Excluded, excludedFrom } from '../../planning/volumes/excluded.ts';
import { RemoteAccess } from '../../workspace/access/remote-access.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { ClusterView, Workspace } from '../../workspace/workspace.ts';
import { downloadImages } from '../images/image-backup.ts';
import { includeVolumes } from './include-volumes.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readRetired } from './backup-trust.ts';

export interface BackupResult {
  /** The encrypted archive. */
  readonly sealed: Uint8Array;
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
    const all = await withOwnRecipient(files.backupKey, recipients);
    // Volumes take longest, so they come first, and the cluster's state is as recent as possible.
    const { volumes, volumeFailure } = await includeVolumes(ws, withVolumes, all);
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
    const sealed = await seal(await packArchive(backup, signerIn(files)), all);
    return {
      sealed,
      backup,
      quorum,
      failure,
      volumeFailure,
      warnings: all.length > 1 ? warnings : [...warnings, singleKeyWarning(files)],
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
): Promise<Omit<BackupResult, 'sealed' | 'volumeFailure'>> {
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
  return { ...folderOf(ws, cluster), retired: readRetired(cluster.files), volumeDestinations, isUnattended };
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
  const work = { nodes: [], services, tasks: [] };
  const data =
    names.length > LIVE_NODES_MAX
      ? await readReportedData(swarm, names, ws.signal)
      : await readData(
          swarm,
          names.map((name) => ({ name, isNode: true })),
          work,
          ws.signal,
        );
  const hosts = [...data].map(([name, own]) => ({
    name,
    items: itemsOf({ name, dockerId: null, data: own }, work).filter(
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

interface DockerCopy extends Pick<BackupResult, 'failure' | 'warnings'> {
  readonly docker: FullBackup['docker'];
}

interface CopyOptions extends Pick<BackupOptions, 'cold'> {
  /** The name of the journal entry. */
  readonly action: string;
  /** The leader of belt's managers. */
  readonly leader: string | null;
  readonly quorum: boolean;
}

/** Copies Docker's swarm directory from the most dispensable manager, and tries the next if that fails. */
async function copyDocker(
  ws: Workspace,
  swarm: Swarm,
  agents: Backup,
  { leader, quorum, cold, action }: CopyOptions,
): Promise<DockerCopy> {
  const machines = new Map(agents.nodes.flatMap(({ dockerId, name }) => (dockerId === null ? [] : [[dockerId, name]])));
  if (machines.size === 0) return { docker: null, failure: null, warnings: [] };
  let failure: BeltError | null = null;
  try {
    const managers = dockerManagers(await swarm.engine({ method: 'GET', path: '/nodes' }), machines);
    const holds = await countOf(swarm);
    const sources = rankSources({ managers, leader, last: quorum ? await lastSource(swarm) : null });
    if (cold && sources[0] !== undefined) await confirmStop(ws, swarm, sources[0], canSpare(managers));
    // A busy manager can miss the time limit of the freeze, so the only one gets as many attempts as three would.
    const attempts = sources.length === 1 ? [...sources, ...sources, ...sources] : sources;
    for (const source of cold ? sources.slice(0, 1) : attempts) {
      try {
        const { folder, facts } = await copyFrom(ws, swarm, source, { quorum, cold, action });
        const docker = { folder, facts: { ...facts, holds } };
        return { docker, failure: null, warnings: warningsOf(docker, managers) };
      } catch (error) {
        if (isBeltError(error, 'interrupted')) throw error;
        failure = asBeltError(error);
      }
    }
  } catch (error) {
    if (isBeltError(error, 'interrupted') || isBeltError(error, 'protected')) throw error;
    failure = asBeltError(error);
  }
  failure ??= new BeltError('engine', 'no Docker manager is reachable');
  return { docker: null, failure, warnings: [] };
}

/** Asks for confirmation, because stopping an engine stops its tasks. */
async function confirmStop(
  ws: Workspace,
  swarm: Swarm,
  { machine, nodeId }: DockerManager,
  spared: boolean,
): Promise<void> {
  const filters = encodeURIComponent(JSON.stringify({ node: [nodeId], 'desired-state': ['running'] }));
  const tasks = await swarm.engine({ method: 'GET', path: `/tasks?filters=${filters}` });
  const count = Array.isArray(tasks) ? tasks.length : 0;
  const ends = count === 0 ? 'It runs no tasks.' : `Its containers will restart (service tasks: ${count}).`;
  const waits = spared ? '' : ' Docker Swarm will not accept changes until it is back.';
  await ws.ask({ code: 'backup', message: `Stop Docker Engine on ${machine}? ${ends}${waits}`, default: false });
}

type DockerState = NonNullable<FullBackup['docker']>;

/** Journals the copy, which records the source manager and the time of the last backup for all operators. */
async function copyFrom(
  ws: Workspace,
  swarm: Swarm,
  { machine: name, nodeId, address }: DockerManager,
  { quorum, cold, action }: Omit<CopyOptions, 'leader'>,
): Promise<DockerState> {
  const machine = ws.cluster().state.machines[name];
  if (machine === undefined)
    throw new BeltError('unknown_machine', `Machine ${name} not found in the local state`, { machine: name });
  const remote = new RemoteAccess(ws, ws.cluster());
  const act = async (): Promise<FolderCopy> => {
    await using connection = await remote.connect(machine, ws.signal);
    const copied = await copySwarm(connection, machine, { cold, signal: ws.signal });
    await checkFolder(copied.folder, `the copy of ${name}`);
    return copied;
  };
  const operation = { action, subject: [name], keeps: {} };
  const { folder, frozenMs, locked } = quorum ? await withJournalEntry(swarm, operation, act) : await act();
  await remote.pinNewKeys();
  return { folder, facts: { machine: name, nodeId, address, locked, frozenMs, holds: null } };
}

function warningsOf({ facts }: DockerState, managers: readonly DockerManager[]): string[] {
  return [
    ...(facts.locked
      ? ['A locked swarm cannot be restored. Disable autolock with docker swarm update --autolock=false.']
      : []),
    ...(canSpare(managers)
      ? []
      : [
          `Docker Swarm accepted no changes for ${facts.frozenMs} ms, because its quorum depends on the copied manager`,
        ]),
  ];
}

async function lastSource(swarm: Swarm): Promise<string | null> {
  return (
    (await journalOf(swarm)).find(({ action }) => action === 'swarm backup' || action === 'backup')?.subject ?? null
  );
}

async function countOf(swarm: Swarm): Promise<DockerState['facts']['holds']> {
  const count = async (path: string): Promise<number> => {
    const list = await swarm.engine({ method: 'GET', path });
    return Array.isArray(list) ? list.length : 0;
  };
  const scope = encodeURIComponent('{"scope":["swarm"]}');
  return {
    services: await count('/services'),
    networks: await count(`/networks?filters=${scope}`),
    configs: await count('/configs'),
    secrets: await count('/secrets'),
  };
}

const singleKeyWarning = ({ backupKey }: ClusterFiles): string =>
  `Only ${backupKey} can decrypt this backup. Keep a copy elsewhere, or add a key with --recipient.`;
