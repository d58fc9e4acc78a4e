/**
 * `npm run test:lab -- SCENARIO` runs a scenario in a simulated cloud; `--keep` keeps the lab after a failure.
 * `up SCENARIO` starts the cloud for manual use, until Ctrl-C or `down` in another terminal. `down` removes the
 * leftovers of any lab. `ls` lists the scenarios.
 */
import { writeFileSync } from 'node:fs';

import { skipReason } from '../e2e/stage.ts';
import { holder, release } from './claim.ts';
import { clearLab, Lab } from './lab.ts';
import { runScenario } from './run-scenario.ts';
import { perform, type Scenario, SCENARIOS } from './scenarios.ts';
import type { Stage } from './stage.ts';

const USAGE = 'usage: npm run test:lab -- SCENARIO [--keep] | up SCENARIO | down | ls';

function scenarioNamed(name: string | undefined): Scenario {
  const found = Object.entries<Scenario>(SCENARIOS).find(([scenarioName]) => scenarioName === name)?.[1];
  if (found !== undefined) return found;
  console.error(
    `${name === undefined ? USAGE : `no scenario ${name}`}; available: ${Object.keys(SCENARIOS).join(', ')}`,
  );
  process.exit(2);
}

/** Prints instructions for manual use, and waits for a signal. */
async function handOver(stage: Stage): Promise<void> {
  const lines = Object.entries(stage.env).map(([key, value]) => `export ${key}='${value}'`);
  writeFileSync(`${stage.folder}/env`, `${lines.join('\n')}\n`);
  console.log(`The cloud is running. In another terminal:\n  cd ${stage.folder} && . ./env\nCtrl-C removes it.`);
  await new Promise<void>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => resolve());
  });
}

async function run(scenario: Scenario, action: (stage: Stage) => Promise<void>): Promise<void> {
  const began = performance.now();
  await perform(scenario, await Lab.open(scenario.isPlain && 'plain'), action);
  console.log(`done in ${((performance.now() - began) / 1000).toFixed(0)} s, nothing left behind`);
}

/** Runs the scenario. With `keep`, a failure leaves the cloud running for inspection. */
async function runOrKeep(stage: Stage, scenario: Scenario, keep: boolean): Promise<void> {
  try {
    await (scenario.play ?? runScenario)(stage, scenario);
  } catch (error) {
    if (!keep) throw error;
    console.error(error);
    await handOver(stage);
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
  for (const [scenarioName, { about }] of Object.entries(SCENARIOS)) console.log(`${scenarioName.padEnd(14)}${about}`);
} else if (skipReason !== null) {
  console.error(`Cannot run the lab on this host: ${skipReason}`);
  process.exitCode = 1;
} else if (verb === 'down') await down();
else if (verb === 'up') await run(scenarioNamed(name), handOver);
else {
  const scenario = scenarioNamed(verb);
  await run(scenario, (stage) => runOrKeep(stage, scenario, name === '--keep'));
}
