/** The host paths that the services of this node write. */
import { readlinkSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';

import type { Mount } from '../../planning/volumes/mount-info.ts';
import { fileSystemKind, isSystemPath } from '../../planning/volumes/storage-kinds.ts';
import { holds } from '../engine/host-mounts.ts';

/** Includes ended tasks, because a service that cannot write its data usually keeps failing. */
export const ALL_TASKS = `/containers/json?all=1&filters=${encodeURIComponent('{"label":["com.docker.swarm.task.id"]}')}`;

/** The kernel's limit for one path. */
const LINKS_MAX = 40;

const text = v.optional(v.string(), '');
const Containers = v.array(
  v.object({
    Created: v.optional(v.number(), 0),
    State: text,
    Labels: v.record(v.string(), v.string()),
    Mounts: v.nullish(v.array(v.object({ Type: text, Source: text, RW: v.optional(v.boolean(), true) })), []),
  }),
);

/** The sources of the writable mounts in the reply to `ALL_TASKS`. Throws if the reply is malformed. Pure. */
export function writtenFolders(reply: unknown): string[] {
  const containers = v.parse(Containers, reply).toSorted((a, b) => a.Created - b.Created);
  // A task is named SERVICE.SLOT.ID. The earlier tasks of a slot may have the mounts of an earlier version.
  const newest = new Map(
    containers.map((one) => [one.Labels['com.docker.swarm.task.name']?.replace(/[^.]*$/, ''), one]),
  );
  const current = [...newest.values(), ...containers.filter(({ State }) => State === 'running')];

  const written = current
    .flatMap(({ Mounts }) => Mounts)
    .filter(({ Type, Source, RW }) => RW && (Type === 'volume' || (Type === 'bind' && !isSystemPath(Source))));
  return [...new Set(written.map(({ Source }) => Source).filter((source) => source.startsWith('/')))];
}

/** Any access to such a mount, or to a path below it, can block for minutes. */
export const mayBlock = ({ fstype, mountpoint }: Mount): boolean =>
  mountpoint !== '/' && (fileSystemKind(fstype) === 'network' || /^(fuse|autofs|9p|virtiofs)/.test(fstype));

function linkTarget(path: string): string | null {
  try {
    return readlinkSync(path);
  } catch {
    return null;
  }
}

/** Resolves the links in `path`. Unlike `realpath`, it returns null instead of entering one of the `blocking` mounts. */
export function localPath(path: string, blocking: readonly Mount[]): string | null {
  const names = path.split('/');
  let directory = '/';

  for (let links = 0; names.length > 0;) {
    const next = join(directory, names.shift() ?? '');
    if (links > LINKS_MAX || blocking.some((mount) => holds(mount, next))) return null;

    const target = linkTarget(next);
    if (target === null) {
      directory = next;
      continue;
    }
    links += 1;
    names.unshift(...target.split('/'));
    if (target.startsWith('/')) directory = '/';
  }
  return directory;
}
