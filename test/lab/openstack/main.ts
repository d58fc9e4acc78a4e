/**
 * `npm run suite -- openstack` starts a real OpenStack control plane from scratch (`bed`), runs the tests against it and
 * stops it. Arguments are passed to vitest. `BELT_OPENSTACK_KEEP=1` reuses a running control plane and leaves it
 * running.
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** The exit code of `bed` if it is not run as root or the Debian packages are unavailable. */
const UNAVAILABLE = 75;
const BED_MS = 300_000;

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const run = (program: string, args: readonly string[], timeout?: number): number =>
  spawnSync(program, args, { stdio: 'inherit', killSignal: 'SIGTERM', timeout }).status ?? 1;

const isKept = process.env['BELT_OPENSTACK_KEEP'] !== undefined;
if (!isKept) run(here('bed'), ['reset']);
const up = run(here('bed'), ['up'], BED_MS);
if (up === 0) {
  const vitest = here('../../../node_modules/vitest/vitest.mjs');
  const config = ['run', '--config', here('vitest-config.ts')];
  process.exitCode = run(process.execPath, [vitest, ...config, ...process.argv.slice(2)]);
} else if (up === UNAVAILABLE && !process.env['CI']) {
  console.log('0 passed, 0 failed, 2 files skipped: Debian’s OpenStack packages are unavailable');
} else {
  process.exitCode = 1;
}
if (!isKept) run(here('bed'), ['stop']);
