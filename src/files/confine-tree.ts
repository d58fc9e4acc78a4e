/** Makes an unpacked tree safe to use on this computer. A machine wrote it, so it may point anywhere. */
import { chmodSync, lstatSync, readdirSync, readlinkSync, unlinkSync } from 'node:fs';

/**
 * Whether a link, `depth` directories below the root, stays inside it. A `..` after a name does not count as safe,
 * because that name may be a link itself.
 */
function staysInside(target: string, depth: number): boolean {
  const parts = target.split('/').filter((part) => part !== '' && part !== '.');
  const ups = parts.lastIndexOf('..') + 1;
  return !target.startsWith('/') && ups <= depth && parts.slice(0, ups).every((part) => part === '..');
}

/** Removes links that leave `root`, devices, and set-user-ID bits. Returns what it removed. Names need not be UTF-8. */
export function confineTree(root: string): string[] {
  const removed: string[] = [];
  const pending = [{ file: Buffer.from(root), depth: -1 }];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { file, depth } = next;
    const stats = lstatSync(file);
    if (stats.isDirectory()) {
      chmodSync(file, (stats.mode & 0o777) | 0o700);
      for (const name of readdirSync(file, 'buffer'))
        pending.push({ file: Buffer.concat([file, Buffer.from('/'), name]), depth: depth + 1 });
    } else if (stats.isFile()) {
      if ((stats.mode & 0o6000) !== 0) chmodSync(file, stats.mode & 0o777);
    } else {
      const target = stats.isSymbolicLink() ? readlinkSync(file) : null;
      if (target !== null && staysInside(target, depth)) continue;
      unlinkSync(file);
      removed.push(`${String(file).slice(root.length + 1)}${target === null ? '' : ` -> ${target}`}`);
    }
  }
  return removed.sort();
}
