import { setFlagsFromString } from 'node:v8';

/** The number of machines in one operation at which saving memory is worth 5% more run time. */
export const MANY_MACHINES = 1000;
/** Parsing a larger state file grows the young generation to 32 MB before any operation begins. */
export const LARGE_STATE_BYTES = 2_500_000;

/** Without this, long lists let V8's young generation grow to 96 MB, and the old one to four times its live size. */
export function keepHeapSmall(): void {
  for (const flag of ['--semi-space-growth-factor=1', '--heap-growing-percent=30']) setFlagsFromString(flag);
}
