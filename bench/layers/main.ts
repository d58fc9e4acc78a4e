/** Times the deployment of one changed line on base layers of several sizes, with both image stores. See README.md. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { writeWebContext } from '../../test/e2e/stack-images.ts';
import { startOperator } from '../../test/vm/stock/operator.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    sizes: { type: 'string', default: '60,600' },
    stores: { type: 'string', default: 'classic,containerd' },
    belt: { type: 'string', default: process.env['BELT'] ?? path.join(import.meta.dirname, '../../dist/belt.cjs') },
  },
});
const PORT = 5062;
const PEER_IMAGE = `127.0.0.1:${PORT}/belt-bench-layers`;
const SERVICES = ['jobs', 'web', 'worker'];
const TARGET = 1.15;

type Env = Record<string, string | undefined>;
type Result = Record<'belt' | 'peer' | 'save' | 'memoryMb', number>;

const operator = await startOperator();
const at = (...names: string[]): string => path.join(operator.home, ...names);
/** Both use the operator's client with BuildKit, and differ only in the engine. */
const ENGINES: Record<string, Env> = {
  classic: { ...operator.env, DOCKER_HOST: process.env['DOCKER_HOST'] },
  containerd: operator.env,
};
const registries: ChildProcess[] = [];

function shell(command: string, folder: string, env: Env = process.env): string {
  const script = `belt() { $ENTER_NETWORK '${process.execPath}' -r '${at('peak.cjs')}' '${values.belt}' "$@"; }; ${command}`;
  return execFileSync('sh', ['-ec', script], { cwd: at(folder), env, encoding: 'utf8', stdio: 'pipe' }).trim();
}

function seconds(command: string, env: Env): number {
  const began = performance.now();
  shell(command, 'project', env);
  return (performance.now() - began) / 1000;
}

/** An adopted server requires no engine on this computer, so each deployment can use another one. */
function createServer(): void {
  shell('belt cluster new --driver docker layers; belt create --image debian-13-docker 1gb vps', 'provider');
  const [{ publicIpv4 }] = JSON.parse(shell('belt ls --json', 'provider'));
  copyFileSync(at('provider/.belt/layers/ssh_key'), operator.keyFile);
  copyFileSync(at('provider/.belt/layers/ssh_key.pub'), `${operator.keyFile}.pub`);
  shell('for _ in 1 2 3 4 5 6; do belt exec vps -- systemctl start docker && exit; done; false', 'provider');
  shell(`belt swarm adopt --yes root@${publicIpv4}`, 'project', operator.env);
}

/** On a user's computer, belt and the engine share a loopback. So belt runs in the network of the engine's container. */
function shareLoopback(): void {
  const [{ id }] = JSON.parse(shell('belt ls --json', 'provider'));
  const container = path.basename(operator.home);
  const networks = shell(`docker inspect -f '{{json .NetworkSettings.Networks}}' ${id}`, 'provider');
  const [network] = Object.keys(JSON.parse(networks));
  shell(`docker network disconnect none ${container}; docker network connect ${network} ${container}`, 'provider');

  const pid = shell(`docker inspect -f '{{.State.Pid}}' ${container}`, 'provider');
  ENGINES['containerd'] = { ...operator.env, ENTER_NETWORK: `nsenter -t ${pid} -n` };
}

/** Engines use plain HTTP only for a loopback address, so each gets its own registry on the same files. */
function startRegistries(): void {
  const storage = { filesystem: { rootdirectory: at('registry') } };
  writeFileSync(at('registry.yml'), JSON.stringify({ version: '0.1', storage, http: { addr: `127.0.0.1:${PORT}` } }));

  const [{ id }] = JSON.parse(shell('belt ls --json', 'provider'));
  const pids = shell(`docker inspect -f '{{.State.Pid}}' ${id} ${path.basename(operator.home)}`, 'provider').split(
    '\n',
  );
  for (const pid of [...pids, String(process.pid)])
    registries.push(
      spawn('nsenter', ['-t', pid, '-n', 'docker-registry', 'serve', at('registry.yml')], { stdio: 'ignore' }),
    );
}

function writeProject(megabytes: number): void {
  writeWebContext(at('project/app'), 'page');
  shell(`head -c ${megabytes}M /dev/urandom >app/base`, 'project');
  appendFileSync(at('project/app/Dockerfile'), 'COPY base /base\nCOPY line /line\n');

  for (const [file, source] of Object.entries({
    'compose.yaml': { build: 'app' },
    'peer.yaml': { image: PEER_IMAGE },
  })) {
    const service = { ...source, stop_signal: 'SIGKILL', deploy: { endpoint_mode: 'dnsrr' } };
    const services = Object.fromEntries(SERVICES.map((name) => [name, service]));
    writeFileSync(at('project', file), JSON.stringify({ services }));
  }
}

function measureRound(env: Env, onServer: string): Result {
  const change = 'date +%N >app/line';
  const belt = seconds(`${change}; belt deploy belt-layers --yes --healthy-for 5s`, env);
  const memoryMb = Number(readFileSync(at('peak'), 'utf8')) / 1024;
  if (shell('belt service exec belt-layers_web -- cat /line', 'project', env) !== shell('cat app/line', 'project'))
    throw new Error('The service does not run the changed line');

  const save = seconds('docker save belt-layers-web | cat >/dev/null', env);
  const push = `docker build -qt ${PEER_IMAGE} app; docker push -q ${PEER_IMAGE}`;
  const peer = seconds(`${change}; ${push}\n${onServer}\ndocker stack deploy --detach=false -c peer.yaml peer`, env);
  return { belt, peer, save, memoryMb };
}

/** The medians, without the first round, which uploads the base layer. */
function measure(store: string, megabytes: number): Result {
  const env = ENGINES[store] ?? {};
  writeProject(megabytes);
  const onServer = shell('belt env vps', 'project', env);
  const rounds = Array.from({ length: Number(values.rounds) + 1 }, () => measureRound(env, onServer)).slice(1);

  const median = (key: keyof Result): number =>
    rounds.map((one) => one[key]).toSorted((a, b) => a - b)[rounds.length >> 1] ?? 0;
  const result = { belt: median('belt'), peer: median('peer'), save: median('save'), memoryMb: median('memoryMb') };
  console.log(
    `${store}, ${megabytes} MB: belt ${result.belt.toFixed(1)} s with ${result.memoryMb.toFixed(0)} MB of memory, push and stack deploy ${result.peer.toFixed(1)} s, docker save ${result.save.toFixed(1)} s`,
  );
  return result;
}

for (const folder of ['provider', 'project']) mkdirSync(at(folder));
writeFileSync(
  at('peak.cjs'),
  `process.on('exit', () => require('fs').writeFileSync('${at('peak')}', String(process.resourceUsage().maxRSS)));`,
);
try {
  createServer();
  shareLoopback();
  startRegistries();
  for (const store of values.stores.split(',')) {
    const results = values.sizes.split(',').map((size) => measure(store, Number(size)));
    const [small] = results;
    const large = results.at(-1);
    if (small === undefined || large === undefined) continue;

    console.log(`${store}: ratio ${(large.belt / small.belt).toFixed(2)}, target ${TARGET}`);
  }
  console.log(`load average: ${loadavg().join(', ')}`);
} finally {
  for (const registry of registries) registry.kill();
  const own = 'docker images -q --filter label=com.docker.compose.project=belt-layers';
  shell(`docker kill ${path.basename(operator.home)} || :`, 'provider');
  shell(
    `docker rmi -f $(${own}; docker images -q ${PEER_IMAGE}) || :; belt cluster rm layers --yes --force || :`,
    'provider',
  );
  await operator.close();
}
