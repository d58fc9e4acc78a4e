/** Checks that only this user and root can write to a directory or replace any part of its path. */
import { lstatSync, readFileSync, readlinkSync, type Stats } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../errors.ts';
import type { Command } from '../hint.ts';

/** Links that are followed on the way to a folder, as the kernel's own limit. */
const LINKS_MAX = 40;

/** Who belt runs as. */
export interface User {
  readonly uid: number;
  /** Who typed `sudo`: with root's rights his own files are no stranger's. */
  readonly sudoUid: number | null;
  /** Groups without a member besides this user and root. */
  readonly isOwnGroup: (gid: number) => boolean;
}

/** What of a file's or folder's facts counts here. */
export type FolderFacts = Pick<Stats, 'uid' | 'gid' | 'mode'>;

/** The user of this process; null where the system has no owners of files. */
export function thisUser(env: Readonly<Record<string, string | undefined>> = process.env): User | null {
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

/** Whether what lies there belongs to this user or to root. */
export function isOwn({ uid }: FolderFacts, user: User): boolean {
  return uid === user.uid || uid === 0 || uid === user.sudoUid;
}

/** Why others may put files here, null where they may not. `isLast`: the folder itself, else one on the way to it. */
export function openToOthers(folder: string, facts: FolderFacts, user: User, isLast: boolean): string | null {
  if (!isOwn(facts, user)) return `${folder} is owned by another user (${facts.uid})`;
  const group = (facts.mode & 0o020) !== 0 && !user.isOwnGroup(facts.gid);
  const world = (facts.mode & 0o002) !== 0;
  // In a sticky folder others add names, and cannot take ours.
  if ((!group && !world) || (!isLast && (facts.mode & 0o1000) !== 0)) return null;
  return world ? `${folder} is world-writable` : `${folder} is writable by a group with other users`;
}

/** Throws `refused` if others can write to or replace an existing path, a parent or a link. `so` is the consequence. */
export function needOwnFolder(folder: string, so = "other users could read or replace belt's files"): void {
  const user = thisUser();
  const open = user === null ? null : findOpening(folder, user);
  if (open !== null)
    throw new BeltError('refused', `${open.why}: ${so}`, { hint: { commands: [open.fix], verbatim: true } });
}

/** As {@link needOwnFolder}: the reason, null where the folder is ours alone. */
export function whyNotOwn(folder: string, user: User): string | null {
  return findOpening(folder, user)?.why ?? null;
}

/** What is not ours can only be left. */
const LEAVE = cmd`mkdir -p ~/belt && cd ~/belt`;

/** The first place on the way to `folder` where others may write, and the line that closes or leaves it. */
function findOpening(folder: string, user: User): { readonly why: string; readonly fix: Command } | null {
  let rest = path.resolve(folder).split(path.sep).filter(Boolean);
  let at: string = path.sep;
  for (let links = 0; ; ) {
    const facts = lstatSync(at);
    if (facts.isSymbolicLink()) {
      if (!isOwn(facts, user)) return { why: `Symlink ${at} is owned by another user (${facts.uid})`, fix: LEAVE };
      links += 1;
      if (links > LINKS_MAX) return { why: `${folder} has too many levels of symlinks`, fix: LEAVE };
      rest = [...path.resolve(path.dirname(at), readlinkSync(at)).split(path.sep).filter(Boolean), ...rest];
      at = path.sep;
      continue;
    }
    const why = at === path.sep ? null : openToOthers(at, facts, user, rest.length === 0);
    if (why !== null) return { why, fix: facts.uid === user.uid ? cmd`chmod go-w ${at}` : LEAVE };
    const next = rest.shift();
    if (next === undefined) return null;
    at = path.join(at, next);
  }
}
