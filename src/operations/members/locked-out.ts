/** What a lock-out records, so that an old cluster file cannot admit the stolen key again. */
import { membersOf } from '../../planning/members/members.ts';
import { clusterExists } from '../../state/cluster.ts';
import { retiredIds } from '../../workspace/withdrawals.ts';
import type { Conflict, Declared } from '../declaration/declared.ts';

/** Each entry is a member's name and public key. */
export const LOCKED_OUT = 'member-keys';
/** The time of each lock-out, ms since 1970. */
export const LOCK_OUTS = 'lock-outs';

export function lockedOutConflicts({ ws, sections: { members = {}, backup } }: Declared): Conflict[] {
  const entries = clusterExists(ws.home, ws.clusterName) ? retiredIds(ws, LOCKED_OUT) : [];
  const isLockedOut = (key: string): boolean => entries.some((entry) => entry.endsWith(` ${key}`));
  const why = 'has a key that was locked out. Delete it, or use a new key';

  const stolen = Object.entries(membersOf(members)).filter(([, { key }]) => isLockedOut(key));
  const conflicts = stolen.map(([name]): Conflict => [`members.${name}`, why]);
  if (typeof backup === 'object' && backup.recipients?.some(isLockedOut)) conflicts.push(['backup.recipients', why]);
  return conflicts;
}
