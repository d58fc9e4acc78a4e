/** Installs the `npm pack` archive globally into a fresh prefix, using only the Node.js on the PATH. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import {
  checkNotices,
  DASHBOARD_CHECK,
  type InstallResult,
  megabytesIn,
  QUICKSTART,
  ROOT,
  type InstallContext,
} from './context.ts';

export async function npmPackage({ folder, run }: InstallContext): Promise<InstallResult> {
  run(['npm', 'pack', '--silent', '--pack-destination', folder, ROOT]);
  const file = readdirSync(folder).find((name) => name.endsWith('.tgz')) ?? '';
  const prefix = path.join(folder, 'prefix');
  const startedAt = performance.now();
  run(['npm', 'install', '--global', '--prefix', prefix, '--offline', '--no-audit', path.join(folder, file)]);
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(0);

  const packages = run(['npm', 'ls', '--global', '--prefix', prefix, '--all', '--parseable'], process.env, false);
  const count = packages.trim().split('\n').length - 1;
  const megabytes = megabytesIn(prefix);
  const root = path.join(prefix, 'lib/node_modules/swarmbelt');
  checkNotices(root);
  const broken = brokenLinks(root);
  if (broken.length > 0) throw new Error(`The packed README has broken links: ${broken.join(', ')}`);

  // Use nothing from the checkout: the first node on the user's PATH, and a home without a cache.
  const env = { HOME: folder, PATH: `${path.join(prefix, 'bin')}:/usr/local/bin:/usr/bin:/bin`, npm_config_cache: '' };
  const cache = run(['npm', 'config', 'get', 'cache'], process.env, false).trim();
  const version = run(['node', '--version'], env, false).trim();
  run(['node', QUICKSTART, path.join(prefix, 'bin/belt')], { ...env, npm_config_cache: cache });
  run(['node', DASHBOARD_CHECK, path.join(prefix, 'bin/belt')], env);
  return { megabytes, summary: `${count} package, installed in ${seconds} s; quickstart by Node.js ${version}` };
}

/** Returns the files that the README links to but the package lacks. */
function brokenLinks(root: string): string[] {
  const links = [...readFileSync(path.join(root, 'README.md'), 'utf8').matchAll(/\]\(([^):#]+)(?:#[^)]*)?\)/g)];
  return links.map(([, link = '']) => link).filter((link) => !existsSync(path.join(root, link)));
}
