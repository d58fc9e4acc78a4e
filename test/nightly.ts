/** Leaves variants of a test to the nightly run, which runs every file that imports this module in full. */
import { test } from 'vitest';

import { SKIPS_DEFERRED } from './suites.ts';

/** Returns the rows, or none in `.ci/run`. */
export const atNight = <T>(...rows: T[]): T[] => (SKIPS_DEFERRED ? [] : rows);

/** Like `test`, but `.ci/run` does not define the test. No other test may depend on it. */
export const nightlyTest = SKIPS_DEFERRED ? () => undefined : test;
