import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { defineConfig } from 'vitest/config';

import { INTEGRATION, LEFT_OUT, UNIT } from './test/suites.ts';
import { LOOPBACK_ONLY } from './test/shared-cache.ts';

const filesWith = (pattern: RegExp): string[] =>
  globSync('test/**/*.test.ts', { cwd: import.meta.dirname }).filter((file) =>
    pattern.test(readFileSync(path.join(import.meta.dirname, file), 'utf8')),
  );

/** Files that replace modules, which requires Vitest's module loader. */
const MOCKED = filesWith(/\bvi\.(mock|doMock)\(/);
/** Files that change their process, and so cannot share it. */
const ISOLATED = [...MOCKED, ...filesWith(/\bvi\.(spyOn|stub)|node:v8|XDG_CACHE_HOME|\/workbench\.ts/)];

/** Node.js imports belt's modules itself, which is much faster than Vitest's loader but rules out `vi.mock`. */
const NATIVE = {
  server: { deps: { external: [new RegExp(`^${import.meta.dirname.replaceAll(/\W/g, '\\$&')}/(src|drivers)/`)] } },
};
const SHARED = { ...NATIVE, isolate: false };

const project = (name: string, include: string[], exclude: string[], options = {}) => ({
  extends: true as const,
  test: { name, include, exclude: [...exclude, 'test/e2e/**'], ...options },
});

/** `npm test` runs all but `integration`. Tests that require root or Docker Engine are in `test/e2e`. */
export default defineConfig({
  test: {
    projects: [
      project('unit', UNIT, [...ISOLATED, ...INTEGRATION], SHARED),
      project('component', ['test/**/*.test.ts'], [...UNIT, ...ISOLATED, ...INTEGRATION], SHARED),
      project('isolated', ISOLATED, [...MOCKED, ...INTEGRATION], NATIVE),
      project('mocked', MOCKED, INTEGRATION),
      project('integration', INTEGRATION, LEFT_OUT, NATIVE),
    ],
    setupFiles: ['test/setup.ts'],
    // Without credentials, the AWS SDK would ask this machine's metadata service.
    env: { AWS_EC2_METADATA_DISABLED: 'true', ...LOOPBACK_ONLY },
    pool: 'forks',
    // A command that runs in a worker stops V8's young generation from growing, which would slow all later tests.
    execArgv: ['--min-semi-space-size=32', '--max-semi-space-size=32'],
    // Much of the time is spent waiting for cloud fakes and elections, so two cores can run three files at once.
    maxWorkers: 3,
    // These limits only catch hangs, so they leave room for a slow, busy machine.
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000 } },
    retry: 0,
    // A failure message has belt's whole output, because the CI log is often all that is kept.
    chaiConfig: { truncateThreshold: 1000 },
  },
});
