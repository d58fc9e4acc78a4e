/** The backup key, and the recipients who have a copy of it in a destination. */
import { existsSync } from 'node:fs';

import { cmd, failureIn, isBeltError } from '../../../errors.ts';
import { readBackupState } from '../../../swarm/backups/record.ts';
import { readFactsCache } from '../../../workspace/facts/cache.ts';
import { retiredIds } from '../../../workspace/withdrawals.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { sharedStore } from '../../../workspace/write-keys.ts';
import { ownCertificate } from '../../../workspace/cluster-credentials.ts';
import { currentKeyId, replaceBackupKey } from '../../backup-schedules/replace-key.ts';
import { allDestinations } from '../../backup-store/all-destinations.ts';
import { BACKUP_KEY, REPLACE_BACKUP_KEY, sharedKey } from '../../backup-store/backup-facts.ts';
import { cachedDestination, type DestinationChoice, recipientId } from '../../backup-store/destination.ts';
import { type KeyFolder, listKeyFolders } from '../../backup-store/key-folders.ts';
import { hasBackups } from '../../backup-store/save-access.ts';
import { isStoreUrl } from '../../backup-store/store-access.ts';
import type { Holder, Listing, Look, Unread, WayIn } from '../../declaration/way-in.ts';
import { readKeyHolders } from './key-holders.ts';

const LOCK_OUT = 'Run belt backup create --new-key, or rerun belt backup schedule with --new-key.';

/** The recipients that the schedule or the store names, by the name of their copy of the key. */
async function knownRecipients({ ws, swarm }: Look): Promise<Map<string, Pick<Holder, 'who' | 'end'>>> {
  const { schedule } = (await swarm.formed()) ? await readBackupState(swarm) : { schedule: null };
  const end = schedule?.declared
    ? 'Delete it from backup.recipients in the cluster file, and run belt apply.'
    : 'Rerun belt backup schedule without that --recipient.';
  const known = new Map<string, Pick<Holder, 'who' | 'end'>>();
  for (const key of schedule?.entry.recipients ?? []) known.set(recipientId(key), { who: key, end });

  const members = sharedStore(ws)?.members ?? {};
  for (const [name, { key }] of Object.entries(members))
    known.set(recipientId(key), { who: name, end: cmd`belt access lock-out ${name}` });
  return known;
}

interface Folders {
  readonly folders: KeyFolder[];
  readonly unread: Unread[];
}

/** An earlier destination may be gone for good, and a reader may lack the bucket's credentials. */
async function readFolders(ws: Workspace): Promise<Folders> {
  const current = cachedDestination(ws);
  const earlier = allDestinations(ws).filter(({ location }) => isStoreUrl(location) || existsSync(location));
  const choices: DestinationChoice[] = [current, ...earlier];
  const isReader = ownCertificate(ws.cluster().files).role === 'reader';

  const found: Folders = { folders: [], unread: [] };
  for (const choice of choices) {
    if (found.folders.some(({ to }) => to === choice.location)) continue;
    const listed = await listKeyFolders(ws, choice).catch(failureIn);
    if (!isBeltError(listed)) found.folders.push(...listed);
    else if (choice === current || choice.location !== current.location)
      found.unread.push({
        what: `the recipients in ${choice.location}`,
        why: listed.message,
        isDenied: isReader || choice !== current,
      });
  }
  return found;
}

function holderOfEarlier({ to, keyId }: KeyFolder): Holder {
  return {
    who: 'anyone who had it',
    by: `former backup key ${keyId}`,
    rights: `read the earlier backups in ${to}`,
    since: null,
    until: null,
    status: 'active',
    end: 'Remove those backups with belt backup rm, and change the secrets in them.',
  };
}

async function list(look: Look): Promise<Listing> {
  const { ws } = look;
  if (!hasBackups(ws)) return { holders: [] };

  const [{ folders, unread }, known] = await Promise.all([readFolders(ws), knownRecipients(look)]);
  const id = sharedKey(readFactsCache(ws).facts)?.id ?? folders[0]?.keyId;
  if (id === undefined) return { holders: [], unread };

  const isRetired = retiredIds(ws, BACKUP_KEY).includes(id);
  const common = { by: `backup key ${id}`, rights: 'read every backup, with all keys and secrets', until: null };
  const copies = folders.filter(({ keyId }) => keyId === id).flatMap(({ recipients }) => recipients);
  const listedBelow = ['controller', ...copies.map((copy) => known.get(copy.id)?.who)];
  const operators = (await look.read(readKeyHolders)).filter((name) => !listedBelow.includes(name)).join(', ');
  const holders: Holder[] =
    operators === '' && copies.length > 0
      ? []
      : [{ ...common, who: operators, since: null, status: 'active', end: LOCK_OUT }];

  for (const [name, [copy]] of Map.groupBy(copies, (one) => one.id)) {
    const { who = `recipient ${name}`, end = LOCK_OUT } = known.get(name) ?? {};
    holders.push({
      ...common,
      who,
      since: copy?.storedAt ?? null,
      status: 'active',
      end,
    });
  }

  const withdrawn = (one: Holder): Holder => ({ ...one, status: 'withdrawn', end: cmd`belt access finish` });
  const earlier = folders.filter(({ keyId, hasBackups: isUsed }) => keyId !== id && isUsed).map(holderOfEarlier);
  return { holders: [...(isRetired ? holders.map(withdrawn) : holders), ...earlier], unread };
}

export const backupKey: WayIn = {
  id: 'backup-key',
  list,
  withdraw: {
    id: BACKUP_KEY,
    summary: REPLACE_BACKUP_KEY,
    sharedKeys: async (ws) => [(await currentKeyId(ws)) ?? []].flat(),
    finish: replaceBackupKey,
  },
  restore: 'paused',
};
