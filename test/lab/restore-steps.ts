/** Scenario steps that destroy the machines of a mesh swarm and restore it from a backup with one command. */
import { inspect, isDeepStrictEqual } from 'node:util';

import { until } from '../e2e/stage.ts';
import { TIMESTAMP_STDERR, stepTimes } from '../e2e/step-times.ts';
import { checkPaths, waitForOverlayTraffic, nodeAddresses, quoted } from './checks.ts';
import type { LabSession } from './session.ts';

const OWN_TASKS = 'sudo docker ps --no-trunc -q --filter label=com.docker.swarm.service.name=web';

/** Lists the service's containers with their nodes. */
async function containers(session: LabSession, nodes: readonly string[]): Promise<string[]> {
  const { stdout } = await session.beltQuietly(`exec --json ${nodes.join(' ')} -- ${quoted(OWN_TASKS)}`);
  const results = JSON.parse(stdout) as { name: string; stdout: string }[];
  return results.flatMap(({ name, stdout: id }) => (id === '' ? [] : [`${name} ${id.trim()}`])).sort();
}

/** Runs the restore. Prints the duration of each step and the time until the service runs on every node. */
async function runRestore(session: LabSession, command: string, nodes: readonly string[]): Promise<void> {
  const startedAt = Date.now();
  const since = (): number => (Date.now() - startedAt) / 1000;
  const output = await session.beltQuietly(`${command} --progress json ${TIMESTAMP_STDERR}`);
  const total = since();
  const { summary, remainingSeconds } = stepTimes(output.stderr, startedAt, total);
  session.comment(
    [`belt ${command}   exit ${output.code}, ${total.toFixed(1)} s`, ...summary, output.stdout].join('\n'),
  );
  if (output.code !== 0) throw new Error(`belt ${command}: exit ${output.code}`);
  const count = "--host mg0 docker service ls --format '{{.Replicas}}'";
  await until('the service runs on every node', 240_000, async () => {
    const { stdout } = await session.beltQuietly(count);
    if (stdout.trim() === `${nodes.length}/${nodes.length}`) return true;
    // Polling without a pause would starve fifteen engines on two CPUs.
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return false;
  });
  const all = remainingSeconds + since() - total;
  session.comment(
    `from the command to all services: ${all.toFixed(0)} s excluding machine creation and engine installation`,
  );
}

async function expectSameAddresses(session: LabSession, before: ReadonlyMap<string, string>): Promise<void> {
  const after = await nodeAddresses(session);
  if (!isDeepStrictEqual(after, before))
    throw new Error(`Node addresses changed from ${inspect(before)} to ${inspect(after)}`);
}

/** Destroys all managers. The workers' containers must keep running during the restore. */
export async function loseManagers(session: LabSession): Promise<void> {
  const [nodes, before] = [await session.nodes(), await nodeAddresses(session)];
  const [managers, workers] = ['mg', 'node'].map((kind) => nodes.filter((name) => name.startsWith(kind)));
  if (managers === undefined || workers === undefined) return;
  const containersBefore = await containers(session, workers);
  await session.belt('backup create');
  await session.belt(`rm ${managers.join(' ')} --yes --force`);
  await session.lab.settled();
  await runRestore(session, 'backup restore latest --create --yes', nodes);
  const containersAfter = await containers(session, workers);
  if (!isDeepStrictEqual(containersAfter, containersBefore))
    throw new Error(`Containers changed from ${inspect(containersBefore)} to ${inspect(containersAfter)}`);
  await expectSameAddresses(session, before);
  await waitForOverlayTraffic(session, nodes, 240_000);
}

/** Destroys every machine. The restore must preserve the node addresses and the secret. */
export async function loseEverything(session: LabSession): Promise<void> {
  const [nodes, before] = [await session.nodes(), await nodeAddresses(session)];
  await session.belt('backup create');
  await session.belt(`rm ${nodes.join(' ')} --yes --force`);
  await session.lab.settled();
  await runRestore(session, 'backup restore latest --create --yes', nodes);
  await expectSameAddresses(session, before);
  await waitForOverlayTraffic(session, nodes, 240_000);
}

/** Also loses the operator's computer. Another user restores with a backup, its key and cloud credentials. */
export async function loseFolder(session: LabSession): Promise<void> {
  const [nodes, before] = [await session.nodes(), await nodeAddresses(session)];
  await session.belt('backup create --to safe');
  await session.runShell('cp .belt/*/backup.key my.key && tar -cf safe.tar safe');
  await session.belt(`rm ${nodes.join(' ')} --yes --force`);
  await session.lab.settled();
  const other = session.asAnotherUser(['safe.tar', 'my.key']);
  try {
    await other.runShell('id; tar -xf safe.tar; ls -lA');
    await runRestore(other, 'backup restore --from safe --identity my.key --create --yes', nodes);
    await expectSameAddresses(other, before);
    await waitForOverlayTraffic(other, nodes, 240_000);
    await checkPaths(other);
    await other.belt('swarm status');
  } finally {
    other.close();
  }
}
