/** Keeps `.belt`, and the secrets that belt writes elsewhere in a project, out of Docker's build contexts. */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { readUserText, writeUserText } from '../../files/user-text.ts';
import {
  BELT_FOLDERS,
  markedPatterns,
  missingPatterns,
  patternFor,
  withPatterns,
} from '../../planning/images/dockerignore.ts';
import { type ComposeProject, unescaped } from '../../planning/stacks/compose.ts';
import type { Home } from '../../state/home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { ownSecretFiles } from './own-keys.ts';

export type Project = Pick<WorkspaceView, 'home' | 'tell'>;

const IGNORE = '.dockerignore';
const DOCKER_FILE = /dockerfile|containerfile|dockerignore|compose.*\.ya?ml$/i;
const Build = v.object({
  context: v.string(),
  dockerfile: v.optional(v.string(), 'Dockerfile'),
  additional_contexts: v.optional(v.record(v.string(), v.string()), {}),
});

/** Resolves the symbolic links in the part of an absolute path that exists. */
export const resolved = (file: string): string =>
  existsSync(file) ? realpathSync(file) : path.join(resolved(path.dirname(file)), path.basename(file));
export const rootOf = (home: Home): string => resolved(path.dirname(home.folder));
const isInside = (folder: string, file: string): boolean => !/^(\.\.(\/|$)|$)/.test(path.relative(folder, file));

export function readIgnoreFile(file: string): string {
  if (!existsSync(file)) return '';
  if (!statSync(file).isFile()) throw new Error('it is not a regular file');
  return readUserText(file);
}

/** Throws for a link to another kind of file. Otherwise a cloned project could make belt append to any file. */
export function writeIgnoreFile(file: string, text: string): void {
  if (!/\.(docker|container|git)ignore$/.test(resolved(file))) throw new Error('it links to another kind of file');
  writeUserText(file, text);
}

/** The absolute paths of the exports, backups and keys that belt wrote into the project. A `?` matches any character. */
export function writtenPaths(home: Home): string[] {
  const root = rootOf(home);
  try {
    const patterns = markedPatterns(readIgnoreFile(path.join(root, IGNORE)));
    return patterns.filter((one) => !/^\.belt\.ya?ml$/.test(one)).map((one) => path.join(root, one));
  } catch {
    // The attempt to edit the file reports why it cannot be read.
    return [];
  }
}

/** The resolved paths of the secrets that a service may be given, such as a site's key. */
export const portablePaths = (home: Home): string[] => ownSecretFiles(home).map(({ file }) => resolved(file));

/** `.belt.yml` is included because it may have cloud credentials. */
const privatePaths = (home: Home): string[] => [
  ...[home.folder, home.projectFile ?? []].flat().map(resolved),
  ...portablePaths(home),
  ...writtenPaths(home),
];

/** A failure only warns, because belt checks each image before an upload. */
function exclude(ws: Project, context: string, file: string, paths: readonly string[], { isQuiet = false } = {}): void {
  const inner = paths.filter((one) => isInside(context, one)).map((one) => patternFor(path.relative(context, one)));
  if (inner.length === 0 && !existsSync(path.join(context, '.belt'))) return;
  const patterns = [BELT_FOLDERS, ...new Set(inner.filter((one) => !one.split('/').includes('.belt')))];

  try {
    const text = readIgnoreFile(file);
    const missing = missingPatterns(text, patterns);
    if (missing.length === 0) return;
    writeIgnoreFile(file, withPatterns(text, missing));
    if (!isQuiet) ws.tell('ignore_file_edited', `Added ${missing.join(', ')} to ${file} to keep secrets out of images`);
  } catch (error) {
    const remedy = `Add ${patterns.join(', ')} to that file, or a build may copy the cluster's keys.`;
    ws.tell('keys_at_risk', `Failed to edit ${file}: ${(error as Error).message}. ${remedy}`);
  }
}

/** Keeps `paths` out of a plain `docker build` in `root`. */
export function excludeFromBuilds(ws: Project, root: string, paths: readonly string[]): void {
  const names = readdirSync(root);

  // Without Docker files, the new file changes no build. It is part of the setup then, like `.belt/.gitignore`.
  const isQuiet = !names.some((name) => DOCKER_FILE.test(name));
  for (const name of new Set([IGNORE, ...names.filter((one) => one.endsWith(IGNORE))]))
    exclude(ws, root, path.join(root, name), paths, { isQuiet });
}

/** Protects a plain `docker build` in the project's directory. */
export function protectProject(ws: Project): void {
  if (existsSync(ws.home.folder)) excludeFromBuilds(ws, rootOf(ws.home), privatePaths(ws.home));
}

/** The local directories that a project's builds read. */
export function buildContexts({ services }: ComposeProject): string[] {
  const contexts = Object.values(services).flatMap((service) => {
    const build = v.safeParse(Build, service['build']);
    return build.success ? [build.output.context, ...Object.values(build.output.additional_contexts)] : [];
  });
  // Compose makes local paths absolute. The other contexts are URLs, images and services.
  return contexts.map(unescaped).filter((one) => path.isAbsolute(one) && existsSync(one));
}

/** Protects every local build context of a Compose project. */
export function protectBuilds(ws: Project, project: ComposeProject): void {
  protectProject(ws);
  const paths = existsSync(ws.home.folder) ? privatePaths(ws.home) : [];

  for (const context of buildContexts(project).map(resolved)) exclude(ws, context, path.join(context, IGNORE), paths);

  for (const service of Object.values(project.services)) {
    const build = v.safeParse(Build, service['build']);
    if (!build.success) continue;
    const main = unescaped(build.output.context);

    // BuildKit reads a Dockerfile's own ignore file instead of the context's.
    const own = path.resolve(main, unescaped(build.output.dockerfile) + IGNORE);
    if (path.isAbsolute(main) && existsSync(own)) exclude(ws, resolved(main), own, paths);
  }
}
