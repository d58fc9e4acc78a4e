/**
 * Measures what the data record costs on six real engines: `swarm status` and a no-change deployment beside the build
 * in `--baseline`, and `volume ls` with a tenth of `--volumes` and with all of them.
 */
import assert from 'node:assert';
import { exec } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';

const BELT = fileURLToPath(new URL('../../dist/belt.cjs', import.meta.url));
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '15' },
    volumes: { type: 'string', default: '10000' },
    baseline: { type: 'string', default: BELT },
  },
});
const WORKERS = 5;
const folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-data-'));
const FILES = {
  'belt.cluster.yml': `cluster: bench-data
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }
  workers: { count: ${WORKERS}, size: 1gb, names: 'node[1:9]' }`,
  Dockerfile: 'FROM scratch\nCOPY busybox /sh\nVOLUME /data\nCMD ["/sh", "-c", "echo 1 >/data/row; sleep 99999"]',
  'compose.yaml': `services:
  db: { build: ., image: belt-bench-data, volumes: [rows:/data], deploy: { placement: { constraints: [node.hostname==mg0] } } }
  web: { image: belt-bench-data, deploy: { placement: { constraints: [node.role==manager] } } }
volumes: { rows: {} }`,
};

async function run(command: string, program = BELT): Promise<string> {
  const options = { cwd: folder, timeout: 900_000, maxBuffer: 1e8 };
  return (await promisify(exec)(`"${process.execPath}" "${program}" ${command} </dev/null`, options)).stdout;
}

/** The median time of each run in ms. The runs take turns, so that they share any disturbance. */
async function medians(rounds: number, ...runs: (() => Promise<unknown>)[]): Promise<number[]> {
  const times = runs.map((): number[] => []);
  for (let round = 0; round < rounds; round += 1)
    for (const [index, one] of runs.entries()) {
      const started = performance.now();
      await one();
      times[index]?.push(performance.now() - started);
    }
  return times.map((all) => Math.round(all.toSorted((a, b) => a - b)[all.length >> 1] ?? 0));
}

async function compare(own: string): Promise<void> {
  const [now = 0, before = 0] = await medians(
    Number(values.rounds),
    () => run(own),
    () => run(own, values.baseline),
  );
  console.log(`${own}: ${now} ms, baseline ${before} ms (${(now / before).toFixed(2)})`);
}

async function listVolumes(total: number): Promise<void> {
  // Docker adopts the directories when it starts, which is much faster than a request for each volume.
  const paths = `$(seq -f "/var/lib/docker/volumes/$(hostname)-%g/_data/files" ${total / WORKERS})`;
  await run(`exec 'node[1:${WORKERS}]' -- sh -c 'mkdir -p ${paths} && systemctl restart docker'`);
  // A move to the same node only fills in the record.
  await run('volume move shop_rows mg0');
  assert(JSON.parse(await run('volume ls --json')).length >= total);
  console.log(
    `volume ls with ${total} volumes: ${await medians(Math.min(3, Number(values.rounds)), () => run('volume ls'))} ms`,
  );
}

try {
  for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(folder, name), text);
  copyFileSync('/bin/busybox', path.join(folder, 'busybox'));
  await run('apply --yes');
  const deploy = 'deploy shop --healthy-for 1s';
  await run(deploy, values.baseline);
  const tasks = await run('stack ps shop --json');
  await run(deploy);
  assert.equal(await run('stack ps shop --json'), tasks, "The baseline's tasks were restarted");
  await compare('swarm status');
  await compare(deploy);
  for (const share of [0.1, 1]) await listVolumes(Number(values.volumes) * share);
  await compare('swarm status');
} finally {
  await run('cluster rm bench-data --yes --force');
  rmSync(folder, { recursive: true, force: true });
}
