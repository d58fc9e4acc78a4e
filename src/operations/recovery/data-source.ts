/** The data in a backup, as the source of a restore. */
import { BeltError, isBeltError } from '../../errors.ts';
import { versionOfCopy } from '../../planning/backups/coverage.ts';
import { contentFile, type DataContent, type DataVersion, dataVersions } from '../../planning/backups/manifest.ts';
import { describeData, homeOf } from '../../planning/volumes/copies.ts';
import { hasOneHome, type VolumeView } from '../../planning/volumes/locate.ts';
import { formatBytes } from '../../planning/volumes/messages.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { repositoryPassword } from '../../swarm/backups/keys.ts';
import { prepareData } from '../../swarm/backups/node-data.ts';
import { type ResticRun, runRestic, type ScriptRunner } from '../../swarm/backups/relay.ts';
import { Repository } from '../../swarm/backups/repository.ts';
import { findDamage, repositoryChecks } from '../../swarm/backups/stored-files.ts';
import { unpackInto } from '../../swarm/volumes/local-copy.ts';
import type { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { DataSource } from './restore-copy.ts';
import type { OpenDestination } from '../backup-store/destination.ts';
import { readDecrypted } from '../backups/image-layers.ts';
import { type BackupChoice, chooseEntry } from '../backups/inspect-backups.ts';
import type { DataHistory } from '../../planning/backups/history.ts';
import { mergeHistories, currentLine } from '../../planning/backups/history.ts';

export function sourceOf(destination: OpenDestination, version: DataVersion): DataSource {
  const { store, to } = destination;
  const { id, name, source, isFile, content, kb } = version;
  const stage = async (node: NodeVolumes, report: (note: string) => void): Promise<void> => {
    const problem = content.format === 'restic' ? await node.ensureRestic(report) : null;
    if (problem !== null)
      throw new BeltError('failed', `Backup ${id} of ${name} requires restic. ${problem}`, { machine: node.name });
    await prepareData(node, version);
    report(`restoring ${name} on ${node.name} (${formatBytes(kb * 1024)})`);
    if (content.format === 'archive') return unpackInto(node, source, readDecrypted(destination, content));
    try {
      await readSnapshot(node, destination, content, ['restic_restore', source], (note) =>
        report(`${name} on ${node.name}: ${note}`),
      );
    } catch (error) {
      await node.discard(source).catch(() => undefined);
      throw error;
    }
  };
  return {
    file: `${store.location}/${contentFile(content)}`,
    node: version.node,
    takenAt: version.takenAt,
    savedAt: version.savedAt,
    releases: version.releases,
    command: ['backup', 'restore', id, '--from', to, '--volume', name],
    destination,
    to,
    source,
    isFile,
    stage,
  };
}

/** Runs a function that restores a snapshot. If restic fails, the files that it has read are checked for damage. */
export async function readSnapshot(
  runner: ScriptRunner,
  { store, keys }: Destination,
  { repository: place, snapshot }: Extract<DataContent, { format: 'restic' }>,
  words: readonly string[],
  report: (note: string) => void,
): Promise<void> {
  const repository = await Repository.open(store.within(place));
  const read = new Set<string>();
  let bytes = 0;
  const around: ResticRun['around'] = async ({ path }, answer) => {
    read.add(path.slice(-64));
    const reply = await answer();
    bytes += reply.body === undefined ? 0 : Number(reply.headers?.['content-length'] ?? 0);
    report(`${formatBytes(bytes)} read`);
    return reply;
  };
  try {
    await runRestic(runner, {
      action: 'run restic restore',
      words: [...words, snapshot],
      repository,
      password: repositoryPassword(keys, place),
      access: 'read',
      around,
    });
  } catch (cause) {
    if (!isBeltError(cause, 'remote_command')) throw cause;
    const [damage] = await findDamage(
      store,
      repositoryChecks(place, snapshot, repository.files).filter(({ sha256 }) => read.has(sha256)),
    );
    if (damage === undefined) throw cause;
    throw new BeltError('state_damaged', damage.why, {
      cause,
      hint: 'Specify another backup. Run belt backup verify --read-data on this one, so that later backups do not build on it.',
    });
  }
}

/** The cluster's data, and the restores that the cluster knows. */
export type HistoryView = VolumeView & { readonly history: DataHistory };

/** The backup of one volume or bind mount. `latest` follows the current copy and its history. Undefined if there is none. */
export async function findDataSource(
  ws: WorkspaceView,
  choice: BackupChoice,
  name: string,
  node: string | undefined,
  view: HistoryView,
): Promise<DataSource | undefined> {
  const { destination, catalog, entry } = await chooseEntry(ws, choice);
  const all = dataVersions(catalog.entries).filter((one) => one.name === name);
  const versions =
    choice.id === 'latest'
      ? currentLine(all, mergeHistories(catalog.history, view.history))
      : all.filter(({ id }) => id === entry.manifest.id);

  const recorded = view.record.get(name);
  const isPerNode = recorded?.perNode === true || !hasOneHome(name, view.workload);
  if (isPerNode && node === undefined)
    throw new BeltError('usage', `Each node has its own copy of ${describeData(name)}. Specify one with --node.`);
  const home = homeOf(recorded);
  const newest = versions.filter(({ id }) => id === versions[0]?.id);
  const version = isPerNode
    ? versions.find((one) => one.node === node)
    : ((home && versionOfCopy(name, home, versions)) ??
      newest.find((one) => one.node === (home?.node ?? node)) ??
      newest[0]);
  if (version?.isIntact === false && choice.force !== true) {
    const intact = currentLine(all, catalog.history).find((one) => one.lineage === version.lineage && one.isIntact);
    throw new BeltError('state_damaged', `Backup ${version.id} of ${describeData(name)} is damaged`, {
      hint: `${intact === undefined ? '' : `Backup ${intact.id} is intact. `}Pass --force to try the damaged one. Only verified data is restored.`,
    });
  }
  return version && { ...sourceOf(destination, version), newestAt: all[0]?.savedAt };
}
