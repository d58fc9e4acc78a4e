import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { defineConfig } from 'vitest/config';

/** Whole scenarios on `local`, on the cloud fakes and on clusters of agents: `npm run test:integration`. */
const INTEGRATION = [
  'test/{clouds,crash,faults,lifecycle,release,sessions,soak}/**/*.test.ts',
  'test/swarm-agent/{node/cluster,node/many,mesh/migration,recovery/rejoin}.test.ts',
  'test/**/local-*.test.ts',
  'test/conformance/*.test.ts',
  // These start many processes, or large ones such as moto and the clouds' Python clients.
  'test/cli/{cp,full-disk,unusual-directories,other-folder}.test.ts',
  'test/{drivers/ec2/driver,drivers/local/host,fakes/independent-clients,files/object-streams}.test.ts',
  'test/swarm/recovery/swarm-folder.test.ts',
];

/** Tests that mostly run in memory: `npm run test:unit`. */
const UNIT = [
  'test/{hint,quote,tidy}.test.ts',
  'test/{certs,concurrency,config,files,machines,net,planning,provision,raft,range,state,swarm,workspace}/**/*.test.ts',
  'test/{operations,cli/args,cli/output}/**/*.test.ts',
  'test/swarm-agent/{protocol,raft,store}/**/*.test.ts',
];

/** The files that CI leaves to `.ci/full`. */
const DEFERRED = process.env['BELT_TEST_DEFERRED']?.split('\n') ?? [];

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
      project('integration', INTEGRATION, DEFERRED, NATIVE),
    ],
    setupFiles: ['test/setup.ts'],
    // Without credentials, the AWS SDK would ask this machine's metadata service.
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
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
