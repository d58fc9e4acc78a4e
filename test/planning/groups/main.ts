/**
 * `npm run sim:groups [SECONDS] [FIRST SEED] [LAST SEED]` simulates declared clusters and checks every step. It prints
 * every thousandth seed, so that an interrupted run can be resumed. `--planted` searches for a seed that exposes each
 * injected bug.
 */
import { simulate } from './simulation.ts';
import { PLANTED } from './planted.ts';

const args = process.argv.slice(2);
const [seconds = 60, first = 1, last = Infinity] = args.filter((word) => /^\d+$/.test(word)).map(Number);
const startedAt = performance.now();
const isDone = (): boolean => performance.now() - startedAt > seconds * 1000;

if (args.includes('--planted')) {
  for (const [name, bug] of Object.entries(PLANTED)) {
    let seed = first;
    let reason: string | null = null;
    while (reason === null && !isDone() && seed < first + 500) reason = simulate(seed++, bug);
    console.log(
      `${reason === null ? 'not caught' : `seed ${seed - 1}`}: ${name}${reason === null ? '' : ` (${reason})`}`,
    );
  }
} else {
  const failures = new Map<string, number[]>();
  let seed = first;
  for (; seed <= last && !isDone(); seed += 1) {
    const reason = simulate(seed)?.replace(/\d+/g, 'N');
    if (reason !== undefined) {
      failures.set(reason, [...(failures.get(reason) ?? []), seed]);
      console.error(`seed ${seed}: ${reason}`);
    }
    if (seed % 1_000 === 0) console.error(`${seed - first + 1} simulations, last seed ${seed}`);
  }
  for (const [reason, seeds] of failures)
    console.log(`${seeds.length} times, for example with seed ${seeds.slice(0, 3).join(', ')}: ${reason}`);
  console.log(`${seed - first} simulations, ${[...failures.values()].flat().length} failed`);
  process.exitCode = failures.size === 0 ? 0 : 1;
}
