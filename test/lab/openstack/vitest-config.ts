import { defineConfig } from 'vitest/config';

const results = process.env['BELT_TEST_RESULTS'];

export default defineConfig({
  test: {
    include: ['test/lab/openstack/*.e2e.ts'],
    pool: 'forks',
    fileParallelism: false,
    // One case for each of Nova's workers. With more, a list can queue for so long that the region counts as down.
    maxConcurrency: 2,
    testTimeout: 400_000,
    hookTimeout: 400_000,
    retry: 0,
    reporters: results === undefined ? ['verbose'] : ['verbose', ['json', { outputFile: results }]],
  },
});
