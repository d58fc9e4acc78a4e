/**
 * `npm run suite -- lab SCENARIO` runs a scenario in a simulated cloud; `--keep` keeps the lab after a failure.
 * `up SCENARIO` starts the cloud for manual use, until Ctrl-C or `down` in another terminal. `down` removes the
 * leftovers of any lab. `ls` lists the scenarios.
 */
import { writeFileSync } from 'node:fs';

import { skipReason } from '../e2e/stage.ts';
import { holder, release } from './claim.ts';
import { clearLab, Lab } from './lab.ts';
import { runScenario } from './run-scenario.ts';
import { withScenario, type Scenario, SCENARIOS } from './scenarios.ts';
import type { LabSession } from './session.ts';

const USAGE = 'usage: npm run suite -- lab SCENARIO [--keep] | up SCENARIO | down | ls';

function scenarioNamed(name: string | undefined): Scenario {
  const found = Object.entries<Scenario>(SCENARIOS).find(([scenarioName]) => scenarioName === name)?.[1];
  if (found !== undefined) return found;
  console.error(
    `${name === undefined ? USAGE : `no scenario ${name}`}; available: ${Object.keys(SCENARIOS).join(', ')}`,
  );
  process.exit(2);
}

/** Prints instructions for manual use, and waits for a signal. */
async function keepRunning(session: LabSession): Promise<void> {
  const lines = Object.entries(session.env).map(([key, value]) => `export ${key}='${value}'`);
  writeFileSync(`${session.folder}/env`, `${lines.join('\n')}\n`);
  console.log(`The cloud is running. In another terminal:\n  cd ${session.folder} && . ./env\nCtrl-C removes it.`);
  await new Promise<void>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => resolve());
  });
}

async function run(scenario: Scenario, action: (session: LabSession) => Promise<void>): Promise<void> {
  const startedAt = performance.now();
  await withScenario(scenario, await Lab.open(scenario.isPlain && 'plain'), action);
  console.log(`done in ${((performance.now() - startedAt) / 1000).toFixed(0)} s, nothing left behind`);
}

/** Runs the scenario. With `keep`, a failure leaves the cloud running for inspection. */
async function runOrKeep(session: LabSession, scenario: Scenario, keep: boolean): Promise<void> {
  try {
    await (scenario.run ?? runScenario)(session, scenario);
  } catch (error) {
    if (!keep) throw error;
    console.error(error);
    await keepRunning(session);
  }
}

async function down(): Promise<void> {
  const pid = holder();
  if (pid !== null) process.kill(pid, 'SIGTERM');
  for (let waited = 0; holder() !== null && waited < 300; waited += 1)
    await new Promise((resolve) => setTimeout(resolve, 100));
  await clearLab();
  release();
  console.log('Removed the lab');
}

const [verb, name] = process.argv.slice(2);
if (verb === 'ls') {
  for (const [scenarioName, { description }] of Object.entries(SCENARIOS))
    console.log(`${scenarioName.padEnd(14)}${description}`);
} else if (skipReason !== null) {
  console.error(`Cannot run the lab on this host: ${skipReason}`);
  process.exitCode = 1;
} else if (verb === 'down') await down();
else if (verb === 'up') await run(scenarioNamed(name), keepRunning);
else {
  const scenario = scenarioNamed(verb);
  await run(scenario, (session) => runOrKeep(session, scenario, name === '--keep'));
}
