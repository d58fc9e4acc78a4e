/**
 * The managers decide what is current: the store's place, its members and the keys. This file compares a store or a
 * folder with their facts.
 *
 * A restore gives the managers the facts of a backup. The facts of the folder and of the store therefore count too, and
 * the newest of each wins, so that restored managers reinstate no withdrawn key and no closed store.
 */
import path from 'node:path';

import { untilAborted, within } from '../../concurrency/clock.ts';
import { gather } from '../../concurrency/fan-out.ts';
import { asBeltError, type BeltError } from '../../errors.ts';
import { type Facts, isSameValue, valueDigest } from '../../planning/facts/fact.ts';
import { inUseIn, retiredIn, unfinishedIn } from '../../planning/facts/withdrawals.ts';
import type { Members } from '../../planning/members/members.ts';
import { keyIdOf, writerKeysOf } from '../../swarm/backups/keys.ts';
import { SSH_KEYS, sshKeyId } from '../../workspace/current-keys.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { keyDigestOf } from '../../workspace/former-managers.ts';
import { SILENT } from '../../workspace/listener.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { STORE_FACT, storeIn } from '../../workspace/write-keys.ts';
import { sharedKey } from '../backup-store/backup-facts.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';
import type { Bundle } from '../keys/bundle.ts';
import { resolveStore } from './declared-store.ts';
import { rootsIn } from './issued.ts';

/** An outage must not delay a command for long, ms. */
const MANAGERS_MS = 3_000;

export type Outdated = 'members' | 'backup-key' | 'ssh-keys' | 'ca';

/** What a store or a folder has. */
export interface Holdings {
  readonly keys: Bundle;
  readonly members: Members;
}

/** Updates the folder's facts from the managers. Returns why that failed, or null. */
export async function askManagers(ws: WorkspaceView): Promise<BeltError | null> {
  const signal = within(MANAGERS_MS, ws.signal);
  const brief = ws.with({ link: undefined, agentCheck: undefined }, { signal, listener: SILENT });
  const failure = await untilAborted(confirmFacts(brief, { readOnly: true }), signal).catch(asBeltError);
  ws.signal.throwIfAborted();
  return failure;
}

const backupKeysIn = (keys: Bundle): string[] => keys.get('backup.key')?.match(/AGE-SECRET-KEY-[\w-]+/g) ?? [];

/** The backup keys of `current`, followed by those that only `earlier` has. They still open the earlier backups. */
export function allBackupKeys(current: Bundle, earlier: Bundle): string | undefined {
  const text = current.get('backup.key');
  if (text === undefined) return earlier.get('backup.key');

  const missing = backupKeysIn(earlier).filter((key) => !text.includes(key));
  return missing.length === 0 ? text : `${[text.trimEnd(), ...missing].join('\n')}\n`;
}

/** Whether the bundle has the backup key that the facts name. True if they name none. */
export async function hasBackupKey(keys: Bundle, facts: Facts): Promise<boolean> {
  const id = sharedKey(facts)?.id;
  if (id === undefined) return true;
  return (await gather(backupKeysIn(keys), 1, async (key) => [keyIdOf(await writerKeysOf(key))])).includes(id);
}

const PRIVATE_KEYS = ['ca.key', 'ca.key.next', 'ssh_key', 'ssh_key.new', 'ssh_key.old'];

/** Whether taking the keys of `other` would lose none of `own`. A rotation moves a key from one file to another. */
export function hasAllKeys(other: Bundle, own: Bundle): boolean {
  const texts = [...other.values()];
  const secrets = [...PRIVATE_KEYS.flatMap((name) => own.get(name) ?? []), ...backupKeysIn(own)];
  return secrets.every((secret) => texts.some((text) => text.includes(secret.trim())));
}

function hasFormerMembers(members: Members, facts: Facts): boolean {
  const shared = storeIn(facts);
  if (shared === null || isSameValue(shared.members, members)) return false;

  // belt 0.9 wrote the store before the fact, so a list that the fact has never had may be the newer one.
  return facts[STORE_FACT]?.former.includes(valueDigest({ ...shared, members })) === true;
}

const isReplaced = (facts: Facts, withdrawal: string, id: string): boolean =>
  retiredIn(facts, withdrawal).includes(id) && inUseIn(facts)[withdrawal]?.includes(id) !== true;

/** What the facts contradict. */
export async function findOutdated({ keys, members }: Holdings, facts: Facts): Promise<Outdated[]> {
  const outdated: Outdated[] = [];
  if (hasFormerMembers(members, facts)) outdated.push('members');
  // A cluster whose first backup key was given with --identity has none in its store.
  if (keys.has('backup.key') && !(await hasBackupKey(keys, facts))) outdated.push('backup-key');

  // A key is retired before its rotation begins, and stays in use until that has finished.
  if (Object.keys(unfinishedIn(facts)).length > 0) return outdated;

  const blob = keys.get('ssh_key.pub')?.trim().split(' ')[1] ?? '';
  if (isReplaced(facts, SSH_KEYS, sshKeyId(blob))) outdated.push('ssh-keys');

  const roots = rootsIn(keys).map(keyDigestOf);
  if (roots.length > 0 && roots.every((root) => isReplaced(facts, 'ca', root))) outdated.push('ca');
  return outdated;
}

/** The store that the facts name, if that is not the one at `to`. `stored` are the facts in that store. */
export function otherStore(ws: WorkspaceView, to: string, facts: Facts, stored: Facts): string | null {
  const named = storeIn(facts)?.to;
  if (named === undefined || resolveStore(named, path.dirname(ws.home.folder)) === to) return null;

  // A relative path starts at the cluster file, which may be in another directory.
  const isRelative = !isStoreUrl(named) && !path.isAbsolute(named);
  return isRelative && storeIn(stored)?.to === named ? null : named;
}
