/** `npm run sim:plans [COUNT] [FIRST SEED]` checks random swarms and commands at every interruption point. */
import { counters, checkCase, randomCase } from './swarm-cases.ts';

/** The number of commands between progress reports. */
const PART = 50_000;

const [count = 1_000_000, first = 1] = process.argv.slice(2).map(Number);
const started = performance.now();
// Planners throw many refusals per command, and their stack traces are never used.
Error.stackTraceLimit = 0;
const refused = { count: 0 };
const wrong: string[] = [];
for (let done = 1; done <= count && wrong.length < 20; done += 1) {
  const seed = first + done - 1;
  const why = checkCase(randomCase(seed));
  if (why === 'refused') refused.count += 1;
  else if (why !== null) wrong.push(`seed ${seed}: ${why}`);
  if (done % PART !== 0 && done !== count) continue;
  const seconds = (performance.now() - started) / 1000;
  const counts = `${done} commands (${refused.count} refused), ${counters.plans} plans`;
  console.log(`${counts}, ${wrong.length} failed, ${seconds.toFixed(1)} s`);
}
for (const line of wrong) console.log(line);
process.exitCode = wrong.length === 0 ? 0 : 1;
