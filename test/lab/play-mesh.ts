/** Acts about the mesh: who gets through it, and a swarm that goes over to it while it lives. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { until } from '../e2e/stage.ts';
import { askAllTheTime } from './client.ts';
import { checkPaths, fetched, nodeAddresses, quoted } from './looks.ts';
import { type Namespace, named } from './namespaces.ts';
import { probe } from './probe.ts';
import { BELT, type Stage } from './stage.ts';

interface Standing {
  readonly name: string;
  readonly id: string;
  readonly region: string;
  readonly publicIpv4: string;
  readonly privateIpv4: string;
}

/** A node that was removed has its end of the mesh again, without belt: from an own host belt is gone. */
const GO_ON = `cd /root/kept && read -r address <address
[ -e /sys/class/net/belt0 ] || wireguard-go belt0
wg setconf belt0 belt0.conf && ip link set dev belt0 up && ip address replace $address dev belt0`;

/**
 * Docker's ports are for members over the mesh alone, nothing else of a machine is reached over it, and one that was
 * removed and goes on with its keys reaches nobody. Who attacks is `node1`; another stands in its private network.
 */
export async function attack(stage: Stage): Promise<void> {
  const machines = JSON.parse((await stage.quietly('ls --json')).stdout) as Standing[];
  const where = await nodeAddresses(stage);
  const [mg0, node1] = ['mg0', 'node1'].map((name) => machines.find((one) => one.name === name));
  const near = machines.find(({ name, region }) => name !== 'node1' && region === node1?.region);
  const inMesh = where.get('mg0') ?? '';
  if (mg0 === undefined || node1 === undefined || near === undefined) throw new Error('mg0 or node1 is missing');
  const nodes = [...where.keys()];
  const neighbour = stage.lab.namespaceOf(hostIn(node1.id));
  const expect = async (who: string, from: Namespace, address: string, ports: object): Promise<void> => {
    const targets = Object.keys(ports).map((port) => ({ address, protocol: 'tcp', port: Number(port) }) as const);
    const reached = await probe(from, targets);
    const wanted = Object.entries(ports).map((one) => one.join(' '));
    const said = targets.map(({ port }, at) => `${port} ${reached[at]}`).join(', ');
    stage.say(`${who} → ${address}: ${said}`);
    if (said !== wanted.join(', ')) throw new Error(`${who}: ${said}`);
  };
  const shut = { 2377: 'silent', 7946: 'silent' };
  await expect('a stranger', named('internet'), mg0.publicIpv4, { 22: 'silent', 2376: 'silent', ...shut });
  await expect('a neighbour', neighbour, near.privateIpv4, shut);
  const within = { 22: 'silent', 2376: 'silent', 2377: 'open', 7946: 'open' };
  await expect('a worker over the mesh', neighbour, inMesh, within);
  await stage.belt('exec node1 -- sudo cp -a /var/lib/belt/mesh /root/kept');
  await stage.belt('swarm leave node1 --yes');
  await stage.belt(`exec node1 -- ${quoted(`sudo sh -c ${quoted(GO_ON)}`)}`);
  await expect('a removed node', neighbour, inMesh, shut);
  await stage.belt('swarm join mg0 node1');
  await fetched(stage, nodes, 120_000);
}

/** What a mesh of 1420 bytes carries whole: Docker's own networks on every node, and ingress. */
export async function packetSizes(stage: Stage): Promise<void> {
  const nodes = await stage.nodes();
  const said = await stage.quietly(`exec --json ${nodes.join(' ')} -- cat /sys/class/net/{belt0,docker_gwbridge}/mtu`);
  for (const { name, stdout } of JSON.parse(said.stdout) as { name: string; stdout: string }[])
    if (stdout !== '1420\n1370\n') throw new Error(`packets on ${name}: ${stdout}`);
  await until('ingress has packets of 1370 bytes', 30_000, async () =>
    (await stage.belt('docker network inspect ingress')).includes('"com.docker.network.driver.mtu": "1370"'),
  );
}

/** The manager that leads Docker's. */
async function leaderOf(stage: Stage): Promise<string> {
  const ids = await stage.quietly('docker node ls --format \'{{if eq .ManagerStatus "Leader"}}{{.ID}}{{end}}\'');
  const rows = JSON.parse((await stage.quietly('swarm nodes --json')).stdout) as { name: string; dockerId: string }[];
  return rows.find(({ dockerId }) => dockerId === ids.stdout.trim())?.name ?? '';
}

/** The region of `mg2` is cut off: the others go on, and it is back when it is healed. */
export async function cutRegion(stage: Stage): Promise<void> {
  const nodes = await stage.nodes();
  const { id } = await standingOf(stage, 'mg2');
  await stage.lab.cut(stage.lab.networkOf(hostIn(id)));
  await until('the cut is seen', 60_000, async () => (await stage.belt('docker node ls')).includes('Unreachable'));
  await stage.belt('swarm label mg0 while=cut');
  await stage.belt('docker service update --detach --label-add while=cut web');
  await stage.lab.cut();
  await fetched(stage, nodes, 240_000);
}

/** The machine that leads Docker's managers loses its power: another leads, and it comes back as what it was. */
export async function killLeader(stage: Stage): Promise<void> {
  const nodes = await stage.nodes();
  const leader = await leaderOf(stage);
  const other = ['mg1', 'mg2'].find((name) => name !== leader) ?? '';
  const { id } = await standingOf(stage, leader);
  const began = performance.now();
  await stage.lab.loseFor(hostIn(id), async () => {
    await until(
      'another leads',
      90_000,
      async () => (await stage.quietly(`--host ${other} docker service ls`)).code === 0,
    );
    stage.say(`${leader} led and is off; after ${seconds(began)} s another leads`);
  });
  await fetched(stage, nodes, 240_000);
}

const seconds = (began: number): string => ((performance.now() - began) / 1000).toFixed(0);

async function standingOf(stage: Stage, name: string): Promise<Standing> {
  const machines = JSON.parse((await stage.quietly('ls --json')).stdout) as Standing[];
  const found = machines.find((one) => one.name === name);
  if (found === undefined) throw new Error(`there is no ${name}`);
  return found;
}

/** What the cloud calls a machine, by belt's id of it. */
const hostIn = (id: string): string => id.split('/').at(-1) ?? '';

/** A manager's machine is destroyed: another of its name has its node address, and no node is told of another. */
export async function replaceManager(stage: Stage): Promise<void> {
  const nodes = await stage.nodes();
  const before = (await nodeAddresses(stage)).get('mg2');
  const { id, region } = await standingOf(stage, 'mg2');
  stage.setting.turn?.('terminated', hostIn(id));
  await stage.lab.settled();
  await stage.belt('rm mg2 --yes');
  await stage.belt(`create 2gb mg2 --region ${region}`);
  await stage.belt('swarm join --manager mg0 mg2');
  const after = (await nodeAddresses(stage)).get('mg2');
  if (after !== before) throw new Error(`mg2 was reached at ${before} and is at ${after}`);
  await fetched(stage, nodes, 240_000);
}

/** Two of three managers are destroyed: the swarm goes on from the last with new ones at their node addresses. */
export async function rebuild(stage: Stage): Promise<void> {
  const [nodes, before] = [await stage.nodes(), await nodeAddresses(stage)];
  await stage.belt('rm mg0 mg1 --yes --force');
  await stage.lab.settled();
  await stage.belt('swarm rebuild --create --yes');
  // The one that was destroyed was it.
  await stage.belt('active mg0');
  const after = await nodeAddresses(stage);
  if (!isDeepStrictEqual(after, before))
    throw new Error(`nodes were at ${inspect(before)} and are at ${inspect(after)}`);
  await fetched(stage, nodes, 240_000);
}

/** The engines go over to another network while somebody asks for the page of any of them all the time. */
export async function goOver(stage: Stage, kind: 'mesh' | 'private'): Promise<void> {
  const machines = JSON.parse((await stage.quietly('ls --json')).stdout) as Standing[];
  const nodes = machines.map(({ name }) => name);
  await stage.belt('cluster update open=8080');
  await stage.belt('network apply');
  await stage.lab.settled();
  const ended = askAllTheTime(machines.map(({ publicIpv4 }) => `http://${publicIpv4}:8080/`));
  const report = async () => {
    const { times, missed, longestMs } = await ended();
    stage.say(`asked ${times} times, ${missed} without an answer, ${longestMs} ms the longest without one`);
    if (missed > 0) throw new Error('the service was away');
  };
  try {
    await migrated(stage, kind, nodes);
  } finally {
    await report();
  }
}

async function migrated(stage: Stage, kind: 'mesh' | 'private', nodes: readonly string[]): Promise<void> {
  await stage.belt(`network migrate ${kind} --dry-run`);
  await killedInTheMiddle(stage, `network migrate ${kind} --parallel 50%`, kind);
  await stage.belt(`network migrate ${kind} --parallel 50%`);
  await fetched(stage, nodes, 120_000);
  await checkPaths(stage);
  if (kind === 'mesh') await stage.belt('network rotate');
  await fetched(stage, nodes, 60_000);
}

/** The line is killed as soon as the first engine has gone over; it goes on with what the same line says again. */
async function killedInTheMiddle(stage: Stage, line: string, kind: 'mesh' | 'private'): Promise<void> {
  const isOver = `'${BELT}' exec node1 -- "sudo docker info --format {{.Swarm.NodeAddr}}" | grep -q ${kind === 'mesh' ? '^100' : '^172'}`;
  const said = await stage.shell(
    `'${BELT}' ${line} >killed 2>&1 & until ${isOver}; do sleep 1; kill -0 $! || exit 9; done; kill -9 $!; cat killed`,
  );
  stage.say(`killed after the first: ${said.stdout}${said.stderr}`);
  if (said.code !== 0) throw new Error('the migration ended before it could be killed');
}
