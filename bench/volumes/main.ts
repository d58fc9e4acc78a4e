/** Compares `belt volume move` with plain rsync between two real engines. See README.md. */
import { exec, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';

import { writeWebContext } from '../../test/e2e/stack-images.ts';
import { describeRatios, median } from '../ratios.ts';

const BELT = fileURLToPath(new URL('../../dist/belt.cjs', import.meta.url));
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    gb: { type: 'string', default: '1' },
    'large-gb': { type: 'string', default: '10' },
    downtime: { type: 'boolean', default: false },
    mbit: { type: 'string' },
    pause: { type: 'boolean', default: false },
  },
});
const DATA = '/var/lib/docker/volumes/bench_data/_data';
const TICK = "trap 'exit 0' TERM; while :; do cut -d' ' -f1 /proc/uptime >>/data/ticks; sleep 0.1; done";
const folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-volumes-'));
let [from, to] = ['node1', 'mg0'];
let prefix = '';

async function shell(command: string): Promise<string> {
  const script = `belt() { "${BELT}" "$@" </dev/null; }; ${command}`;
  return (await promisify(exec)(script, { cwd: folder, timeout: 1_800_000, maxBuffer: 1e8 })).stdout.trim();
}

const on = (machine: string, script: string): Promise<string> =>
  shell(`docker exec ${prefix}${machine} sh -c '${script}'`);
const uptime = (): number => Number.parseFloat(readFileSync('/proc/uptime', 'utf8'));

/** The peak memory of the CLI, and of the helpers and agents of all machines on this computer, in MB. */
function samplePeaks(cli: number | undefined, peaks: Record<string, number>): void {
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name)))
    try {
      const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      const own = Number(pid) === cli ? 'CLI' : /^rsync/.test(command) ? 'rsync' : null;
      const name =
        own ?? (command.startsWith('/opt/belt/node') ? (command.includes('belt-agent') ? 'agent' : 'tunnel') : null);
      if (name === null) continue;
      const mb = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0) / 1024;
      peaks[name] = Math.max(peaks[name] ?? 0, Math.round(mb));
    } catch {
      // The process has ended.
    }
}

async function measure(...args: string[]): Promise<{ start: number; seconds: number; peaks: string }> {
  const start = uptime();
  const child = spawn(BELT, args, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
  const peaks: Record<string, number> = {};
  const timer = setInterval(() => samplePeaks(child.pid, peaks), 500);
  const [code] = await once(child, 'exit');
  clearInterval(timer);
  if (code !== 0) throw new Error(`belt ${args.join(' ')} exited with ${code}`);
  return { start, seconds: uptime() - start, peaks: JSON.stringify(peaks) };
}

async function plainRsync(): Promise<{ rsync: number; synced: number }> {
  const address = await shell(`belt ip ${to}`);
  const start = uptime();
  await on(
    from,
    `rsync -a -e "ssh -i /root/key -o StrictHostKeyChecking=no" ${DATA}/ ${address}:/var/lib/docker/plain/`,
  );
  const rsync = uptime() - start;
  await on(to, 'sync -f /var/lib/docker/plain');
  const synced = uptime() - start;
  await on(to, 'rm -r /var/lib/docker/plain && sync');
  return { rsync, synced };
}

async function move(): Promise<{ whole: number; beforeStop: number; downtime: number; peaks: string }> {
  const { start, seconds, peaks } = await measure('volume', 'move', 'bench_data', to);
  const ticks = (await on(to, `sleep 1; cat ${DATA}/ticks`))
    .split('\n')
    .map(Number)
    .filter((tick) => tick >= start);
  const gaps = ticks.slice(1).map((tick, at) => tick - (ticks[at] ?? 0));
  const downtime = Math.max(...gaps);
  await shell(`belt volume rm bench_data --node ${from} --yes && sync`);
  [from, to] = [to, from];
  return { whole: seconds, beforeStop: (ticks[gaps.indexOf(downtime)] ?? 0) - start, downtime, peaks };
}

async function fill(gb: string): Promise<void> {
  const write = `[ -e ${DATA}/$n ] || { if [ $n -le 20 ]; then head -c 50000000 /dev/urandom; else cat ${DATA}/$((n - 20)); fi >${DATA}/$n; }`;
  await on(from, `for n in $(seq ${Number(gb) * 20}); do ${write}; done; sync`);
}

async function setUp(): Promise<void> {
  const groups = {
    managers: { role: 'manager', topology: '1/1', regions: ['a'], size: '2gb', names: 'mg[0:9]' },
    workers: { count: 1, regions: ['a'], size: '2gb', names: 'node[1:9]' },
  };
  writeFileSync(
    path.join(folder, 'belt.cluster.yml'),
    JSON.stringify({ cluster: 'bench-volumes', driver: 'docker', image: 'debian-13-docker', groups }),
  );
  const app = { build: '.', image: 'belt-bench-volumes', command: ['sh', '-c', TICK], volumes: ['data:/data'] };
  writeFileSync(
    path.join(folder, 'compose.yaml'),
    JSON.stringify({ name: 'bench', services: { app }, volumes: { data: {} } }),
  );
  writeWebContext(folder, '');
  await shell('belt apply --yes && belt deploy --build --healthy-for 1s');
  const { body } = JSON.parse(readFileSync(path.join(folder, '.belt/bench-volumes/state.json'), 'utf8'));
  prefix = `belt-${body.cluster.id.slice(0, 8)}-`;
  await shell("ssh-keygen -q -t ed25519 -N '' -f key");
  for (const machine of [from, to]) {
    await shell(`docker cp key ${prefix}${machine}:/root/key`);
    await on(
      machine,
      'ssh-keygen -y -f /root/key >>/root/.ssh/authorized_keys && apt-get update && apt-get install -qy --no-install-recommends rsync',
    );
    if (values.mbit !== undefined)
      await on(machine, `tc qdisc add dev eth0 root tbf rate ${values.mbit}mbit burst 1mb latency 20ms`);
  }
  // The other node gets the image, as it would have from any earlier deployment.
  await move();
}

async function compareWithRsync(): Promise<void> {
  await fill(values.gb);
  const rounds = [];
  for (let round = 0; round < Number(values.rounds); round += 1) {
    rounds.push({ ...(await plainRsync()), ...(await move()) });
    console.log(rounds.at(-1));
  }
  const floor = median(rounds.map(({ rsync }) => rsync));
  for (const key of ['rsync', 'synced', 'beforeStop', 'downtime', 'whole'] as const) {
    const value = median(rounds.map((round) => round[key]));
    console.log(`${key}: ${value.toFixed(1)} s (${(value / floor).toFixed(2)} times rsync)`);
  }
  console.log('backup', await measure('backup', 'create'));
  console.log('restore', await measure('backup', 'restore', '--volume', 'bench_data', '--overwrite', '--yes'));
  if (Number(values['large-gb']) > 0) {
    await fill(values['large-gb']);
    console.log(`${values['large-gb']} GB`, await move());
  }
}

async function downtimes(size: string): Promise<number[]> {
  const seconds: number[] = [];
  for (let round = 0; round < Number(values.rounds); round += 1) {
    const { whole, downtime } = await move();
    console.log(`${size}: ${downtime.toFixed(2)} s of downtime in a move of ${whole.toFixed(1)} s`);
    seconds.push(downtime);
  }
  return seconds;
}

async function compareDowntimes(): Promise<void> {
  await on(from, `head -c 10000000 /dev/urandom >${DATA}/small`);
  const small = await downtimes('10 MB');
  await fill(values['large-gb']);
  const large = await downtimes(`${values['large-gb']} GB`);
  console.log(
    `downtime: ${describeRatios(
      large.map((one) => one / median(small)),
      'that of 10 MB',
    )}`,
  );
}

try {
  await setUp();
  if (values.pause) {
    console.log('Press Enter to start');
    await once(process.stdin, 'data');
    process.stdin.destroy();
  }
  await (values.downtime ? compareDowntimes() : compareWithRsync());
} finally {
  await shell('belt cluster rm --yes --force bench-volumes; docker image rm -f belt-bench-volumes').catch(
    console.error,
  );
  rmSync(folder, { recursive: true, force: true });
}
