/** Runs the documented commands that install belt from git, in a fresh clone of the committed sources. */
import assert from 'node:assert/strict';
import { lstatSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { checkNotices, type InstallResult, megabytesIn, ROOT, type InstallContext } from './context.ts';

const INSTALL = /^npm install .*/m;

function documented(page: string, pattern: RegExp): string {
  const [command] = pattern.exec(readFileSync(path.join(ROOT, page), 'utf8')) ?? [];
  assert.ok(command, `${page} has no command that matches ${pattern}`);
  return command;
}

/** A user with a clone, their own npm and an empty global prefix. */
function newUser({ folder, run }: InstallContext, npm: string) {
  const place = mkdtempSync(path.join(folder, 'git-'));
  const clone = path.join(place, 'repository');
  run(['git', '-c', 'safe.directory=*', 'clone', '--quiet', ROOT, clone]);
  run(['git', '-C', clone, 'checkout', '--quiet', '-B', 'install']);

  // `npm run` adds variables and PATH entries for this project.
  const added = /^(npm_(package|lifecycle|command|execpath|config_(local|global)_prefix)|INIT_CWD)/;
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !added.test(name)));
  const folders = (inherited['PATH'] ?? '').split(':').filter((one) => !one.includes('node_modules'));
  const prefix = path.join(place, 'prefix');
  const tools = path.join(place, 'tools/node_modules/.bin');
  const env = {
    ...inherited,
    PATH: [path.join(prefix, 'bin'), tools, ...folders].join(':'),
    npm_config_prefix: prefix,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  };

  run(['npm', 'install', '--silent', '--no-audit', '--prefix', path.join(place, 'tools'), `npm@${npm}`], inherited);

  const shell = (script: string, cwd = clone): string =>
    run(['sh', '-ec', `cd "$0"; ${script}`, cwd], env, false).trim();
  const checkInstalled = (belt: string, root: string): void => {
    assert.ok(lstatSync(root).isDirectory(), `${root} is not a directory`);
    assert.equal(JSON.parse(shell(`"${belt}" --version --json`)).commit, shell('git rev-parse HEAD').slice(0, 8));
    checkNotices(root);
  };
  return { place, clone, prefix, shell, checkInstalled, version: shell('npm --version') };
}

export async function readme(site: InstallContext, npm: string): Promise<InstallResult> {
  const { prefix, shell, checkInstalled, version } = newUser(site, npm);
  shell(documented('README.md', INSTALL));
  checkInstalled('belt', path.join(prefix, 'lib/node_modules/swarmbelt'));

  // Another step of CI runs the whole suite.
  shell(`${documented('README.md', /npm ci && npm test/)} -- --built test/cli/user-text >&2`);
  return { megabytes: megabytesIn(prefix), summary: `the README's install and test commands, with npm ${version}` };
}

export async function hello(site: InstallContext): Promise<InstallResult> {
  const { prefix, shell, version } = newUser(site, 'latest');
  shell(documented('README.md', INSTALL));

  const home = 'export HOME="$(dirname "$PWD")"';
  try {
    assert.match(shell(`${home}; ${documented('README.md', /^examples\/hello.*/m)}`), /^Hello from mg0$/m);
  } finally {
    shell(`${home}; cd belt-hello; belt cluster rm hello --yes --force`);
  }
  return { megabytes: megabytesIn(prefix), summary: `examples/hello.sh after the install, with npm ${version}` };
}

export async function gitDependency(site: InstallContext, npm: string): Promise<InstallResult> {
  const { place, clone, shell, checkInstalled, version } = newUser(site, npm);
  const project = path.join(place, 'project');
  mkdirSync(project);
  writeFileSync(path.join(project, 'package.json'), '{ "private": true }');

  const command = documented('docs/guides/install.md', /(?<=as a dependency \| `)[^`]+/);
  shell(command.replace('URL', `file://${clone}`), project);
  checkInstalled(path.join(project, 'node_modules/.bin/belt'), path.join(project, 'node_modules/swarmbelt'));

  writeFileSync(
    path.join(project, 'main.mjs'),
    "import * as belt from 'swarmbelt'; console.log(typeof belt.BeltError);",
  );
  assert.equal(shell('node main.mjs', project), 'function');
  return { megabytes: megabytesIn(project), summary: `dependency from a git URL, with npm ${version}` };
}
