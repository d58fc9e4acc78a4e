/** Checks that only this user and root can write to a directory or replace any part of its path. */
import { lstatSync, readFileSync, readlinkSync, type Stats } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../errors.ts';
import type { Command } from '../hint.ts';

/** The maximum number of symlinks to follow in a path, matching the kernel's limit. */
const LINKS_MAX = 40;

/** The user that belt runs as. */
export interface User {
  readonly uid: number;
  /** The user who ran `sudo`, whose files are also trusted. */
  readonly sudoUid: number | null;
  /** Whether a group has no members other than this user and root. */
  readonly isOwnGroup: (gid: number) => boolean;
}

/** The file attributes that these checks use. */
export type FolderFacts = Pick<Stats, 'uid' | 'gid' | 'mode'>;

/** Returns the user of this process, or null on a system without file ownership. */
export function currentUser(env: Readonly<Record<string, string | undefined>> = process.env): User | null {
  const uid = process.geteuid?.();
  if (uid === undefined) return null;
  const sudo = Number(env['SUDO_UID'] ?? 'none');
  return {
    uid,
    sudoUid: uid === 0 && Number.isSafeInteger(sudo) ? sudo : null,
    isOwnGroup: (gid) => ownGroup(gid, uid, readLines('/etc/passwd'), readLines('/etc/group')),
  };
}

function readLines(file: string): string[] {
  try {
    return readFileSync(file, 'utf8').split('\n');
  } catch {
    return [];
  }
}

/** Whether the group has only `uid` and root, according to passwd(5) and group(5). False for an unlisted group. */
export function ownGroup(gid: number, uid: number, passwd: readonly string[], groups: readonly string[]): boolean {
  const users = passwd.map((line) => line.split(':'));
  const ours = new Set(users.filter(([, , id]) => Number(id) === uid || id === '0').map(([name]) => name));
  const listed = groups.map((line) => line.split(':')).filter(([, , id]) => id !== undefined && Number(id) === gid);
  const members = listed.flatMap(([, , , names = '']) => names.split(',').filter((name) => name !== ''));
  const primary = users.filter(([, , , group]) => group !== undefined && Number(group) === gid).map(([name]) => name);
  return listed.length > 0 && [...members, ...primary].every((name) => ours.has(name));
}

/** Whether the file belongs to this user or to root. */
export function isOwn({ uid }: FolderFacts, user: User): boolean {
  return uid === user.uid || uid === 0 || uid === user.sudoUid;
}

/** Returns why other users can write here, or null. `isLast` is true for the target and false for its ancestors. */
export function writableByOthers(folder: string, facts: FolderFacts, user: User, isLast: boolean): string | null {
  if (!isOwn(facts, user)) return `${folder} is owned by another user (${facts.uid})`;
  const group = (facts.mode & 0o020) !== 0 && !user.isOwnGroup(facts.gid);
  const isWorldWritable = (facts.mode & 0o002) !== 0;
  // In a sticky directory, other users can add entries but cannot replace ours.
  if ((!group && !isWorldWritable) || (!isLast && (facts.mode & 0o1000) !== 0)) return null;
  return isWorldWritable ? `${folder} is world-writable` : `${folder} is writable by a group with other users`;
}

/**
 * Throws `refused` if others can write to or replace an existing path, a parent or a link. `risk` is the consequence.
 */
export function requireOwnFolder(folder: string, risk = "other users could read or replace belt's files"): void {
  const user = currentUser();
  const unsafe = user === null ? null : findUnsafeComponent(folder, user);
  if (unsafe !== null)
    throw new BeltError('refused', `${unsafe.reason}: ${risk}`, { hint: { commands: [unsafe.fix], verbatim: true } });
}

/** Like {@link requireOwnFolder}, but returns the reason, or null if the directory is safe. */
export function ownershipProblem(folder: string, user: User): string | null {
  return findUnsafeComponent(folder, user)?.reason ?? null;
}

/** The fix for a directory that another user owns is to work elsewhere. */
const CHANGE_DIRECTORY = cmd`mkdir -p ~/belt && cd ~/belt`;

/** Finds the first path component of `folder` that other users can write to, and a command that fixes or avoids it. */
function findUnsafeComponent(folder: string, user: User): { readonly reason: string; readonly fix: Command } | null {
  let rest = path.resolve(folder).split(path.sep).filter(Boolean);
  let at: string = path.sep;
  for (let links = 0; ;) {
    const facts = lstatSync(at);
    if (facts.isSymbolicLink()) {
      if (!isOwn(facts, user))
        return { reason: `Symlink ${at} is owned by another user (${facts.uid})`, fix: CHANGE_DIRECTORY };
      links += 1;
      if (links > LINKS_MAX) return { reason: `${folder} has too many levels of symlinks`, fix: CHANGE_DIRECTORY };
      rest = [...path.resolve(path.dirname(at), readlinkSync(at)).split(path.sep).filter(Boolean), ...rest];
      at = path.sep;
      continue;
    }
    const reason = at === path.sep ? null : writableByOthers(at, facts, user, rest.length === 0);
    if (reason !== null) return { reason, fix: facts.uid === user.uid ? cmd`chmod go-w ${at}` : CHANGE_DIRECTORY };
    const next = rest.shift();
    if (next === undefined) return null;
    at = path.join(at, next);
  }
}
