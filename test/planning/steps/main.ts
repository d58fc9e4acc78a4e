/** `npm run sim:plans [COUNT] [FIRST SEED]` checks random swarms and commands at every interruption point. */
import { counters, checkCase, randomCase } from './swarm-cases.ts';

/** The number of commands between progress reports. */
const REPORT_INTERVAL = 50_000;

const [count = 1_000_000, first = 1] = process.argv.slice(2).map(Number);
const started = performance.now();
// Planners throw many refusals per command, and their stack traces are never used.
Error.stackTraceLimit = 0;
const refused = { count: 0 };
const failures: string[] = [];
for (let done = 1; done <= count && failures.length < 20; done += 1) {
  const seed = first + done - 1;
  const reason = checkCase(randomCase(seed));
  if (reason === 'refused') refused.count += 1;
  else if (reason !== null) failures.push(`seed ${seed}: ${reason}`);
  if (done % REPORT_INTERVAL !== 0 && done !== count) continue;
  const seconds = (performance.now() - started) / 1000;
  const counts = `${done} commands (${refused.count} refused), ${counters.plans} plans`;
  console.log(`${counts}, ${failures.length} failed, ${seconds.toFixed(1)} s`);
}
for (const line of failures) console.log(line);
process.exitCode = failures.length === 0 ? 0 : 1;
