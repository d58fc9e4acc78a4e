/** Scenario steps that destroy the machines of a mesh swarm and restore it from a backup with one command. */
import { inspect, isDeepStrictEqual } from 'node:util';

import { until } from '../e2e/stage.ts';
import { STAMPED, stepTimes } from '../e2e/step-times.ts';
import { checkPaths, fetched, nodeAddresses, quoted } from './checks.ts';
import type { Stage } from './stage.ts';

const OWN_TASKS = 'sudo docker ps --no-trunc -q --filter label=com.docker.swarm.service.name=web';

/** Lists the service's containers with their nodes. */
async function containers(stage: Stage, nodes: readonly string[]): Promise<string[]> {
  const { stdout } = await stage.quietly(`exec --json ${nodes.join(' ')} -- ${quoted(OWN_TASKS)}`);
  const answers = JSON.parse(stdout) as { name: string; stdout: string }[];
  return answers.flatMap(({ name, stdout: id }) => (id === '' ? [] : [`${name} ${id.trim()}`])).sort();
}

/** Runs the restore. Prints the duration of each step and the time until the service runs on every node. */
async function restored(stage: Stage, line: string, nodes: readonly string[]): Promise<void> {
  const began = Date.now();
  const since = (): number => (Date.now() - began) / 1000;
  const output = await stage.quietly(`${line} --progress json ${STAMPED}`);
  const total = since();
  const { shown, rest } = stepTimes(output.stderr, began, total);
  stage.say([`belt ${line}   exit ${output.code}, ${total.toFixed(1)} s`, ...shown, output.stdout].join('\n'));
  if (output.code !== 0) throw new Error(`belt ${line}: exit ${output.code}`);
  const count = "--host mg0 docker service ls --format '{{.Replicas}}'";
  await until('the service runs on every node', 240_000, async () => {
    const { stdout } = await stage.quietly(count);
    if (stdout.trim() === `${nodes.length}/${nodes.length}`) return true;
    // Polling without a pause would starve fifteen engines on two CPUs.
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return false;
  });
  const all = rest + since() - total;
  stage.say(`from the command to all services: ${all.toFixed(0)} s excluding machine creation and engine installation`);
}

async function sameAddresses(stage: Stage, before: ReadonlyMap<string, string>): Promise<void> {
  const after = await nodeAddresses(stage);
  if (!isDeepStrictEqual(after, before))
    throw new Error(`Node addresses changed from ${inspect(before)} to ${inspect(after)}`);
}

/** Destroys all managers. The workers' containers must keep running during the restore. */
export async function loseManagers(stage: Stage): Promise<void> {
  const [nodes, before] = [await stage.nodes(), await nodeAddresses(stage)];
  const [managers, workers] = ['mg', 'node'].map((kind) => nodes.filter((name) => name.startsWith(kind)));
  if (managers === undefined || workers === undefined) return;
  const ran = await containers(stage, workers);
  await stage.belt('swarm backup');
  await stage.belt(`rm ${managers.join(' ')} --yes --force`);
  await stage.lab.settled();
  await restored(stage, 'swarm restore latest --create --yes', nodes);
  const runs = await containers(stage, workers);
  if (!isDeepStrictEqual(runs, ran)) throw new Error(`Containers changed from ${inspect(ran)} to ${inspect(runs)}`);
  await sameAddresses(stage, before);
  await fetched(stage, nodes, 240_000);
}

/** Destroys every machine. The restore must preserve the node addresses and the secret. */
export async function loseEverything(stage: Stage): Promise<void> {
  const [nodes, before] = [await stage.nodes(), await nodeAddresses(stage)];
  await stage.belt('swarm backup');
  await stage.belt(`rm ${nodes.join(' ')} --yes --force`);
  await stage.lab.settled();
  await restored(stage, 'swarm restore latest --create --yes', nodes);
  await sameAddresses(stage, before);
  await fetched(stage, nodes, 240_000);
}

/** Also loses the operator's computer. Another user restores with a backup, its key and cloud credentials. */
export async function loseFolder(stage: Stage): Promise<void> {
  const [nodes, before] = [await stage.nodes(), await nodeAddresses(stage)];
  await stage.belt('swarm backup b.age');
  await stage.typed('cp .belt/*/backup.key my.key');
  await stage.belt(`rm ${nodes.join(' ')} --yes --force`);
  await stage.lab.settled();
  const other = stage.elsewhere(['b.age', 'my.key']);
  try {
    await other.typed('id; ls -lA');
    await restored(other, 'swarm restore b.age --identity my.key --create --yes', nodes);
    await sameAddresses(other, before);
    await fetched(other, nodes, 240_000);
    await checkPaths(other);
    await other.belt('swarm status');
  } finally {
    other.close();
  }
}
