/**
 * Fills in a missing `repository` from the Git remote during packing, so that links on the npm page work. `npm publish`
 * reads the value from package.json, so it is written there and should be committed.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

/** Returns the public web page of a Git remote. Returns null for a path, a private host name or an IP address. */
export function publicPage(remote: string): string | null {
  const [, host = '', repoPath = ''] =
    /^(?:(?:https?|ssh|git):\/\/)?(?:[^@/]+@)?([^:/@]+)(?::\d+\/|[:/])([^:?#]+?)(?:\.git)?\/?$/.exec(remote.trim()) ??
    [];
  const isPublic = /^[a-z0-9-]+(\.[a-z0-9-]+)+$/i.test(host) && isIP(host) === 0;
  return isPublic && !/\.(local|localhost|internal|lan|test|example)$/i.test(host)
    ? `https://${host}/${repoPath}`
    : null;
}

/** Adds repository links to the text of a package.json. Returns null if it already has a repository. */
export function withRepository(text: string, page: string): string | null {
  const { name, version, description, ...rest } = JSON.parse(text) as Record<string, unknown>;
  if (rest['repository'] !== undefined) return null;
  const links = {
    homepage: `${page}#readme`,
    repository: { type: 'git', url: `git+${page}.git` },
    bugs: `${page}/issues`,
  };
  return `${JSON.stringify({ name, version, description, ...links, ...rest }, null, 2)}\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const root = path.join(import.meta.dirname, '..');
  const file = path.join(root, 'package.json');
  const text = readFileSync(file, 'utf8');
  const { stdout } = spawnSync('git', ['-C', root, 'remote', 'get-url', 'origin'], { encoding: 'utf8' });
  const page = publicPage(stdout ?? '');
  const changed = withRepository(text, page ?? '');
  if (changed !== null && page === null)
    console.error(
      'package.json has no repository, and the remote "origin" is not a public URL. Links on the npm page will be broken.\n' +
        'Run git remote add origin https://…, and pack again.',
    );
  else if (changed !== null) {
    writeFileSync(file, changed);
    console.error(`Set repository in package.json to ${page}, from the remote "origin". Commit the change.`);
  }
}
