/** `belt swarm backup`: writes belt's state and Docker's Swarm state to one encrypted file. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../../../errors.ts';
import { packArchive } from '../../../swarm/recovery/backup-archive.ts';
import { signerIn } from '../../../swarm/recovery/backup-keys.ts';
import { readServices } from '../../../swarm/tasks/read-workload.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readData, readReportedData } from '../../../swarm/volumes/read-data.ts';
import type { Backup } from '../../../schemas/backup-state.ts';
import { encrypt } from '../../../swarm-agent/protocol/encrypted-archive.ts';
import { itemsOf } from '../../../planning/volumes/at-risk.ts';
import type { IncludedVolumes } from '../../../planning/volumes/backups.ts';
import { type Excluded, excludedFrom } from '../../../planning/volumes/excluded.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { ClusterFiles } from '../../../state/cluster.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { downloadImages } from '../../images/image-backup.ts';
import { includeVolumes } from './include-volumes.ts';
import { type CapturedSwarm, captureSwarm, missingCaKey, sourceManager } from '../capture-swarm.ts';
import { backupRecipients } from '../cluster-key.ts';

export interface BackupResult extends CapturedSwarm {
  /** The encrypted archive. */
  readonly encrypted: Uint8Array;
  /** Why some volumes are missing. */
  readonly volumeFailure: BeltError | null;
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

const singleKeyWarning = ({ backupKey }: ClusterFiles): string =>
  `Only ${backupKey} can decrypt this backup. Keep a copy elsewhere, or add a key with --recipient.`;
