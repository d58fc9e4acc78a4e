/** The data in a backup, as the source of a restore. */
import { BeltError, isBeltError } from '../../../errors.ts';
import {
  contentFile,
  type DataContent,
  type DataVersion,
  dataVersions,
  type CatalogEntry,
} from '../../../planning/backups/manifest.ts';
import { isBindPath } from '../../../planning/volumes/copies.ts';
import { type Destination, openForRestore } from '../../../swarm/backups/catalog.ts';
import { repositoryPassword } from '../../../swarm/backups/keys.ts';
import { prepareData } from '../../../swarm/backups/node-data.ts';
import { type ResticRun, runRestic, type ScriptRunner } from '../../../swarm/backups/relay.ts';
import { findDamage, repositoryChecks } from '../../../swarm/backups/stored-files.ts';
import { unpackInto } from '../../../swarm/volumes/local-copy.ts';
import type { DataSource } from './restore-copy.ts';
import type { OpenDestination } from '../../backup-store/destination.ts';
import { readDecrypted } from './image-layers.ts';
import type { DataChoice, FoundVersion } from './find-data.ts';
import { RESTIC_SINCE } from '../../../swarm/volumes/restic-release.ts';
import { formatBytes } from '../../../range/bytes.ts';

export function sourceOf(
  destination: OpenDestination,
  version: DataVersion,
  entries: readonly CatalogEntry[] = [],
): DataSource {
  const { store, to } = destination;
  const { id, name, source, isFile, content, kb, holesKb = 0 } = version;
  const stage: DataSource['stage'] = async (node, report, into = source, labels = version.labels) => {
    const problem = content.format === 'restic' ? await node.ensureRestic(report) : null;
    if (problem !== null)
      throw new BeltError('failed', `Backup ${id} of ${name} requires restic. ${problem}`, { machine: node.name });

    const fillsHoles = content.format === 'restic' && !node.hasResticSince(RESTIC_SINCE.sparseFiles);
    await prepareData(node, { ...version, labels, source: into, kb: fillsHoles ? kb + holesKb : kb });
    report(`restoring ${name} on ${node.name} (${formatBytes(kb * 1024)})`);
    if (content.format === 'archive') return unpackInto(node, into, readDecrypted(destination, content));
    try {
      await readSnapshot(node, destination, content, ['restic_restore', into], (note) =>
        report(`${name} on ${node.name}: ${note}`),
      );
    } catch (error) {
      throw await node.discardAfter(error, into);
    }
  };
  const sibling = (other: string): DataSource | undefined => {
    const found = dataVersions(entries).find((one) => one.id === id && one.node === version.node && one.name === other);
    return found && sourceOf(destination, found);
  };
  return {
    file: `${store.location}/${contentFile(content)}`,
    id,
    stamp: version.stamp,
    node: version.node,
    takenAt: version.takenAt,
    savedAt: version.savedAt,
    releases: version.releases,
    sockets: version.sockets,
    flagged: version.flagged,
    labels: version.labels,
    consistency: version.consistency,
    mount: version.mount,
    sibling,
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
  destination: Destination,
  { repository: place, snapshot }: Extract<DataContent, { format: 'restic' }>,
  words: readonly string[],
  report: (note: string) => void,
): Promise<void> {
  const { store, keys } = destination;
  const repository = await openForRestore(destination, place);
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

/** The source for a restore into the running cluster, under the name `as`. */
export function sourceInCluster({ destination, catalog, version }: FoundVersion, choice: DataChoice): DataSource {
  const { volume, as = volume, identity } = choice;
  if (as === volume && !destination.isForeign)
    return {
      ...sourceOf(destination, version, catalog.entries),
      newestAt: dataVersions(catalog.entries).find(({ name }) => name === volume)?.savedAt,
    };

  if (version.isFile && !isBindPath(as))
    throw new BeltError('usage', `${volume} is a single file, so --as must be a path`);

  // The labels would assign the copy to the original's stack.
  const copy = as === volume ? version : { ...version, source: as, labels: {}, mount: null };
  const from = ['--from', destination.store.location, ...(identity === undefined ? [] : ['--identity', identity])];
  const command = ['backup', 'restore', version.id, ...from, '--volume', volume, '--as', as];
  return { ...sourceOf(destination, copy, as === volume ? catalog.entries : []), isForeign: true, command };
}
