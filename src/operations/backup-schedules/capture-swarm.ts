/** Reads belt's state, Docker's Swarm state and the cluster's folder for a backup. */
import { existsSync, readFileSync } from 'node:fs';

import { together } from '../../concurrency/together.ts';
import { BeltError, cmd } from '../../errors.ts';
import { readUserText } from '../../files/user-text.ts';
import { operatorKeysIn, portableConfig, withSettings } from '../../config/portable-config.ts';
import type { ClusterFolder, FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { hasQuorum, noSwarm, quorumError } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { unpackBackup } from '../../swarm-agent/protocol/backup.ts';
import { type ClusterFiles, LOST_FOLDER } from '../../state/cluster.ts';
import type { ClusterView, Workspace } from '../../workspace/workspace.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { destinationsIn, readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readRetired } from '../backup-store/backup-trust.ts';
import { copyDocker, type CopyOptions } from './copy-docker.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';

export interface CapturedSwarm {
  readonly backup: FullBackup;
  /** The managers had a quorum, so no acknowledged change is missing. */
  readonly quorum: boolean;
  /** Why Docker's Swarm state is missing, or null if it is included or does not exist. */
  readonly failure: BeltError | null;
  readonly warnings: readonly string[];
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
  options: Pick<CopyOptions, 'cold' | 'action' | 'confirmed'>,
): Promise<CapturedSwarm> {
  swarm.renewSurvey();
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
  const [data, folder] = await together(readDataRecord(records), currentFolder(ws, records));
  const backup = {
    agents,
    docker,
    data: [...data.values()],
    machines: Object.values(ws.cluster().state.machines),
    folder,
  };
  return { backup, quorum, failure, warnings };
}

/** {@link folderOf}, with what a restore requires to find and trust volume archives. */
export async function currentFolder(ws: Workspace, records: RecordClient): Promise<ClusterFolder> {
  const cluster = ws.cluster();
  const [backups] = await together(readVolumeBackups(records), learnFacts(ws, records));
  const volumeDestinations = destinationsIn(backups).sort().slice(-20);
  const isUnattended = cluster.state.hasController === true;

  const folder = folderOf(ws, cluster);
  const config = withSettings(folder.config, (await ws.settings()).facts?.overrides ?? {});
  const { facts } = readFactsCache(ws);
  return { ...folder, config, facts, retired: readRetired(cluster.files), volumeDestinations, isUnattended };
}

export const missingCaKey = ({ caKey }: ClusterFiles): BeltError =>
  new BeltError(
    'certificate',
    `A backup requires the CA key, but ${caKey} is missing. Run the backup where the key is, or import an export that was written with --with-keys. ${LOST_FOLDER}`,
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
