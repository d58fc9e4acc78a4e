/**
 * `npm run suite -- vm`: virtual machines with Debian's cloud kernel form a mesh swarm, and test features that
 * container machines may lack. Requires root, `.ci/engine start` and qemu-system-x86, and takes twenty minutes.
 * `npm run suite -- vm speeds`: two machines serve a published port, and measure the speed of each kind of network.
 * `npm run suite -- vm ubuntu`: an Ubuntu-like machine with 410 MB is bootstrapped from scratch, joins a mesh and runs a
 * service.
 * `npm run suite -- vm nfs`: two machines run the `nfs` stack template, which needs the kernel's NFS client.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import path from 'node:path';

import { commandLine } from '../clouds/command-line.ts';
import { sh, until } from '../e2e/stage.ts';
import { quoted } from '../lab/checks.ts';
import { BELT } from '../lab/session.ts';
import { ensureDisk } from './disk.ts';
import { VirtualMachines } from './machines.ts';
import { deployNfs } from './nfs.ts';
import { OWN_MACHINES } from '../shared-cache.ts';

const MINUTES = 60_000;
const isSpeedTest = process.argv.includes('speeds');
const isUbuntuTest = process.argv.includes('ubuntu');
const isNfsTest = process.argv.includes('nfs');
const isPair = isSpeedTest || isUbuntuTest || isNfsTest;
/** Five emulated machines saturate two slow cores. Docker's managers then miss heartbeats and lose their leader. */
const hasFewCores = availableParallelism() < 4;
const MANAGERS = isPair || hasFewCores ? ['mg0'] : ['mg0', 'mg1', 'mg2'];
const WORKERS = isPair ? ['node1'] : ['node1', 'node2'];
const NODES = [...MANAGERS, ...WORKERS];
/** An emulated machine cannot keep up with heartbeats every 50 ms and a 150 ms timeout. */
const SLOW_RAFT = 'raft: [heartbeatMsMin=1000, heartbeatMsMax=2000, electionMsMin=8000, electionMsMax=16000]\n';
const HOSTS = isUbuntuTest ? 'root@10.77.0.11, ubuntu@10.77.0.12' : `'root@10.77.0.[11:${10 + NODES.length}]'`;
/** The usable memory of a cloud's 512 MB machine can be as low as this. */
const SMALL_MB = 410;
/** Additional reserved memory that simulates a cloud image's daemons (snapd, the cloud's own agent). */
const DAEMONS_MB = 100;
const CONFIG = `driver: generic\nnetwork: ${isNfsTest ? 'private' : 'mesh'}\ngeneric:\n  timeout: 30\n  hosts: [${HOSTS}]\n${SLOW_RAFT}`;
const session = commandLine(CONFIG, { ...OWN_MACHINES, DOCKER_API_VERSION: '1.41', SHELL: '/bin/bash' });
const startedAt = Date.now();
const log = (text: string): void => console.log(`[${((Date.now() - startedAt) / 1000).toFixed(0)} s] ${text}`);

/** Runs a shell command in the operator's folder without checking its exit code. */
const tryShell = (command: string) =>
  sh('bash', ['-c', command], { cwd: session.folder, env: session.env, timeoutMs: 50 * MINUTES });

/** An emulated machine may time out, in which case belt advises rerunning the command. */
const TRIES = 12;

async function belt(command: string): Promise<string> {
  for (let left = TRIES; ; left -= 1) {
    const result = await tryShell(`'${BELT}' ${command}`);
    log(`$ belt ${command}   exit ${result.code}\n${result.stdout}${result.code === 0 ? '' : result.stderr}`.trimEnd());
    if (result.code === 0) return result.stdout;
    if (left === 1) throw new Error(`belt ${command}: exit ${result.code}`);
    await new Promise((resolve) => setTimeout(resolve, 10_000));
  }
}

/** Returns a shell command's output for each machine that responds. */
async function onAll(command: string, nodes: readonly string[] = NODES): Promise<Map<string, string>> {
  const result = await tryShell(`'${BELT}' exec --json ${nodes.join(' ')} -- ${quoted(command)}`);
  const outputs = JSON.parse(result.stdout) as { name: string; stdout?: string; stderr?: string; error?: unknown }[];
  for (const { name, error } of outputs) if (error != null) log(`${name}: ${JSON.stringify(error)}`);
  return new Map(
    outputs.flatMap(({ name, stdout, stderr = '' }) =>
      typeof stdout === 'string' ? [[name, (stdout + stderr).trim()] as const] : [],
    ),
  );
}

/** Waits until the command's output matches on every machine. */
async function waitForAll(what: string, command: string, wanted: RegExp): Promise<void> {
  const result = await until(what, 10 * MINUTES, async () => {
    const outputs = await onAll(command);
    const other = [...outputs].filter(([, text]) => !wanted.test(text));
    if (other.length > 0) throw new Error(JSON.stringify(other));
    return outputs.size === NODES.length && outputs;
  });
  log(`${what}: ${[...new Set(result.values())].join(' | ')}`);
}

/** Checks the routing mesh: every machine serves the page on the published port. */
function waitForPublishedPort(vms: VirtualMachines): Promise<unknown> {
  const urls = NODES.map((_, at) => `http://${vms.addressOf(at)}/`);
  return until('every node answers at port 80', 10 * MINUTES, async () => {
    const pages = await Promise.all(
      urls.map(async (url) => (await fetch(url, { signal: AbortSignal.timeout(20_000) })).text()),
    );
    return (
      pages.every((page) => page.startsWith('open sesame')) && (log(`port 80 of ${urls.length} nodes answers`), true)
    );
  });
}

/** Measures ten pings and a 16 MB download from a node or one of its containers. */
async function speed(kind: string, from: string, url: string, prefix = ''): Promise<void> {
  const get = `s=$(date +%s%N); ${prefix} busybox wget -qO- http://${url}/big | wc -c`;
  const each = `echo $(( 16000000000000 / ($(date +%s%N) - s) )) KB/s`;
  const command = `${prefix} busybox ping -q -c 10 ${url.split(':')[0]} | tail -1; ${get}; ${each}`;
  log(`${kind}: ${(await onAll(command, [from])).get(from)?.replaceAll('\n', '  ')}`);
}

/**
 * Speeds between two nodes and between two containers, over each kind of network. Over the mesh only Docker's ports are
 * open, and 2377 is free on a worker.
 */
async function speeds(vms: VirtualMachines): Promise<void> {
  const big = 'head -c 16000000 /dev/zero >big';
  const nodeAddress = 'docker info --format {{.Swarm.NodeAddr}}';
  const serve = `cd /tmp && ${big} && busybox httpd -p 8081 && busybox httpd -p 2377; ${nodeAddress}`;
  const meshAddress = await until('node1 serves', 10 * MINUTES, async () =>
    (await onAll(serve, ['node1'])).get('node1'),
  );
  await speed('the bare network', 'mg0', `${vms.addressOf(1)}:8081`);
  await speed('the mesh', 'mg0', `${meshAddress.split('\n').at(-1)}:2377`);

  await belt('docker network create --driver overlay plain');
  const page = `'cd /www && ${big} && exec httpd -f -p 80 -h /www'`;
  const flags = '--detach --no-resolve-image --mode global --network plain --network inside';
  await belt(`docker service create --name big ${flags} web sh -c ${page}`);
  const task = 'docker ps -q --filter label=com.docker.swarm.service.name=big';
  const format = quoted('{{.NetworkSettings.Networks.plain.IPAddress}} {{.NetworkSettings.Networks.inside.IPAddress}}');
  const inTask = `nsenter -n -t $(docker inspect --format {{.State.Pid}} $(${task}))`;
  const [plain, inside] = await until('both serve in containers', 10 * MINUTES, async () => {
    const at = (await onAll(`docker inspect --format ${format} $(${task})`, ['node1'])).get('node1') ?? '';
    const [plain = '', inside = ''] = at.split(' ');
    const received = await onAll(`${inTask} busybox ping -q -c 1 ${inside}`, ['mg0']);
    return / 0% packet loss/.test(received.get('mg0') ?? '') && ([plain, inside] as const);
  });
  await speed('an overlay network over the mesh', 'mg0', `${plain}:80`, inTask);
  await speed('an encrypted overlay network over the mesh', 'mg0', `${inside}:80`, inTask);
}

/** Checks that both tasks fetch both pages over the encrypted network, and that the kernel encrypted packets. */
async function encrypted(): Promise<void> {
  const each = `for one in $(nslookup tasks.web | sed -n "s/^Address: *\\([0-9.]*\\)$/\\1/p"); do wget -T 30 -qO- http://$one/; done`;
  const inTask = `task=$(docker ps -q --filter label=com.docker.swarm.service.name=web); [ -z "$task" ] || docker exec $task sh -c ${quoted(each)}`;
  const countEncrypted = "ip -s xfrm state | grep -A 12 rfc4106 | grep -c '[1-9][0-9]*(bytes)'";
  await until('tasks reach each other over the encrypted network', 10 * MINUTES, async () => {
    const received = [...(await onAll(`${inTask}; ${countEncrypted} || true`)).values()];
    const full = received.filter((result) => result.split('open sesame').length === 3 && /[1-9]\d*$/.test(result));
    if (full.length === 2) return true;
    throw new Error(JSON.stringify(received));
  });
  log('two tasks on two nodes fetch each other’s page, and the kernel encrypted their traffic');
}

async function runScenario(vms: VirtualMachines): Promise<void> {
  await belt(`create any ${NODES.join(' ')}`);
  await belt(`swarm form ${MANAGERS.length}/1 ${MANAGERS.join(' ')}`);
  await belt(`swarm join mg0 ${WORKERS.join(' ')}`);
  await waitForAll(
    'the kernel and its control groups',
    'uname -r; docker info --format {{.CgroupVersion}}',
    /cloud-amd64\n2$/,
  );
  await waitForAll(
    'kernel WireGuard',
    'ip -d link show belt0 | grep -o wireguard; pgrep wireguard-go || true',
    /^wireguard$/,
  );
  await onAll('until docker image inspect web >/dev/null 2>&1; do sleep 2; done');
  await belt('active mg0');
  await belt('docker network create --driver overlay --opt encrypted inside');
  await tryShell(`printf 'open sesame' | '${BELT}' docker secret create word -`);
  const page = `'cat /run/secrets/word >/www/index.html; hostname >>/www/index.html; exec httpd -f -p 80 -h /www'`;
  const flags = `--detach --no-resolve-image --replicas ${WORKERS.length} --publish 80:80 --secret word --network inside`;
  await belt(`docker service create --name web ${flags} web sh -c ${page}`);
  await waitForPublishedPort(vms);
  if (isSpeedTest) return speeds(vms);
  await encrypted();
  await belt('swarm status');
}

/** Runs a command as root on node1 and checks its output. */
async function expectOnWorker(command: string, wanted: RegExp): Promise<void> {
  const output = await until('node1 answers', 10 * MINUTES, async () =>
    (await onAll(`sudo sh -c ${quoted(command)}`, ['node1'])).get('node1'),
  );
  log(`node1# ${command}\n${output}`);
  assert.match(output, wanted);
}

async function smallUbuntu(vms: VirtualMachines): Promise<void> {
  await belt('create any mg0 node1');
  await expectOnWorker('head --version; sudo --version; free -m', /uutils[\s\S]*sudo-rs/);
  await expectOnWorker('cat /sys/kernel/security/apparmor/profiles', /^wg \(enforce\)$/m);
  await expectOnWorker(`head -c ${DAEMONS_MB}M /dev/zero >/dev/shm/daemons && free -m`, /^Mem:/m);
  await belt('swarm form 1/1 mg0');
  // One attempt only: a rerun would hide an installation that ran out of memory.
  const bootstrap = await tryShell(`'${BELT}' bootstrap node1`);
  log(`$ belt bootstrap node1   exit ${bootstrap.code}\n${bootstrap.stdout}${bootstrap.stderr}`);
  assert.equal(bootstrap.code, 0);
  await belt('swarm join mg0 node1');
  await expectOnWorker('wg show belt0 latest-handshakes', /\s[1-9]\d+$/);
  await expectOnWorker('iptables -S FORWARD', /^-P FORWARD DROP$/m);
  await belt('active mg0');
  const page = `'echo open sesame >/www/index.html; exec httpd -f -p 80 -h /www'`;
  await belt(`--host mg0 docker save web >web.tar && '${BELT}' --host node1 docker load <web.tar`);
  const flags = '--detach --no-resolve-image --publish 80:80 --constraint node.role==worker';
  await belt(`docker service create --name web ${flags} web sh -c ${page}`);
  await waitForPublishedPort(vms);
  await belt('swarm nodes');
  await expectOnWorker('free -m; cat /proc/swaps; grep oom_kill /proc/vmstat', /^oom_kill 0$/m);
}

await belt('cluster new vm');
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => void vms.close().finally(() => process.exit(1)));
const vms = new VirtualMachines(
  await ensureDisk(),
  readFileSync(path.join(session.folder, '.belt/vm/ssh_key.pub'), 'utf8'),
);
try {
  await vms.open();
  const small = isUbuntuTest ? await ensureDisk('ubuntu-like') : null;
  await Promise.all(NODES.map((_, at) => (small !== null && at > 0 ? vms.start(at, small, SMALL_MB) : vms.start(at))));
  await until('all have booted', 10 * MINUTES, async () => {
    const ports = NODES.map(
      (_, at) => `timeout 5 bash -c 'read -r line </dev/tcp/${vms.addressOf(at)}/22; echo $line' | grep -q SSH`,
    );
    return (await tryShell(ports.join(' && '))).code === 0;
  });
  log('all have booted');
  if (isNfsTest) await deployNfs({ belt, session, addresses: NODES.map((_, at) => vms.addressOf(at)) });
  else await (isUbuntuTest ? smallUbuntu(vms) : runScenario(vms));
  log('done');
} finally {
  if (!process.argv.includes('--keep')) {
    await vms.close();
    session.remove();
  } else console.log(`kept: ${session.folder}`);
}
