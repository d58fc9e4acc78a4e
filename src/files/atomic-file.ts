/** Crash-safe file replacement. The temporary file has a random name and must be new, so no planted file is written. */
import {
  closeSync,
  fchmodSync,
  fsyncSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import path from 'node:path';

/** The mode of belt's private files. */
const PRIVATE = 0o600;
/** Exclusive create. Fails if the path exists, even as a dangling symlink. */
const CREATE_EXCLUSIVE = 'wx';
const TEMPORARY = /\.[0-9a-f]{24}\.tmp$/;
/** The age in ms at which a temporary file counts as a leftover of a killed process. No write takes this long. */
const STALE_TEMPORARY_MS = 3_600_000;

/** Replaces `file` (temporary file, fsync, rename, directory fsync). Throws file system errors such as `ENOSPC`. */
export async function replaceFile(file: string, content: string | Uint8Array): Promise<void> {
  const temporary = temporaryName(file);
  const handle = await open(temporary, CREATE_EXCLUSIVE, PRIVATE);
  try {
    try {
      await handle.chmod(PRIVATE);
      await handle.writeFile(content);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await rename(temporary, file);
  } catch (error) {
    await rm(temporary, { force: true });
    throw withErrorPath(file, error);
  }
  const folder = await open(path.dirname(file), 'r');
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}

/** Synchronous {@link replaceFile}, for small files whose update must not interleave with other work. */
export function replaceFileSync(file: string, content: string | Uint8Array): void {
  const temporary = writeTemporary(file, content);
  try {
    renameSync(temporary, file);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
  const folder = openSync(path.dirname(file), 'r');
  fsyncSync(folder);
  closeSync(folder);
}

/** Writes and syncs a temporary file (mode 0600) next to `file`. Returns its path for the caller to link or rename. */
export function writeTemporary(file: string, content: string | Uint8Array): string {
  const temporary = temporaryName(file);
  const handle = openSync(temporary, CREATE_EXCLUSIVE, PRIVATE);
  try {
    try {
      fchmodSync(handle, PRIVATE);
      // Unlike writeSync, writeFileSync handles partial writes.
      writeFileSync(handle, content);
      fsyncSync(handle);
    } finally {
      closeSync(handle);
    }
  } catch (error) {
    rmSync(temporary, { force: true });
    throw withErrorPath(file, error);
  }
  return temporary;
}

/** Whether a write failed for lack of space, quota or write access. Read-only commands tolerate these errors. */
export function isUnwritable(error: unknown): boolean {
  return /^(ENOSPC|EDQUOT|EROFS|EACCES)$/.test(String((error as NodeJS.ErrnoException).code));
}

/** Adds `file` to a write error that has no path, so that the user can see which disk is full. */
export function withErrorPath(file: string, error: unknown): unknown {
  return error instanceof Error && 'syscall' in error && !('path' in error)
    ? Object.assign(error, { path: file })
    : error;
}

/** Returns a unique, unpredictable path next to `file`. Open it with `wx`, or create it as a directory. */
export function temporaryName(file: string): string {
  return `${file}.${process.getBuiltinModule('node:crypto').randomBytes(12).toString('hex')}.tmp`;
}

/** Removes the temporary files and directories that killed processes left in one of belt's directories. */
export function clearTemporaries(folder: string, nowMs: number): void {
  for (const name of readdirSync(folder)) {
    if (!TEMPORARY.test(name)) continue;
    const file = path.join(folder, name);
    const modified = statSync(file, { throwIfNoEntry: false })?.mtimeMs;
    if (modified !== undefined && nowMs - modified > STALE_TEMPORARY_MS) rmSync(file, { recursive: true, force: true });
  }
}
