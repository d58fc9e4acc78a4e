/** The environment and the result of an installation test. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Usage: `node QUICKSTART BELT`. */
export const QUICKSTART = path.join(ROOT, 'scripts/quickstart.ts');

export const DASHBOARD_CHECK = path.join(ROOT, 'test/install/serves-dashboard.mjs');

export interface InstallContext {
  /** A folder that is removed at the end. */
  readonly folder: string;
  readonly run: (command: readonly string[], env?: NodeJS.ProcessEnv, showOutput?: boolean) => string;
}

export interface InstallResult {
  readonly megabytes: number;
  readonly summary: string;
}

/** Throws unless the installed package in `root` and its agent have notices and an SBOM. */
export function checkNotices(root: string): void {
  const read = (name: string): string => readFileSync(path.join(root, 'dist', name), 'utf8');
  const { components } = JSON.parse(read('sbom.cdx.json')) as { components: { name: string; version: string }[] };
  for (const wanted of ['ssh2', 'yargs', 'valibot', '@aws-sdk/client-ec2', 'preact', 'uplot'])
    assert.ok(
      components.some(({ name }) => name === wanted),
      `The SBOM does not list ${wanted}`,
    );
  const notices = read('THIRD-PARTY-NOTICES.txt');
  for (const { name, version } of components) assert.ok(notices.includes(`\n${name} ${version} (`), name);
  const agent = read('belt-agent.mjs');
  assert.ok(/^\/\/ valibot .* \(MIT\)$/m.test(agent) && agent.includes('\n// SBOM: {'), 'The agent has no notices');
}

/** Returns a folder's size in MB, without following symlinks. */
export function megabytesIn(folder: string): number {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.reduce((sum, { parentPath, name }) => sum + statSync(path.join(parentPath, name)).size, 0) / 1e6;
}
