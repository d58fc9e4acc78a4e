/** Finds this computer's env files in an image. Any process on a node can read a stored image. */
import { hash } from 'node:crypto';
import { type Dirent, readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { readHead } from '../../files/user-text.ts';
import { allowsEnvFile, isIgnored } from '../../planning/images/dockerignore.ts';
import { type FileFacts, isEnvFile } from '../../planning/images/key-files.ts';

const LIMITS = { folders: 20_000, fileBytes: 1 << 20 } as const;
const SKIPPED = new Set(['.git', '.belt', 'node_modules']);

interface IgnoreFile {
  readonly folder: string;
  readonly text: string;
}

interface LocalEnvFile {
  readonly file: string;
  readonly digest: string;
  /** Whether a build leaves it out. */
  readonly isIgnored: boolean;
  /** Whether an ignore file puts it into images on purpose. */
  readonly isAllowed: boolean;
}

function entriesOf(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    // A build cannot read the directory either.
    return [];
  }
}

function contentOf(file: string): Buffer {
  try {
    return statSync(file).isFile() ? readHead(file, LIMITS.fileBytes) : Buffer.alloc(0);
  } catch {
    return Buffer.alloc(0);
  }
}

/** Null for a file that sets no variable. */
function describe(file: string, ignoreFiles: readonly IgnoreFile[]): LocalEnvFile | null {
  const content = contentOf(file);
  if (!/^[^#\n]*[=:]/m.test(content.toString('latin1'))) return null;

  const holds = (test: typeof isIgnored): boolean =>
    ignoreFiles.some(({ folder, text }) => test(text, path.relative(folder, file)));
  const digest = hash('sha256', content);
  return { file, digest, isIgnored: holds(isIgnored), isAllowed: holds(allowsEnvFile) };
}

/** Searches breadth first, so that the limit only cuts off the deepest directories. Each is visited once. */
function findEnvFiles(roots: readonly string[]): LocalEnvFile[] {
  const outermost = [...new Set(roots)].filter((root) => !roots.some((other) => root.startsWith(`${other}/`)));
  const queue = outermost.map((folder) => ({ folder, inherited: [] as IgnoreFile[] }));
  const found: LocalEnvFile[] = [];

  for (const { folder, inherited } of queue) {
    const entries = entriesOf(folder);
    const ignoreFiles = [...inherited];
    for (const { name } of entries)
      if (name.endsWith('.dockerignore'))
        ignoreFiles.push({ folder, text: String(contentOf(path.join(folder, name))) });

    for (const entry of entries) {
      const file = path.join(folder, entry.name);
      const local = isEnvFile(`/${entry.name}`) ? describe(file, ignoreFiles) : null;
      if (local !== null) found.push(local);

      const hasRoom = queue.length < LIMITS.folders || roots.some((root) => `${root}/`.startsWith(`${file}/`));
      if (entry.isDirectory() && !SKIPPED.has(entry.name) && hasRoom)
        queue.push({ folder: file, inherited: ignoreFiles });
    }
  }
  return found;
}

/**
 * The env files below `roots` that an image contains without an exception in `.dockerignore`. A file that a build can
 * copy also counts with other content, because the image may have an earlier version of it.
 */
export function copiedEnvFiles(facts: readonly FileFacts[], roots: readonly string[]): string[] {
  const inImage = facts.filter((one) => isEnvFile(one.path));
  if (inImage.length === 0) return [];

  const locals = findEnvFiles(roots);
  const copied = inImage.flatMap(({ path: inner, digest }) => {
    const equal = locals.filter((local) => local.digest === digest);
    const namesakes = locals.filter((local) => !local.isIgnored && path.basename(local.file) === path.basename(inner));
    const sources = equal.length > 0 ? equal : namesakes;
    return sources.some(({ isAllowed }) => isAllowed) ? [] : sources.map(({ file }) => file);
  });
  return [...new Set(copied)];
}
