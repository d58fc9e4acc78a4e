/** Plans and applies the keys `store` and `members` of a cluster file. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import {
  changesFromAll,
  leavingOperators,
  type Members,
  memberConflicts,
  membersOf,
  ROTATION,
} from '../../planning/members/members.ts';
import { type Removal, unlistedAmong } from '../../schemas/key-store.ts';
import { clusterExists, clusterFiles, noSshKey } from '../../state/cluster.ts';
import { readStoreFile, type StoreFile } from '../../state/store-file.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { hasStore, STORE_FACT, sharedStore } from '../../workspace/write-keys.ts';
import { otherKeyError } from '../backup-schedules/cluster-key.ts';
import { backupKeyIds } from '../backup-schedules/new-key.ts';
import { sharedKey } from '../backup-store/backup-facts.ts';
import type { Conflict, Declared } from '../declaration/declared.ts';
import type { ApplyInput, KindInput, KindPlan, ResourceChange } from '../declaration/resource-kind.ts';
import { resolveStore } from '../store/declared-store.ts';
import { certificateToStore, ensureMemberCertificate } from '../store/member-certificate.ts';
import { closeFormerStores, giveUpStore } from '../store/close-store.ts';
import { fillStore, readTarget, type Target, type Team } from '../store/fill-store.ts';
import { askManagers } from '../store/outdated.ts';
import { rolledBack, writeHint } from '../store/store-errors.ts';
import { isUsableKey, type Revision } from '../store/revision.ts';
import { changeStore, type StoreChange } from '../store/save-store.ts';
import { ownMember, refuseFile, STORE_WAIT_MS, withStore } from '../store/store-client.ts';
import { finishRemoval, removalFor, revokeLeavers as revokeListed } from './remove-members.ts';
import { ownRecipient } from '../keys/own-identity.ts';
import { isNotFound } from '../../files/file-store.ts';
import { cachedDestination, openDestination, shareKey } from '../backup-store/destination.ts';
import { foldersOfKeys } from '../backup-store/key-folders.ts';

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

/** The members as this folder's store and the managers name them. Anyone on either list may have the keys. */
function knownMembers(ws: Workspace): Members[] {
  return [cacheOf(ws), sharedStore(ws)].flatMap((known) => (known === null ? [] : [known.members]));
}

/** Who stays when the store is given up: the operator who applies the file. */
async function onlyOwn(ws: Workspace): Promise<Members> {
  const own = await ownMember(ws, knownMembers(ws)[0] ?? {}).catch(failureIn);
  return isBeltError(own) || own.role !== 'operator' ? {} : { [own.name]: { key: own.recipient, role: own.role } };
}

export async function storeConflicts({ ws, sections }: Declared): Promise<Conflict[]> {
  const { store, members, backup } = sections;
  const isOff = store === undefined || store === 'off';
  if (isOff && members !== undefined) return [['members', 'requires store']];
  if (!isOff && members === undefined)
    return [['store', 'requires members. Run belt cluster import to print your public key']];
  if (store === undefined) return [];

  const wanted = members === undefined ? await onlyOwn(ws) : membersOf(members);
  const unusable = Object.entries(wanted).filter(([, { key }]) => !isUsableKey(key));
  const before = knownMembers(ws)[0] ?? {};
  const recipients = typeof backup === 'object' ? (backup.recipients ?? []) : [];
  const stillReading = leavingOperators(before, wanted).filter((name) => recipients.includes(before[name]?.key ?? ''));
  return [
    ...(isOff ? [] : memberConflicts(wanted)),
    ...unusable.map(([name]): Conflict => [`members.${name}`, 'is not a usable age public key']),
    ...stillReading.map((name): Conflict => ['backup.recipients', `still has the key of ${name}, who leaves`]),
  ];
}

/** Every list whose members may have the keys. The folder of a restored cluster may only know those of its backup. */
function membersBefore(ws: Workspace, replaced: Revision | null): Members[] {
  return [...knownMembers(ws), ...(replaced?.isRemoved ? [replaced.members] : [])];
}

const changeOf = (name: string, summary: string): ResourceChange => ({
  kind: 'store',
  name,
  // A protected cluster refuses `remove`, but a member must always be able to leave.
  change: 'update',
  summary,
});

function memberLines(before: readonly Members[], after: Members): ResourceChange[] {
  return changesFromAll(before, after).map(({ name, summary }) => changeOf(name, summary));
}

function fillingLines(entry: string, { state, from }: Target): ResourceChange[] {
  if (state === 'current') return [];
  if (state === 'new') return [{ ...changeOf(entry, `store the cluster's keys in ${entry}`), change: 'create' }];
  if (state === 'rolled back') return [changeOf(entry, `repair the rolled-back store ${entry} from this folder`)];
  return [
    changeOf(entry, `move the store from ${from} to ${entry}, so that checkouts with the former one stop working`),
  ];
}

async function planChanges(input: KindInput): Promise<ResourceChange[]> {
  const { ws, sections } = input;
  const current = cacheOf(ws)?.to ?? sharedStore(ws)?.to;
  if (sections.store === 'off' && current !== undefined)
    return [
      changeOf(
        current,
        `close the store ${current} and keep the keys only in this folder, so that other checkouts stop working`,
      ),
      ...memberLines(knownMembers(ws), await onlyOwn(ws)),
    ];

  const wanted = wantedStore(input);
  if (wanted === null) return [];

  refuseFile(wanted.to);
  const target = await readTarget(ws, wanted.to);
  return [...fillingLines(wanted.entry, target), ...memberLines(membersBefore(ws, target.replaced), wanted.members)];
}

/** The former readers whose certificates belt cannot revoke. */
const unrevocable = (ws: Workspace): string[] =>
  (cacheOf(ws)?.unlisted ?? []).flatMap(({ name, hasLeft }) => (hasLeft ? name : []));

export async function planStore(input: KindInput): Promise<KindPlan> {
  const { ws } = input;
  const changes = await planChanges(input);
  const onlyResumes = changes.length === 0;

  const { names = [], certificates = [] } = cacheOf(ws)?.removal ?? {};
  const who = (names.length > 0 ? names : [...new Set([...certificates, ...unrevocable(ws)])]).join(', ');
  if (who !== '') changes.push(changeOf(who, `finish the removal of ${who}${names.length > 0 ? `: ${ROTATION}` : ''}`));

  for (const former of cacheOf(ws)?.unclosed ?? []) changes.push(changeOf(former, `close the former store ${former}`));
  return { changes, onlyResumes };
}

/** A store that lacks a key, or has a retired one, would mislead every member. */
async function requireAllKeys(ws: Workspace): Promise<void> {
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

/** The other members are removed through the store, so that a rerun in any folder can finish their removal. */
async function checkGivingUp(ws: Workspace): Promise<void> {
  const cached = cacheOf(ws);
  if (cached !== null) return requireOperator(ws, [cached.members]);

  const shared = sharedStore(ws);
  if (shared === null || changesFromAll([shared.members], await onlyOwn(ws)).length === 0) return;
  throw new BeltError('refused', `This folder has not opened the store ${shared.to}, so it cannot remove its members`, {
    hint: 'As an operator, run belt ls here with the previous cluster file. Then apply this one.',
  });
}

export async function checkStore(input: ApplyInput): Promise<void> {
  const { ws, sections, changes } = input;
  const wanted = wantedStore(input);
  if (changes.own && sections.store === 'off') return checkGivingUp(ws);
  if (!changes.own || wanted === null) return;

  const before = cacheOf(ws)?.members;
  await requireOperator(ws, before === undefined ? [wanted.members] : [before, wanted.members]);
  await withStore(ws, wanted.to, STORE_WAIT_MS.required, (store) => store.newest());
  if (!clusterExists(ws.home, ws.clusterName)) return;

  await askManagers(ws);
  const { state, outdated } = await readTarget(ws, wanted.to);
  if (outdated.length > 0) throw rolledBack(cacheOf(ws)?.to ?? wanted.to, outdated);
  if (state !== 'current') await requireAllKeys(ws);
}

/** What the store must say once it has these members. */
async function teamOf(ws: Workspace, { to, members }: WantedStore, { from, replaced }: Target): Promise<Team> {
  const cached = cacheOf(ws);
  const stores = [cached, replaced].filter((one) => one !== null);

  let removal: Removal | null = cached?.removal ?? null;
  for (const before of membersBefore(ws, replaced))
    removal = await removalFor(ws, { before, after: members, pending: removal });

  const withoutList = stores.length === 0 ? unlistedAmong(sharedStore(ws)?.members ?? {}) : [];
  const left = from === null ? [] : [resolveStore(from, path.dirname(ws.home.folder))];
  const formers = [...(cached === null ? [] : [...cached.unclosed, cached.to]), ...left];
  return {
    members,
    removal,
    issued: stores.flatMap(({ issued }) => issued),
    unlisted: [...stores.flatMap(({ unlisted }) => unlisted), ...withoutList],
    unclosed: [...new Set(formers)].filter((former) => former !== to),
  };
}

async function saveMembers(ws: Workspace, change: StoreChange): Promise<void> {
  const failure = await changeStore(ws, change, STORE_WAIT_MS.required).catch(failureIn);
  ws.signal.throwIfAborted();
  if (failure === undefined) return;

  const message = `Failed to change the members, so all of them keep their access: ${failure.message}`;
  throw new BeltError(failure.code, message, { cause: failure, hint: writeHint(failure) });
}

async function storeMembers(ws: Workspace, wanted: WantedStore): Promise<void> {
  const { to, entry, members } = wanted;
  const target = await readTarget(ws, to);
  const team = await teamOf(ws, wanted, target);

  if (target.state !== 'current') await fillStore(ws, { to, entry, team, replaced: target.replaced });
  else if (changesFromAll(knownMembers(ws), members).length > 0) {
    const resigns = knownMembers(ws).some((before) => leavingOperators(before, members).length > 0);
    await saveMembers(ws, { members, removal: team.removal, resigns });
  }

  noteFacts(ws, { [STORE_FACT]: { to: entry, members } });
  const { name } = await ownMember(ws, members);
  await ensureMemberCertificate(ws, name);

  // The next command repeats a failed write.
  const certificate = target.state === 'current' ? undefined : certificateToStore(ws, name, null);
  if (certificate !== undefined) await changeStore(ws, { certificate }, STORE_WAIT_MS.optional).catch(failureIn);
}

/** Runs before the first machine is ordered, so that no key is used before the store has it. */
export async function applyStore(input: ApplyInput): Promise<void> {
  const { ws, sections, changes } = input;
  if (!changes.own) return;

  const wanted = wantedStore(input);
  if (wanted !== null) return storeMembers(ws, wanted);

  const cached = cacheOf(ws);
  if (sections.store === 'off' && cached !== null)
    await storeMembers(ws, { to: cached.to, entry: sharedStore(ws)?.to ?? cached.to, members: await onlyOwn(ws) });
}

/** Revokes the former members' certificates. One that the store does not list must be known to the managers. */
export async function revokeLeavers(ws: Workspace, swarm: Swarm): Promise<void> {
  const { issued = [], removal = null } = cacheOf(ws) ?? {};
  const unlisted = unrevocable(ws).filter((name) => removal?.certificates.includes(name));

  if (unlisted.length > 0) {
    const { certificates } = await swarm.cluster('certs.list', {});
    const others = certificates.filter(
      ({ serial, caDropped }) => !caDropped && !issued.some((one) => one.serial === serial),
    );
    const recorded = unlisted.filter((name) => others.some((one) => one.name === name));
    if (recorded.length > 0) await changeStore(ws, { recorded }, STORE_WAIT_MS.required);
  }
  await revokeListed(ws);
}

function requireRevoked(ws: Workspace): void {
  const names = unrevocable(ws).join(', ');
  if (names === '') return;

  throw new BeltError('partly', `The certificate of ${names} still works, because its serial was never recorded`, {
    hint: { commands: [cmd`belt certs rotate`], text: 'A new CA ends that access. Then rerun the command.' },
  });
}

/** Closes the store, once no other member's key opens the cluster. */
async function endStore(ws: Workspace): Promise<void> {
  await giveUpStore(ws);

  noteFacts(ws, { [STORE_FACT]: null });
  const failure = await confirmFacts(ws);
  if (failure !== null) throw failure;
}

/** Lets each operator's own key open the backups, for a recovery without the store. The next backup repeats this. */
async function shareBackupKeys(ws: Workspace): Promise<void> {
  const destination = await openDestination(ws, cachedDestination(ws));
  for (const folder of await foldersOfKeys(ws, destination, {})) await shareKey(ws, folder, []);
}

export async function finishStore({ ws, sections, changes }: ApplyInput): Promise<void> {
  await finishRemoval(ws);
  if (hasStore(ws)) await closeFormerStores(ws, sharedStore(ws)?.to ?? 'off');
  requireRevoked(ws);
  if (changes.own && sections.store === 'off') return endStore(ws);
  if (!changes.own || !hasStore(ws) || !existsSync(ws.cluster().files.backupKey)) return;

  const failure = await shareBackupKeys(ws).catch(failureIn);
  if (failure !== undefined && !isNotFound(failure))
    ws.tell('store_problem', `Without the store, a new member's key does not open the backups yet: ${failure.message}`);
}

/** Changes the members without a cluster file. The caller finishes the removal. */
export async function changeMembers(ws: Workspace, members: Members): Promise<void> {
  const to = cacheOf(ws)?.to ?? '';
  await storeMembers(ws, { to, entry: sharedStore(ws)?.to ?? to, members });

  const failure = await confirmFacts(ws);
  if (failure !== null) throw failure;
  await withSwarm(ws, ws.cluster(), (swarm) => revokeLeavers(ws, swarm));
}
