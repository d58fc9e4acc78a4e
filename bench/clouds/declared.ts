/**
 * Creates a declared cluster of 1,000 machines, scales it to 1,200 and replaces the machines in waves. Runs in virtual
 * time on each cloud's fake, with the real rate limits. Exits with 1 if calls were throttled, or if a phase took much
 * longer than the limits and waves require.
 *
 * Usage: `node bench/clouds/declared.ts [MACHINES] [SCALED TO] [CLOUD…]`
 */
import '../../test/loopback-only.cjs';
import { CLOUDS } from '../../test/clouds/at-limits.ts';
import { declareAtLimits, problemsOf } from '../../test/clouds/declared-at-limits.ts';

const [initialCount = '1000', scaledCount = '1200', ...clouds] = process.argv.slice(2);

console.log('CLOUD         PHASE              CREATED   LIMITS    WAVES     TOOK   CALLS   THROTTLED');
for (const cloud of clouds.length > 0 ? clouds : CLOUDS)
  for await (const phase of declareAtLimits(cloud, Number(initialCount), Number(scaledCount))) {
    const { title, created, seconds: took, floor, waves, calls, throttled } = phase;
    const seconds = [floor, waves, took].map((one) => `${one.toFixed(0)} s`.padStart(9)).join('');
    const numbers = `${String(created).padStart(6)}${seconds}${String(calls).padStart(8)}${String(throttled).padStart(12)}`;
    const faults = problemsOf(phase);
    console.log(`${cloud.padEnd(13)} ${title.padEnd(19)} ${numbers}${faults.map((one) => `  WRONG: ${one}`).join('')}`);
    if (faults.length > 0) process.exitCode = 1;
  }
