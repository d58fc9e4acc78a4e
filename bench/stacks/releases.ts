/** Measures deployments without changes and of one layer beside an earlier build, and what each wave adds. See README.md. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { writeWebContext } from '../../test/e2e/stack-images.ts';

const BUILT = path.join(import.meta.dirname, '../../dist/belt.cjs');
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '9' },
    belt: { type: 'string', default: BUILT },
    baseline: { type: 'string', default: BUILT },
    files: { type: 'string', default: '500' },
    project: { type: 'string' },
  },
});
const folder = values.project ?? mkdtempSync(path.join(tmpdir(), 'belt-bench-releases-'));
const [IMAGE, WAVES] = ['belt-bench-releases', 4];
const DEPLOY = 'deploy -c waves/compose.yaml --healthy-for 3s --json';

const run = (command: string, program = values.belt): string =>
  execFileSync(program, command.split(' '), { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? 0;

function write(edition: number): void {
  const services = Array.from({ length: WAVES }, (_, at) => [
    `s${at}`,
    {
      image: IMAGE,
      stop_signal: 'SIGKILL',
      environment: { EDITION: edition },
      secrets: ['key'],
      healthcheck: { test: 'true', interval: '2s' },
      deploy: { endpoint_mode: 'dnsrr' },
      ...(at === 0 ? { build: '.' } : { depends_on: { [`s${at - 1}`]: { condition: 'service_healthy' } } }),
    },
  ]);
  const file = { services: Object.fromEntries(services), secrets: { key: { file: 'index.html' } } };
  writeFileSync(path.join(folder, 'waves/compose.yaml'), JSON.stringify(file));
}

function measureUnchanged(): void {
  run(DEPLOY, values.baseline);
  const times: [number[], number[]] = [[], []];
  for (let round = 0; round <= Number(values.rounds); round += 1)
    for (const [at, program] of [values.belt, values.baseline].entries()) {
      const began = performance.now();
      if (JSON.parse(run(DEPLOY, program)).release !== 1) throw new Error(`${program} changed the stack`);
      if (round > 0) times[at]?.push(performance.now() - began);
    }
  const [own = 0, baseline = 0] = times.map(median);
  console.log(`no change: ${own.toFixed(0)} ms, baseline ${baseline.toFixed(0)} ms (${(own / baseline).toFixed(2)})`);
}

/** The CPU time of the child processes that have ended, which Linux counts in hundredths of a second. */
function childCpuMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

/** Replaces the last layer of an image whose base has 20 MB. The new layer has `--files` files of 4 KB. */
function measureOneLayer(): void {
  const at = (name: string): string => path.join(folder, 'waves', name);
  writeFileSync(
    at('compose.yaml'),
    JSON.stringify({ services: { s0: { image: IMAGE, stop_signal: 'SIGKILL', deploy: { endpoint_mode: 'dnsrr' } } } }),
  );
  writeFileSync(at('base'), randomBytes(20e6));
  appendFileSync(at('Dockerfile'), 'COPY base /base\nCOPY app /app\n');
  mkdirSync(at('app'));

  const sides = [values.belt, values.baseline].map((program) => ({
    program,
    wall: [] as number[],
    cpu: [] as number[],
  }));
  for (let round = 0; round <= Number(values.rounds); round += 1)
    for (const { program, wall, cpu } of round % 2 === 0 ? sides : sides.toReversed()) {
      for (let file = 0; file < Number(values.files); file += 1)
        writeFileSync(at(`app/${file}`), randomBytes(2048).toString('hex'));
      run(`build -q -t ${IMAGE} waves`, 'docker');
      const cpuBefore = childCpuMs();
      const began = performance.now();
      run(`${DEPLOY} --yes`, program);
      wall.push(performance.now() - began);
      cpu.push(childCpuMs() - cpuBefore);
    }

  for (const kind of ['wall', 'cpu'] as const) {
    const [own = 0, baseline = 0] = sides.map((side) => median(side[kind].slice(1)));
    console.log(
      `one layer, ${kind}: ${own.toFixed(0)} ms, baseline ${baseline.toFixed(0)} ms (${(own / baseline).toFixed(2)})`,
    );
  }
  console.log(`load average: ${loadavg().join(', ')}`);
}

/** A wave adds the time from its dependency's healthy task to the creation of its own, by Docker's timestamps. */
function measureWaves(): void {
  run(DEPLOY);
  const ids = (JSON.parse(run('stack ps waves --json')) as { id: string }[]).map(({ id }) => id);
  const tasks = JSON.parse(run(`docker inspect ${ids.join(' ')}`)) as {
    CreatedAt: string;
    Status: { Timestamp: string };
  }[];
  const gaps = tasks
    .slice(1)
    .map(({ CreatedAt }, at) => Date.parse(CreatedAt) - Date.parse(tasks[at]?.Status.Timestamp ?? ''));
  const start = median(tasks.map(({ CreatedAt, Status }) => Date.parse(Status.Timestamp) - Date.parse(CreatedAt)));
  console.log(`waves add ${gaps.join(', ')} ms to a start of ${start} ms (${(median(gaps) / start).toFixed(2)})`);
}

try {
  if (values.project === undefined) {
    const groups = "groups: { managers: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:9]' } }";
    writeFileSync(
      path.join(folder, 'belt.cluster.yml'),
      `cluster: waves\ndriver: docker\nimage: debian-13-docker\n${groups}\n`,
    );
    run('apply --yes', values.baseline);
  }
  writeWebContext(path.join(folder, 'waves'), 'waves');
  write(1);
  measureUnchanged();
  write(2);
  measureWaves();
  measureOneLayer();
} finally {
  run(values.project === undefined ? 'cluster rm waves --yes --force' : 'stack rm waves --yes');
  run(`image rm -f ${IMAGE}`, 'docker');
  rmSync(values.project === undefined ? folder : path.join(folder, 'waves'), { recursive: true });
}
