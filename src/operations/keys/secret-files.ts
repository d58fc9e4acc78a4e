/**
 * The one way to write a secret, or a copy of a file that may have one, outside `.belt`. That folder is ignored as a
 * whole. The file gets mode 0600, and git and Docker ignore it before it exists.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { replaceFileSync } from '../../files/atomic-file.ts';
import { missingPatterns, patternFor } from '../../planning/images/dockerignore.ts';
import {
  excludeFromBuilds,
  type Project,
  protectProject,
  readIgnoreFile,
  resolved,
  rootOf,
  writeIgnoreFile,
} from './ignore-files.ts';

interface SecretOptions {
  /** The paths to ignore, in which `?` matches any character. Default: the files themselves. */
  readonly ignored?: readonly string[];
  /** The directory of a new project. Default: the nearest project or repository above each path. */
  readonly root?: string;
}

/** Null if no project and no repository contains the path. */
function rootAbove(ws: Project, file: string): string | null {
  const folder = path.dirname(file);
  if (folder === file) return null;
  const isRoot = folder === rootOf(ws.home) || existsSync(path.join(folder, '.git'));
  return isRoot ? folder : rootAbove(ws, folder);
}

function excludeFromGit(ws: Project, root: string, paths: readonly string[]): void {
  const file = path.join(root, '.gitignore');
  const inner = paths.map((one) => path.relative(root, one)).filter((one) => !one.split('/').includes('.belt'));
  const patterns = inner.map((one) => `/${patternFor(one)}`);

  try {
    const text = readIgnoreFile(file);
    const missing = missingPatterns(text, patterns);
    if (missing.length === 0) return;
    writeIgnoreFile(file, `${text}${text === '' || text.endsWith('\n') ? '' : '\n'}${missing.join('\n')}\n`);
    if (existsSync(path.join(root, '.git')))
      ws.tell('ignore_file_edited', `Added ${missing.join(', ')} to ${file} to keep secrets out of git`);
  } catch (error) {
    ws.tell('keys_at_risk', `Failed to edit ${file}: ${(error as Error).message}. Do not commit ${inner.join(', ')}.`);
  }
}

/** Makes git and Docker ignore secrets that another program writes, or that exist already. URLs are skipped. */
export function ignoreSecrets(ws: Project, paths: readonly string[], root?: string): void {
  const local = paths.filter((one) => path.isAbsolute(one)).map(resolved);
  protectProject(ws);

  for (const [folder, own] of Map.groupBy(local, (one) => (root === undefined ? rootAbove(ws, one) : resolved(root)))) {
    if (folder === null || !existsSync(folder)) continue;
    excludeFromGit(ws, folder, own);
    excludeFromBuilds(ws, folder, own);
  }
  // The project's build context can contain another repository.
  if (existsSync(ws.home.folder)) excludeFromBuilds(ws, rootOf(ws.home), local);
}

/** `files` has the content by absolute path. Their directories must exist. */
export function writeSecretFiles(
  ws: Project,
  files: Readonly<Record<string, string | Uint8Array>>,
  { ignored = Object.keys(files), root }: SecretOptions = {},
): void {
  ignoreSecrets(ws, ignored, root);
  for (const [file, content] of Object.entries(files)) replaceFileSync(file, content);
}
