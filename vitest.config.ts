import { readFileSync } from 'node:fs';
import path from 'node:path';
import type {} from 'vitest';
import { defineConfig } from 'vitest/config';

import { filesInTiers, filesMatching, INTEGRATION } from './test/suites.ts';
import { LOOPBACK_ONLY } from './test/shared-cache.ts';

declare module 'vitest' {
  interface ProvidedContext {
    skipAfterFailure?: string[];
  }
}

const LARGE_HEAP = path.join(import.meta.dirname, 'test/large-heap.cjs');
const SCENARIOS = filesMatching(INTEGRATION);

/** How a file runs. Sharing a process saves loading belt and the clouds' SDKs again. */
function projectOf(file: string, tier: string): string {
  const source = readFileSync(path.join(import.meta.dirname, file), 'utf8');
  // Replacing a module requires Vitest's module loader.
  if (/\bvi\.(mock|doMock)\(/.test(source)) return 'mocked';
  if (tier === 'simulators') return 'simulators';

  const changesProcess = /\bvi\.(spyOn|stub)|node:v8|XDG_CACHE_HOME|\/workbench\.ts/.test(source);
  return changesProcess || (tier === 'integration' && SCENARIOS.includes(file)) ? 'isolated' : 'shared';
}

const FILES = Map.groupBy(filesInTiers(process.env['BELT_TEST_TIERS']?.split(',')), (entry) => projectOf(...entry));

/** Node.js imports belt's modules itself, which is much faster than Vitest's loader but rules out `vi.mock`. */
const NATIVE = {
  server: { deps: { external: [new RegExp(`^${import.meta.dirname.replaceAll(/\W/g, '\\$&')}/(src|drivers)/`)] } },
};

const project = (name: string, options = {}) => ({
  extends: true as const,
  test: { name, include: (FILES.get(name) ?? []).map(([file]) => file), ...options },
});

/** BELT_TEST_TIERS selects among the tiers in `test/suites.ts`. Tests that require Docker Engine are in `test/e2e`. */
export default defineConfig({
  test: {
    // A shared server caches, for all projects, whether Node.js or Vitest loads a module.
    sharedViteServer: false,
    projects: [
      project('shared', { ...NATIVE, isolate: false }),
      project('isolated', NATIVE),
      project('mocked'),
      // In CI, these can wait for CPU time until all other tests have ended.
      project('simulators', { ...NATIVE, isolate: false, testTimeout: 4_800_000 }),
    ],
    setupFiles: ['test/setup.ts', 'test/skip-after-failure.ts', 'test/cpu-time.ts'],
    provide: { skipAfterFailure: [...filesInTiers(['integration']).keys()] },
    // Without credentials, the AWS SDK would ask this machine's metadata service.
    env: { AWS_EC2_METADATA_DISABLED: 'true', ...LOOPBACK_ONLY },
    pool: 'forks',
    execArgv: ['--min-semi-space-size=32', '--max-semi-space-size=32', `--require=${LARGE_HEAP}`],
    // Much of the time is spent waiting for cloud fakes and elections, so two cores can run three files at once.
    maxWorkers: 3,
    // These limits only catch hangs, so they leave room for a low priority on a slow, busy machine.
    testTimeout: 600_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 60_000 } },
    retry: 0,
    // A failure message has belt's whole output, because the CI log is often all that is kept.
    chaiConfig: { truncateThreshold: 1000 },
  },
});
