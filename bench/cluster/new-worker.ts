/** The time from the command that adds a worker until a task runs on that worker. */
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

import { writeWebContext } from '../../test/e2e/stack-images.ts';
import type { Project, Timing } from './project.ts';
import { BOOT_MS } from './slow-cloud.ts';

const IMAGE = 'belt-bench-worker';
const ATTEMPTS = 30;
const STARTED_AT = "docker ps -q | xargs -r docker inspect --format '{{.State.StartedAt}}'";

type Pair = readonly [boot: Timing, belt: Timing];

/** Forms one swarm, and adds `count` workers to it one after the other. */
export async function timeNewWorkers(project: Project, count: number): Promise<Pair[]> {
  const services = { app: { build: 'app', image: IMAGE, deploy: { mode: 'global' } } };
  writeFileSync(`${project.folder}/compose.yaml`, JSON.stringify({ name: 'bench', services }));
  writeWebContext(`${project.folder}/app`, '');
  await project.time('apply', '--yes');
  await project.time('deploy', '--build', '--healthy-for', '1s');
  await project.run('docker', ['image', 'rm', '--force', IMAGE]);

  const pairs: Pair[] = [];
  for (let number = 1; number <= count; number += 1) pairs.push(await timeNewWorker(project, number));
  return pairs;
}

async function timeNewWorker(project: Project, number: number): Promise<Pair> {
  const start = Date.now();
  const command = await project.time('group', 'scale', `workers=${number}`, '--yes');

  // The container records its own start, so a slow poll does not change the result.
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    await sleep(3_000);
    const [startedAt] =
      /\d{4}-\S+Z/.exec(await project.belt('exec', `node${number}`, '--', 'sh', '-c', STARTED_AT)) ?? [];
    if (startedAt !== undefined)
      return [
        { seconds: BOOT_MS / 1000 },
        { seconds: (Date.parse(startedAt) - start) / 1000, phases: { command: command.seconds } },
      ];
  }
  throw new Error('No task started on the new worker');
}
