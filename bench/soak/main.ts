/**
 * Deploys every minute and scrapes every 15 s on two real engines, with the controller sending heartbeats. Prints the
 * memory and open files of the agents and the controller for each quarter of `--minutes`.
 */
import assert from 'node:assert';
import { exec } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    program: { type: 'string', default: fileURLToPath(new URL('../../dist/belt.cjs', import.meta.url)) },
  },
});
const folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-soak-'));
const FILES = {
  'belt.cluster.yml': `cluster: bench-soak
driver: docker
image: debian-13-docker
docker: { share_socket: true }
groups:
  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }
  workers: { count: 1, size: 1gb, names: 'node[1:9]' }`,
  Dockerfile: 'FROM scratch\nCOPY busybox /sh\nCMD ["/sh", "-c", "echo ok >/data/index.html; exec httpd -f -h /data"]',
  'compose.yaml': `services:
  web:
    { build: ., image: belt-bench-soak, init: true, environment: [RELEASE], volumes: [pages:/data], ports: ['8080:80'],
      deploy: { placement: { constraints: [node.role==worker] } } }
volumes: { pages: {} }`,
};
const PROBE = `for p in /proc/[0-9]*; do [ "$(readlink $p/exe)" = /opt/belt/node ] || continue
  kind=$(grep -ao -m1 "belt-agent\\|controller" $p/cmdline | head -n1)
  echo "=$(hostname)/$kind $(grep VmRSS $p/status | tr -dc 0-9) $(ls $p/fd | wc -l) $p"; done`;

async function run(command: string, variables: Record<string, string> = {}): Promise<string> {
  const options = { cwd: folder, timeout: 900_000, maxBuffer: 1e8, env: { ...process.env, ...variables } };
  return (await promisify(exec)(`"${process.execPath}" "${values.program}" ${command} </dev/null`, options)).stdout;
}

const samples: { name: string; quarter: number; mb: number; files: number; pid: string }[] = [];
const median = (all: number[]): number => Math.round(all.toSorted((a, b) => a - b)[all.length >> 1] ?? 0);

try {
  for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(folder, name), text);
  copyFileSync('/bin/busybox', path.join(folder, 'busybox'));
  await run('cluster new bench-soak --driver docker');
  await run('cluster update docker.share_socket=true');
  await run('cluster config --trust --yes');
  await run('apply --yes');
  await run('controller install --yes', { BELT_NOTIFY_HEARTBEAT: `http://${(await run('ip node1')).trim()}:8080/` });
  const [began, totalMs] = [performance.now(), Number(values.minutes) * 60_000];
  let tick = 0;
  for (; performance.now() - began < totalMs; tick += 1) {
    const pause = sleep(15_000);
    await run('metrics');
    if (tick % 4 === 0) {
      await run('deploy shop --healthy-for 1s', { RELEASE: `${tick}` });
      const quarter = Math.min(3, Math.floor((4 * (performance.now() - began)) / totalMs));
      const lines = (await run(`exec mg0 node1 -- sh -c '${PROBE}'`)).matchAll(/=(\S+) (\d+) (\d+) (\S+)/g);
      for (const [, name = '', kb, files, pid = ''] of lines)
        samples.push({ name, quarter, mb: Number(kb) / 1024, files: Number(files), pid });
      assert(samples.length > 0, 'The probe found no process');
    }
    await pause;
  }
  console.log(`${Math.ceil(tick / 4)} deployments, ${tick} scrapes`);
} finally {
  for (const [name, own] of Map.groupBy(samples, (sample) => sample.name)) {
    const quarters = [...Map.groupBy(own, ({ quarter }) => quarter).values()];
    const series = (key: 'mb' | 'files'): string =>
      quarters.map((all) => median(all.map((one) => one[key]))).join(', ');
    console.log(
      `${name}: ${series('mb')} MB; ${series('files')} open files; ${new Set(own.map(({ pid }) => pid)).size - 1} restarts`,
    );
  }
  await run('cluster rm bench-soak --yes --force');
  rmSync(folder, { recursive: true, force: true });
}
