/**
 * Runs Vitest with the given arguments (`npm test -- test/range`), or the fast tier without any.
 * `--tiers=NAME,NAME` selects tiers of `test/suites.ts`, and the last such flag counts.
 * BELT_TEST_RESULTS names a file for a JSON report.
 *
 * A run of whole tiers first builds the CLI, which then starts several times faster than the sources. A run of
 * paths below `test/` uses the sources, unless `--built` is passed. Runs of the same code can share a build:
 * the first one creates the folder that BELT_TEST_SHARED_BUILD names.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { agentBundle } from '../src/swarm-agent/bundle.ts';
import { filesInTiers } from '../test/suites.ts';

const root = path.dirname(import.meta.dirname);

/** Builds the CLI and the agent into `folder`, laid out like the installed package. */
async function buildInto(folder: string): Promise<void> {
  execFileSync(process.execPath, [path.join(root, 'scripts/build.ts'), folder], { stdio: 'inherit' });
  cpSync((await agentBundle()).path, path.join(folder, 'dist/belt-agent.mjs'));
  for (const name of ['package.json', 'templates', 'bin/belt'])
    cpSync(path.join(root, name), path.join(folder, name), { recursive: true });
  symlinkSync(path.join(root, 'node_modules'), path.join(folder, 'node_modules'));
}

/** Builds beside `folder` and renames the result, so that no run uses an unfinished build. */
async function ensureBuild(folder: string): Promise<void> {
  if (existsSync(folder)) return;

  const draft = mkdtempSync(`${folder}-`);
  try {
    await buildInto(draft);
    if (!existsSync(folder)) renameSync(draft, folder);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

const results = process.env['BELT_TEST_RESULTS'];
const REPORTERS = ['--reporter=default', '--reporter=./scripts/failure-reporter.ts', '--reporter=json'];
const reporters = results ? [...REPORTERS, `--outputFile.json=${results}`] : [];
const vitest = path.join(root, 'node_modules/vitest/vitest.mjs');
const isTiersFlag = (word: string): boolean => word.startsWith('--tiers=');
const asked = process.argv.slice(2).filter((word) => word !== '--built' && !isTiersFlag(word));
const tiers = process.argv.findLast(isTiersFlag)?.split('=')[1] ?? (asked.length === 0 ? 'fast' : undefined);
// Throws for an unknown tier, before the build.
filesInTiers(tiers?.split(','));
const usesSources = tiers === 'simulators' || asked.some((word) => word.includes('test/'));
const isBuilt = process.argv.includes('--built') || !usesSources;
const shared = isBuilt ? process.env['BELT_TEST_SHARED_BUILD'] : undefined;
const build = isBuilt && shared === undefined ? mkdtempSync(path.join(tmpdir(), 'belt-test-build-')) : undefined;
// Ctrl-C stops Vitest. This process stays to remove the build.
process.on('SIGINT', () => undefined);
try {
  if (shared !== undefined) await ensureBuild(shared);
  if (build !== undefined) await buildInto(build);
  const { status, signal } = spawnSync(process.execPath, [vitest, 'run', ...reporters, ...asked], {
    stdio: 'inherit',
    env: { ...process.env, BELT_TEST_BUILD: shared ?? build, BELT_TEST_TIERS: tiers },
  });
  process.exitCode = status ?? (signal === 'SIGINT' ? 130 : 1);
} finally {
  if (build !== undefined) rmSync(build, { recursive: true, force: true });
}
