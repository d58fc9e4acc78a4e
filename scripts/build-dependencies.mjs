/** Installs the packages that the build requires. Like prepare.mjs, it runs before any dependency exists. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/** The development dependencies that only tests, linting, the site and the other package formats use. */
const UNUSED = /^(@biomejs\/biome|ajv.*|fast-check|playwright-core|postject|vitepress|vitest)$/;
/** Large indirect dependencies that no bundle includes. */
const UNBUNDLED = ['@azure/msal-browser', '@grpc/grpc-js', '@grpc/proto-loader', 'protobufjs'];

/**
 * Runs `npm ci` in `root`, also from within a global install.
 * @param {string} root
 */
export function installAll(root) {
  const local = ['--global=false', '--location=project', `--prefix=${root}`, '--no-dry-run'];
  const flags = ['--include=dev', '--include=optional', '--ignore-scripts', '--no-audit', '--no-fund'];
  execFileSync('npm', ['ci', ...local, ...flags], { cwd: root, stdio: ['ignore', 2, 2] });
}

/**
 * Removes the unused dependencies from a parsed package.json and its lockfile, and adds each tarball's URL. Without
 * the URL, npm first downloads the metadata of every version of the package. npm still checks the locked hashes.
 * @param {{ devDependencies: Record<string, string> }} manifest
 * @param {{ packages: Record<string, { name?: string, version?: string, integrity?: string, resolved?: string,
 *   dependencies?: Record<string, string> }> }} lock
 * @param {string} registry
 */
export function reduceToBuild(manifest, lock, registry) {
  for (const name of Object.keys(manifest.devDependencies))
    if (UNUSED.test(name)) delete manifest.devDependencies[name];
  for (const [folder, entry] of Object.entries(lock.packages)) {
    if (entry.integrity === undefined) continue;
    for (const unused of UNBUNDLED) delete entry.dependencies?.[unused];
    const name = entry.name ?? folder.replace(/^.*node_modules\//, '');
    entry.resolved ??= `${registry.replace(/\/$/, '')}/${name}/-/${path.basename(name)}-${entry.version}.tgz`;
  }
}

/**
 * Installs only what the build requires, in a temporary clone. Returns false if that fails, for example because the
 * registry has its tarballs at other URLs.
 * @param {string} root
 */
export function installForBuild(root) {
  const files = ['package.json', 'package-lock.json'].map((name) => path.join(root, name));
  const originals = files.map((file) => readFileSync(file, 'utf8'));
  try {
    const parsed = originals.map((text) => JSON.parse(text));
    const registry = execFileSync('npm', ['config', 'get', 'registry'], { cwd: root, encoding: 'utf8' }).trim();
    reduceToBuild(parsed[0], parsed[1], registry);
    for (const [at, file] of files.entries()) writeFileSync(file, JSON.stringify(parsed[at]));
    installAll(root);
    return true;
  } catch {
    return false;
  } finally {
    for (const [at, file] of files.entries()) writeFileSync(file, originals[at]);
  }
}
