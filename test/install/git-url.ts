/** `npm install` from a git URL of the committed sources, with only the Node.js of the PATH. */
import assert from 'node:assert/strict';
import { lstatSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { checkNotices, type InstallResult, megabytesIn, ROOT, type InstallContext } from './context.ts';

const FLAGS = ['--prefer-offline', '--no-audit', '--no-fund'];

/** Clones the repository into `place` and returns its URL and commit. */
function repository({ run }: InstallContext, place: string): { url: string; commit: string } {
  const clone = path.join(place, 'repository');
  run(['git', '-c', 'safe.directory=*', 'clone', '--quiet', ROOT, clone]);
  run(['git', '-C', clone, 'checkout', '--quiet', '-B', 'install']);
  const commit = run(['git', '-C', clone, 'rev-parse', 'HEAD'], process.env, false).slice(0, 8);
  return { url: `git+file://${clone}`, commit };
}

/** The environment of a user's shell: without the variables that `npm run` adds for this project. */
function userEnv(): NodeJS.ProcessEnv {
  const added = /^(npm_(package|lifecycle|command|config_local_prefix)|INIT_CWD)/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !added.test(name)));
}

function checkInstalled({ run }: InstallContext, belt: string, root: string, commit: string): void {
  assert.ok(lstatSync(root).isDirectory(), `${root} is not a directory`);
  assert.equal(JSON.parse(run([belt, '--version', '--json'], userEnv(), false)).commit, commit);
  checkNotices(root);
}

export async function gitGlobal(site: InstallContext): Promise<InstallResult> {
  const place = path.join(site.folder, 'git-global');
  const { url, commit } = repository(site, place);
  const prefix = path.join(place, 'prefix');
  site.run(['npm', 'install', '--global', '--prefix', prefix, ...FLAGS, url], userEnv());
  checkInstalled(site, path.join(prefix, 'bin/belt'), path.join(prefix, 'lib/node_modules/swarmbelt'), commit);
  return { megabytes: megabytesIn(prefix), summary: 'global install from a git URL; belt reports its commit' };
}

export async function gitDependency(site: InstallContext): Promise<InstallResult> {
  const place = path.join(site.folder, 'git-dependency');
  const { url, commit } = repository(site, place);
  const project = path.join(place, 'project');
  mkdirSync(project);
  writeFileSync(path.join(project, 'package.json'), '{ "private": true }');
  site.run(['sh', '-c', 'cd "$0" && exec npm install "$@"', project, ...FLAGS, url], userEnv());
  const modules = path.join(project, 'node_modules');
  checkInstalled(site, path.join(modules, '.bin/belt'), path.join(modules, 'swarmbelt'), commit);
  const program = path.join(project, 'main.mjs');
  writeFileSync(program, "import * as belt from 'swarmbelt'; console.log(typeof belt.BeltError);");
  assert.equal(site.run(['node', program], userEnv(), false), 'function\n');
  return { megabytes: megabytesIn(project), summary: 'dependency from a git URL; the command and the library load' };
}
