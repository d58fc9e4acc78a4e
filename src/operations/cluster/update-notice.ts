/** Notifies terminal users of a newer belt release. npm checks in the background, so no command waits. */
import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

import { cacheFolder } from '../../files/user-folders.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import { isNewer } from '../../input/release-version.ts';

/** The interval between checks, in ms. */
const CHECK_INTERVAL_MS = 86_400_000;

/** The notice of a release newer than `current`, or null (always for scripts). Checks daily, with npm's own settings. */
export function updateNotice(current: string, env: NodeJS.ProcessEnv, now: number): string | null {
  if (env['CI'] || env['BELT_UPDATE_NOTICE'] === 'no') return null;
  const folder = cacheFolder();
  const file = path.join(folder, 'latest-release');
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    requireOwnFolder(folder);
    const checkedAt = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    const latest = checkedAt === 0 ? '' : readFileSync(file, 'utf8').trim();
    if (now - checkedAt > CHECK_INTERVAL_MS) checkForUpdate(folder, file);
    return isNewer(latest, current)
      ? `belt ${latest} is available (you have ${current}). Set BELT_UPDATE_NOTICE=no to disable this notice.`
      : null;
  } catch {
    // An unusable cache should not cause a warning after a successful command.
    return null;
  }
}

function checkForUpdate(folder: string, file: string): void {
  const out = openSync(file, 'w', 0o600);
  // npm reads settings from its working directory. Use the cache so that no project's settings apply.
  const npm = spawn('npm', ['view', 'swarmbelt', 'version'], {
    cwd: folder,
    detached: true,
    stdio: ['ignore', out, 'ignore'],
  });
  npm.on('error', () => undefined);
  npm.unref();
  closeSync(out);
}
