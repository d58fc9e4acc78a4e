/** Plans and applies the keys `store` and `members` of a cluster file. */
import { existsSync } from 'node:fs';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import {
  leavingOperators,
  type Members,
  memberChanges,
  memberConflicts,
  membersOf,
  ROTATION,
} from '../../planning/members/members.ts';
import { clusterExists, clusterFiles, noSshKey } from '../../state/cluster.ts';
import { readStoreFile, type StoreFile } from '../../state/store-file.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { hasStore, STORE_FACT, sharedStore } from '../../workspace/write-keys.ts';
import { otherKeyError } from '../backup-schedules/cluster-key.ts';
import { backupKeyIds } from '../backup-schedules/new-key.ts';
import { sharedKey } from '../backup-store/backup-facts.ts';
import type { Conflict, Declared } from '../declaration/declared.ts';
import type { ApplyInput, KindInput, KindPlan, ResourceChange } from '../declaration/resource-kind.ts';
import { resolveStore } from '../store/declared-store.ts';
import { ensureMemberCertificate } from '../store/member-certificate.ts';
import { leaveStore } from '../store/open-store.ts';
import { changeStore, fillStore, isBehind, markMoved } from '../store/save-store.ts';
import { ownMember, STORE_WAIT_MS, withStore } from '../store/store-client.ts';
import { finishRemoval, removalFor } from './remove-members.ts';
import { ownRecipient } from '../keys/own-identity.ts';
import { isNotFound } from '../../files/file-store.ts';
import { cachedDestination, openDestination, shareKey } from '../backup-store/destination.ts';
import { foldersOfKeys } from '../backup-store/key-folders.ts';

export { revokeLeavers } from './remove-members.ts';

const cacheOf = (ws: Workspace): StoreFile | null => readStoreFile(clusterFiles(ws.home, ws.clusterName));

interface WantedStore {
  /** As the file has it. */
  readonly entry: string;
  readonly to: string;
  readonly members: Members;
}

/** Null unless the file names a store. */
function wantedStore({ sections: { store = 'off', members = {} }, folder }: KindInput): WantedStore | null {
  return store === 'off' ? null : { entry: store, to: resolveStore(store, folder), members: membersOf(members) };
}

export function storeConflicts({ ws, sections }: Declared): Conflict[] {
  const { store = 'off', members, backup } = sections;
  if (store === 'off') return members === undefined ? [] : [['members', 'requires store']];
  if (members === undefined) return [['store', 'requires members. Run belt cluster import to print your public key']];

  const wanted = membersOf(members);
  const before = cacheOf(ws)?.members ?? {};
  const recipients = typeof backup === 'object' ? (backup.recipients ?? []) : [];
  const stillReading = leavingOperators(before, wanted).filter((name) => recipients.includes(before[name]?.key ?? ''));
  return [
    ...memberConflicts(wanted),
    ...stillReading.map((name): Conflict => ['backup.recipients', `still has the key of ${name}, who leaves`]),
  ];
}

/** Whether `apply` must write the store from this folder. An unreachable store is assumed to be intact. */
async function requiresFilling(ws: Workspace, to: string): Promise<boolean> {
  const cached = cacheOf(ws);
  if (cached?.to !== to) return true;

  const head = await withStore(ws, to, STORE_WAIT_MS.optional, (store) => store.newest()).catch(failureIn);
  return !isBeltError(head) && isBehind(head, cached);
}

const changeOf = (name: string, summary: string): ResourceChange => ({
  kind: 'store',
  name,
  // A protected cluster refuses `remove`, but a member must always be able to leave.
  change: 'update',
  summary,
});

export async function planStore(input: KindInput): Promise<KindPlan> {
  const { ws, sections } = input;
  const cached = cacheOf(ws);
  const wanted = wantedStore(input);
  const changes: ResourceChange[] = [];

  const current = cached?.to ?? sharedStore(ws)?.to;
  if (sections.store === 'off' && current !== undefined)
    return { changes: [changeOf(current, `stop using the store ${current}, and keep the keys only in this folder`)] };

  if (wanted !== null) {
    if (await requiresFilling(ws, wanted.to))
      changes.push({ ...changeOf(wanted.entry, `store the cluster's keys in ${wanted.entry}`), change: 'create' });
    for (const { name, summary } of memberChanges(cached?.members ?? {}, wanted.members))
      changes.push(changeOf(name, summary));
  }

  const onlyResumes = changes.length === 0;
  const { names = [], certificates = [] } = cached?.removal ?? {};
  if (names.length + certificates.length > 0) {
    const who = (names.length > 0 ? names : certificates).join(', ');
    changes.push(changeOf(who, `finish the removal of ${who}${names.length > 0 ? `: ${ROTATION}` : ''}`));
  }
  return { changes, onlyResumes };
}

/** A store that lacks a key, or has a retired one, would mislead every member. */
async function requireAllKeys(ws: Workspace): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName)) return;

  const { files } = ws.cluster();
  if (![files.sshKey, files.caKey].every(existsSync)) throw noSshKey(files.sshKey);
  requireCurrentSshKey(ws);

  const id = sharedKey(readFactsCache(ws).facts)?.id;
  if (id !== undefined && !(await backupKeyIds(files)).includes(id)) throw otherKeyError(ws, files.backupKey);
}

/** Whoever applies the change learns the new keys, so that must be an operator both before and after it. */
async function requireOperator(ws: Workspace, lists: readonly Members[]): Promise<void> {
  for (const members of lists) {
    const own = await ownMember(ws, members).catch(failureIn);
    if (!isBeltError(own) && own.role === 'operator') continue;

    const reason = isBeltError(own) ? `members lacks your key ${await ownRecipient(ws)}` : `${own.name} is a reader`;
    throw new BeltError('refused', `Only an operator who stays in members can change the store, but ${reason}`, {
      hint: { commands: [cmd`belt plan`], text: 'Add yourself as an operator, or let another one apply the file.' },
    });
  }
}

export async function checkStore(input: ApplyInput): Promise<void> {
  const { ws, changes } = input;
  const wanted = wantedStore(input);
  if (!changes.own || wanted === null) return;

  const before = cacheOf(ws)?.members;
  await requireOperator(ws, before === undefined ? [wanted.members] : [before, wanted.members]);
  await withStore(ws, wanted.to, STORE_WAIT_MS.required, (store) => store.newest());
  if (await requiresFilling(ws, wanted.to)) await requireAllKeys(ws);
}

/** Runs before the first machine is ordered, so that no key is used before the store has it. */
export async function applyStore(input: ApplyInput): Promise<void> {
  const { ws, sections, changes } = input;
  const wanted = wantedStore(input);
  const former = cacheOf(ws);
  if (changes.own && sections.store === 'off') {
    if (former !== null) await markMoved(ws, former, 'off');
    leaveStore(ws);
    noteFacts(ws, { [STORE_FACT]: null });
  }
  if (!changes.own || wanted === null) return;

  const { to, entry, members } = wanted;
  const { members: before = {}, removal: pending = null } = former ?? {};
  const removal = await removalFor(ws, { before, after: members, pending });

  if (await requiresFilling(ws, to)) await fillStore(ws, to, { members, removal });
  else if (memberChanges(before, members).length > 0) {
    const resigns = leavingOperators(before, members).length > 0;
    await changeStore(ws, { members, removal, resigns }, STORE_WAIT_MS.required);
  }

  if (former !== null && former.to !== to) await markMoved(ws, former, entry);
  noteFacts(ws, { [STORE_FACT]: { to: entry, members } });
  await ensureMemberCertificate(ws, (await ownMember(ws, members)).name);
}

/** Lets each operator's own key open the backups, for a recovery without the store. The next backup repeats this. */
async function shareBackupKeys(ws: Workspace): Promise<void> {
  const destination = await openDestination(ws, cachedDestination(ws));
  for (const folder of await foldersOfKeys(ws, destination, {})) await shareKey(ws, folder, []);
}

export async function finishStore({ ws, changes }: ApplyInput): Promise<void> {
  await finishRemoval(ws);
  if (!changes.own || !hasStore(ws) || !existsSync(ws.cluster().files.backupKey)) return;

  const failure = await shareBackupKeys(ws).catch(failureIn);
  if (failure !== undefined && !isNotFound(failure))
    ws.tell('store_problem', `Without the store, a new member's key does not open the backups yet: ${failure.message}`);
}
