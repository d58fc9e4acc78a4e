/**
 * `npm run sim:groups [SECONDS] [FIRST SEED] [LAST SEED]` simulates declared clusters and checks every step. It prints
 * every thousandth seed, so that an interrupted run can be resumed. `--planted` searches for a seed that exposes each
 * injected bug.
 */
import { live } from './simulation.ts';
import { PLANTED } from './planted.ts';

const words = process.argv.slice(2);
const [seconds = 60, first = 1, last = Infinity] = words.filter((word) => /^\d+$/.test(word)).map(Number);
const began = performance.now();
const isDone = (): boolean => performance.now() - began > seconds * 1000;

if (words.includes('--planted')) {
  for (const [name, bug] of Object.entries(PLANTED)) {
    let seed = first;
    let why: string | null = null;
    while (why === null && !isDone() && seed < first + 500) why = live(seed++, bug);
    console.log(`${why === null ? 'not caught' : `seed ${seed - 1}`}: ${name}${why === null ? '' : ` (${why})`}`);
  }
} else {
  const wrong = new Map<string, number[]>();
  let seed = first;
  for (; seed <= last && !isDone(); seed += 1) {
    const why = live(seed)?.replace(/\d+/g, 'N');
    if (why !== undefined) {
      wrong.set(why, [...(wrong.get(why) ?? []), seed]);
      console.error(`seed ${seed}: ${why}`);
    }
    if (seed % 1_000 === 0) console.error(`${seed - first + 1} simulations, last seed ${seed}`);
  }
  for (const [why, seeds] of wrong)
    console.log(`${seeds.length} times, for example with seed ${seeds.slice(0, 3).join(', ')}: ${why}`);
  console.log(`${seed - first} simulations, ${[...wrong.values()].flat().length} failed`);
  process.exitCode = wrong.size === 0 ? 0 : 1;
}
