/** Writes what belt 0.8 wrote and belt still reads: state files, volume archives and the two older schedules. */
import { createPrivateKey, sign } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import path from 'node:path';

import { replaceFileSync } from '../../src/files/atomic-file.ts';
import { on } from '../../src/library/call.ts';
import { captureSwarm } from '../../src/operations/backup-schedules/capture-swarm.ts';
import { claimKey } from '../../src/operations/backup-schedules/cluster-key.ts';
import { backupsFolder } from '../../src/operations/backup-store/backup-files.ts';
import { filesAt } from '../../src/operations/backup-store/store-access.ts';
import { folderOf, knownDestinations, manifestOf } from '../../src/operations/backup-store/volume-storage.ts';
import { withVolumeAccess } from '../../src/operations/volumes/volume-access.ts';
import { ARCHIVE_SUFFIX, baseName, snapshotRules, stampOf } from '../../src/planning/volumes/backups.ts';
import { consistencyOf } from '../../src/planning/volumes/consistency.ts';
import { isBindPath } from '../../src/planning/volumes/copies.ts';
import { hasData, servicesUsing } from '../../src/planning/volumes/locate.ts';
import { readDataHistory } from '../../src/swarm/records/restores.ts';
import { packArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { encrypt, ownIdentities, recipientsOf, signerIn } from '../../src/swarm/recovery/backup-keys.ts';
import * as archives from '../../src/swarm/volumes/backup-archive.ts';
import { recordBackups, updateVolumeBackups } from '../../src/swarm/volumes/backup-record.ts';
import { editDataRecord, saveDataRecord } from '../../src/swarm/volumes/data-record.ts';
import { packedCopy, withLocalCopy } from '../../src/swarm/volumes/local-copy.ts';
import { readVolumeView } from '../../src/swarm/volumes/read-view.ts';
import { MEMBER, packMembers } from '../../src/swarm/recovery/encrypted-archive.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';

export function signManifest(manifest, { key, cert }) {
  const signature = sign('sha256', archives.digestOf(manifest), createPrivateKey(key)).toString('base64');
  const version = manifest.consistency === undefined ? 1 : 2;
  return `${JSON.stringify({ version, manifest, certificate: cert, signature }, null, 1)}\n`;
}

/** Like `packArchive()`, with the members that only state files have. */
export async function packStateFile({ excluded, volumes, images, ...backup }, signer) {
  const { unpackTar } = await import('modern-tar');
  const entries = await unpackTar(await packArchive(backup, signer));
  const members = new Map(entries.map(({ header, data }) => [header.name, data]));
  members.delete(MEMBER.signature);

  const catalog = images && { version: 1, images: images.images };
  for (const [name, value] of Object.entries({ excluded, volumes, images: catalog }))
    if (value !== undefined) members.set(MEMBER[name], Buffer.from(JSON.stringify(value)));
  for (const [digest, blob] of images?.blobs ?? []) members.set(`images/${digest}`, blob);
  return packMembers(members, signer, new Date(backup.agents.takenAt));
}

/** Creates the cluster's backup key if it has none, and returns its public keys. */
export async function ownRecipients(ws) {
  const own = await ownIdentities(ws.cluster().files.backupKey);
  await claimKey(ws, own.keys[0], own.file);
  return recipientsOf(own);
}

async function writeArchive(ws, node, volume, { at, to, workload, recipients }) {
  const rules = snapshotRules(servicesUsing(volume, workload).map((service) => ({ service, volume })));
  const { labels } = await node.describe(volume);
  const store = await filesAt(ws, folderOf(ws, to, volume));
  const name = baseName({ stamp: stampOf(at), node: node.name }) + ARCHIVE_SUFFIX;

  const upload = async ({ hasDump }) => {
    const kb = await node.size(volume, 'belt-snapshot');
    const sent = new archives.Checksum();
    await store.write(name, sent.of(archives.encrypt(packedCopy(node, volume), recipients)), kb * 1024);

    const { tag, files } = ws.cluster();
    const origin = { clusterId: tag.clusterId, volume, node: node.name, takenAt: new Date(at).toISOString() };
    const consistency = rules.pauses ? undefined : consistencyOf({ pauses: false, hasDump });
    const manifest = { ...origin, labels, kb, bytes: sent.bytes, sha256: sent.sha256, consistency };
    await store.put(manifestOf(name), Buffer.from(signManifest(manifest, signerIn(files))));
    return { volume, node: node.name, at, bytes: sent.bytes, to, file: `${store.location}/${name}` };
  };
  return withLocalCopy(node, { node: node.name, volumes: [volume], ...rules }, () => {}, upload);
}

function currentCopies({ record, hosts }, volumes) {
  const isLive = (name, copy) =>
    hosts.some((host) => host.nodeId === copy.nodeId && host.data.source === 'live' && hasData(host, name));
  return [...record.values()]
    .filter(({ name }) => !isBindPath(name) && (volumes.length === 0 || volumes.includes(name)))
    .flatMap(({ name, copies }) =>
      copies.filter((copy) => copy.state === 'current' && isLive(name, copy)).map(({ node }) => [name, node]),
    );
}

async function recordArchives(ws, swarm, written, to) {
  if (to !== null) {
    const destinations = [...new Set([to, ...knownDestinations(ws)])];
    const file = path.join(ws.cluster().files.folder, 'volume-backups.json');
    replaceFileSync(file, JSON.stringify({ version: 1, destinations }));
  }

  await recordBackups(
    swarm,
    written.map(({ file: _file, ...entry }) => entry),
  );
  await editDataRecord(swarm, (record) => {
    for (const { volume, node, at } of written) {
      const copy = record.get(volume)?.copies.find((one) => one.node === node && one.state === 'current');
      if (copy !== undefined) copy.backup = { at, node, to };
    }
  });
}

/** Archives the current copies of `volumes`, or of all named volumes. `to` is null for the cluster's folder. */
export async function writeArchives(ws, { volumes = [], to = null } = {}) {
  const recipients = await ownRecipients(ws);
  return withVolumeAccess(ws, async (access) => {
    const { swarm } = access;
    const at = Math.max(ws.ports.now(), ((await readDataHistory(swarm))[0]?.at ?? 0) + 1);
    const view = await readVolumeView(access, { names: volumes, now: at });
    await saveDataRecord(swarm, view);

    const written = [];
    for (const [volume, name] of currentCopies(view, volumes)) {
      await using node = await access.open(name);
      written.push(await writeArchive(ws, node, volume, { at, to, workload: view.workload, recipients }));
    }
    if (written.length > 0) await recordArchives(ws, swarm, written, to);
    return written;
  });
}

/** Returns the path of the file. Without `file`, it is named after its time, in `folder` or the cluster's own. */
export async function writeStateFile(ws, { file, folder, withVolumes = false } = {}) {
  const name = file ?? `${folder ?? backupsFolder(ws)}/${stampOf(ws.ports.now())}.age`;
  const target = path.resolve(ws.ports.cwd, name);
  const recipients = await ownRecipients(ws);
  const to = file === undefined ? null : path.dirname(target);
  const written = withVolumes ? await writeArchives(ws, { to }) : [];
  const copies = written.map(({ volume, node }) => ({ volume, node }));
  const volumes = withVolumes ? { version: 1, to, stamp: stampOf(written[0].at), volumes: copies } : undefined;

  const options = { cold: false, action: 'swarm backup' };
  const { backup } = await withSwarm(ws, ws.cluster(), (swarm) => captureSwarm(ws, swarm, options));
  const isLeftOut = ({ name }) => !copies.some(({ volume }) => volume === name);
  const left = backup.data.filter(isLeftOut).flatMap(({ name, copies }) => copies.map(({ node }) => ({ node, name })));
  const excluded = backup.docker ? { version: 1, volumes: left, images: [], omitted: 0 } : undefined;

  const packed = await packStateFile({ ...backup, volumes, excluded }, signerIn(ws.cluster().files));
  mkdirSync(path.dirname(target), { recursive: true });
  replaceFileSync(target, await encrypt(packed, recipients));
  return target;
}

/** {@link writeStateFile} in the project of a test's site. */
export const stateFileIn = ({ folder, env }, options) =>
  on({ folder, env }, 'old state', (ws) => writeStateFile(ws, options));

/** {@link writeArchives} in the project of a test's site. */
export const archivesIn = ({ folder, env }, options) =>
  on({ folder, env }, 'old archives', (ws) => writeArchives(ws, options));

/** Stores a schedule of volume archives. */
export async function writeVolumeSchedule(ws, { everyMs, keep, to }) {
  const schedule = { everyMs, keep, to, volumes: [], recipients: await ownRecipients(ws), dueAt: 0, problem: null };
  await withSwarm(ws, ws.cluster(), (swarm) => updateVolumeBackups(swarm, (record) => ({ ...record, schedule })));
}
