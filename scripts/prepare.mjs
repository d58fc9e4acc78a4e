/**
 * npm's `prepare` script: builds `dist/` when belt is installed from a git URL or a folder. It builds nothing for
 * `npm ci` in a clone. This file is JavaScript, so that an older Node.js can report that it is too old.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, rmSync, unlinkSync } from 'node:fs';
import path from 'node:path';

const root = realpathSync(path.join(import.meta.dirname, '..'));
const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const isTemporaryClone = path.basename(root).startsWith('git-clone');

/** @param {string | undefined} folder */
const isRoot = (folder) => folder !== undefined && existsSync(folder) && realpathSync(folder) === root;

function needsBuild() {
  // npm runs this script twice for a git URL: in a nested `npm install`, and again when it packs the clone.
  if (isTemporaryClone) return env._PACOTE_NO_PREPARE_ === undefined || !isRoot(env.INIT_CWD);
  // `prepack` has built it already.
  if (env.npm_command === 'pack' || env.npm_command === 'publish') return false;
  return isGlobal || !isRoot(env.npm_config_local_prefix);
}

/**
 * The nested `npm install` inherits `--global`, so it replaces the destination with a link to the temporary clone.
 * npm would then unpack belt through that link and delete the result together with the clone.
 */
function restoreDestination() {
  const destination = path.join(env.npm_config_global_prefix ?? '', 'lib/node_modules/swarmbelt');
  if (!isRoot(destination)) return;
  unlinkSync(destination);
  mkdirSync(destination);
}

if (process.platform === 'win32') {
process.stderr.write('belt does not run on Windows itself. Install and run it in WSL: https://learn.microsoft.com/windows/wsl/install\n');
process.exit(1);
}

if (!process.features.typescript) {
  process.stderr.write(`belt requires Node.js 26, but this is ${process.version}.\n`);
  process.exit(1);
}

// npm links the servers' Node.js here, where it would replace the user's in every npm script.
rmSync(path.join(root, 'node_modules/.bin/node'), { force: true });

if (needsBuild()) {
  if (isGlobal && isTemporaryClone) restoreDestination();
  const options = { cwd: root, stdio: ['ignore', 2, 2] };
  // A global install does not install the build's dependencies.
  if (!existsSync(path.join(root, 'node_modules/esbuild'))) {
    const local = ['--global=false', '--location=project', `--prefix=${root}`, '--no-dry-run'];
    const flags = ['--include=dev', '--include=optional', '--ignore-scripts', '--no-audit', '--no-fund'];
    execFileSync('npm', ['ci', ...local, ...flags], options);
  }
  execFileSync(process.execPath, ['scripts/build.ts'], options);
  // npm can exit before it has deleted a large clone, which then stays in its cache.
  if (isGlobal && isTemporaryClone) execFileSync('rm', ['-rf', 'node_modules'], options);
}
