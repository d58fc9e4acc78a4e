import path from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

import { E2E, LARGE, LEFT_OUT } from './test/suites.ts';

const results = process.env['BELT_TEST_RESULTS'];
const isLarge = process.env['BELT_E2E'] === 'large';

/** The longest files start first, so that both lanes end at about the same time. */
const LONGEST = ['production', 'stock-server', 'swarm', 'data-safety', 'volumes', 'book', 'hosts'];

function rank({ moduleId }: TestSpecification): number {
  const index = LONGEST.indexOf(path.basename(moduleId, '.e2e.ts'));
  return index === -1 ? LONGEST.length : index;
}

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return files.toSorted((a, b) => rank(a) - rank(b) || a.moduleId.localeCompare(b.moduleId));
  }
}

/**
 * `npm run test:e2e`: real systemd, sshd and Docker Engines in machines of the docker driver, two files at a time.
 * `npm run suite -- large` runs the long scenarios (`*.large.ts`) instead, one at a time.
 */
export default defineConfig({
  test: {
    include: isLarge ? LARGE : E2E,
    exclude: LEFT_OUT,
    globalSetup: ['test/e2e/setup.ts'],
    setupFiles: ['test/skip-after-failure.ts', 'test/cpu-time.ts'],
    // Without credentials, the AWS SDK would ask this machine's metadata service.
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
    pool: 'forks',
    maxWorkers: isLarge ? 1 : 2,
    sequence: { sequencer: LongestFirst },
    testTimeout: 900_000,
    hookTimeout: 900_000,
    teardownTimeout: 60_000,
    retry: 0,
    bail: 0,
    // The CI log is often all that is kept of a failure.
    chaiConfig: { truncateThreshold: 1000 },
    reporters: ['verbose', './scripts/failure-reporter.ts', ...(results ? ['json'] : [])],
    outputFile: results ? { json: results } : {},
  },
});
