/**
 * Ends the access of members who have left. The store lists the keys that they know until each is replaced, so any
 * operator can finish the removal from any folder.
 */
import { existsSync, readFileSync } from 'node:fs';

import { splitPem } from '../../certs/identity.ts';
import { endedCertificates, leavingOperators, type Members } from '../../planning/members/members.ts';
import type { Removal } from '../../schemas/key-store.ts';
import { readStoreFile } from '../../state/store-file.ts';
import { readBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { keyDigestOf, keyIdsOf } from '../../workspace/former-managers.ts';
import { nextFiles } from '../../workspace/next-authority.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { backupKeyIds } from '../backup-schedules/new-key.ts';
import { replaceBackupKey } from '../backup-schedules/replace-key.ts';
import { revokeByName } from '../certs/operators.ts';
import { rotateSshKey } from '../certs/rotate-ssh-key.ts';
import { readBundle } from '../keys/bundle.ts';
import { changeStore } from '../store/save-store.ts';
import { STORE_WAIT_MS } from '../store/store-client.ts';
import { replaceAuthority } from './replace-authority.ts';
import { rotateDockerAuthority } from './rotate-docker-ca.ts';

const ROTATION_MS = 300_000;
const NO_REMOVAL: Removal = { names: [], keys: [], certificates: [], backup: [], ssh: [], ca: [] };

/** The IDs of the keys in use, and of those that an unfinished rotation would put into use. */
async function knownKeys(ws: Workspace): Promise<Pick<Removal, 'backup' | 'ssh' | 'ca'>> {
  const { files } = ws.cluster();
  const texts = (...names: string[]): string[] => [...readBundle(files.folder, names).values()];
  return {
    backup: await backupKeyIds(files),
    ssh: texts('ssh_key.pub', 'ssh_key.new.pub').map(keyDigestOf),
    ca: texts('ca.crt', 'ca.crt.next').flatMap(splitPem).map(keyDigestOf),
  };
}

/** The removal that a change of the members starts, with the one that is still `pending`. Null if nobody leaves. */
export async function removalFor(
  ws: Workspace,
  { before, after, pending }: { readonly before: Members; readonly after: Members; readonly pending: Removal | null },
): Promise<Removal | null> {
  const certificates = endedCertificates(before, after);
  if (certificates.length === 0) return pending;

  const names = leavingOperators(before, after);
  const keys = names.flatMap((name) => before[name]?.key ?? []);
  const added = { ...NO_REMOVAL, names, keys, certificates, ...(names.length > 0 && (await knownKeys(ws))) };

  const all = { ...NO_REMOVAL };
  for (const list of Object.keys(all) as (keyof Removal)[])
    all[list] = [...new Set([...(pending?.[list] ?? []), ...added[list]])];
  return all;
}

/** Revokes the former members' certificates. That comes first, because it works while a node is down. */
export async function revokeLeavers(ws: Workspace, swarm: Swarm): Promise<void> {
  const { files } = ws.cluster();
  const { removal = null } = readStoreFile(files) ?? {};
  if (removal === null || removal.certificates.length === 0) return;

  await revokeByName(ws, swarm, removal.certificates);
  const rest = removal.names.length === 0 ? null : { ...removal, certificates: [] };
  await changeStore(ws, { removal: rest, revoked: removal.certificates }, STORE_WAIT_MS.required);
}

async function replaceKnownKeys(ws: Workspace, removal: Removal): Promise<void> {
  const { files } = ws.cluster();

  // The schedule takes a backup after each rotation, and that backup has the new keys.
  await replaceBackupKey(ws, { retired: removal.backup, leaving: removal.keys });

  // An unfinished rotation changes to a key that the former member knows, so it takes two.
  while (existsSync(`${files.sshKey}.old`) || removal.ssh.includes(keyIdsOf(files).ssh ?? '')) await rotateSshKey(ws);

  const hasKnownAuthority = (): boolean =>
    nextFiles(files).every(existsSync) ||
    splitPem(readFileSync(files.caCertificate, 'utf8')).some((root) => removal.ca.includes(keyDigestOf(root)));
  while (hasKnownAuthority()) {
    const { left } = await replaceAuthority(ws, ROTATION_MS);
    if (left !== null) throw left;
  }
}

interface Leftovers {
  readonly names: readonly string[];
  readonly hasBackups: boolean;
  readonly hasSchedule: boolean;
  readonly hasAutolock: boolean;
}

function describeLeftovers({ names, hasBackups, hasSchedule, hasAutolock }: Leftovers): string {
  const lines = [`Replaced the keys that ${names.join(', ')} had. belt cannot take back:`];
  if (hasBackups) lines.push('  The backups from before now, with the data and secrets in them');
  lines.push("  The credentials of the cloud, the store's and the backups' buckets, DNS, registries and webhooks");
  lines.push("  Your applications' secrets, the key of the stored logs, and personal SSH keys on the machines");
  if (hasAutolock) lines.push("  Docker's unlock key. Replace it with: belt docker swarm unlock-key --rotate");
  if (hasBackups && !hasSchedule) lines.push('Take a backup with the new keys now: belt backup create');
  return lines.join('\n');
}

/** Replaces every key that the former members know. Safe to rerun. */
export async function finishRemoval(ws: Workspace): Promise<void> {
  const { removal = null } = readStoreFile(ws.cluster().files) ?? {};
  if (removal === null || !(await hasSwarm(ws))) return;

  await replaceKnownKeys(ws, removal);
  const leftovers = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const { hasAutolock } = nodes.some(({ engine }) => engine === 'docker')
      ? await ws.during('renew', "rotating Docker's CA", null, () => rotateDockerAuthority(ws, swarm, ROTATION_MS))
      : { hasAutolock: false };
    const hasSchedule = (await readBackupState(swarm)).schedule !== null;
    return { names: removal.names, hasBackups: removal.backup.length > 0, hasSchedule, hasAutolock };
  });

  await changeStore(ws, { removal: null }, STORE_WAIT_MS.required);
  ws.tell('member_left', describeLeftovers(leftovers));
}
