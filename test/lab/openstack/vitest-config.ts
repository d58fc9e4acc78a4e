import { defineConfig } from 'vitest/config';

const results = process.env['BELT_TEST_RESULTS'];

export default defineConfig({
  test: {
    include: ['test/lab/openstack/*.e2e.ts'],
    pool: 'forks',
    fileParallelism: false,
    // The number of `room` projects in `seed.py`.
    maxConcurrency: 4,
    testTimeout: 400_000,
    hookTimeout: 400_000,
    retry: 0,
    reporters: results === undefined ? ['verbose'] : ['verbose', ['json', { outputFile: results }]],
  },
});
