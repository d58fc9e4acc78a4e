/** Scenario steps for the mesh: access control, and migration of a running swarm. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { until } from '../e2e/stage.ts';
import { requestContinuously } from './client.ts';
import { checkPaths, waitForOverlayTraffic, nodeAddresses, quoted, waitUntilStable } from './checks.ts';
import { type Namespace, namespacePath } from './namespaces.ts';
import { probe } from './probe.ts';
import { BELT, type LabSession } from './session.ts';

interface NodeState {
  readonly name: string;
  readonly id: string;
  readonly region: string;
  readonly publicIpv4: string;
  readonly privateIpv4: string;
}

/** Restores a removed node's mesh interface without belt, which is uninstalled from a user's own host. */
const RESTORE_INTERFACE = `cd /root/kept && read -r address <address
[ -e /sys/class/net/belt0 ] || wireguard-go belt0
wg setconf belt0 belt0.conf && ip link set dev belt0 up && ip address replace $address dev belt0`;

/**
 * Checks that only members reach Docker's ports, and only over the mesh; that the mesh exposes no other port; and that
 * a removed node cannot use its old keys. The attacker is `node1`, which shares its private network with another node.
 */
export async function attack(session: LabSession): Promise<void> {
  const machines = JSON.parse((await session.beltQuietly('ls --json')).stdout) as NodeState[];
  const addresses = await nodeAddresses(session);
  const [mg0, node1] = ['mg0', 'node1'].map((name) => machines.find((one) => one.name === name));
  const near = machines.find(({ name, region }) => name !== 'node1' && region === node1?.region);
  const meshAddress = addresses.get('mg0') ?? '';
  if (mg0 === undefined || node1 === undefined || near === undefined) throw new Error('mg0 or node1 is missing');
  const nodes = [...addresses.keys()];
  const neighbour = session.lab.namespaceOf(cloudIdOf(node1.id));
  const expect = async (who: string, from: Namespace, address: string, ports: object): Promise<void> => {
    const targets = Object.keys(ports).map((port) => ({ address, protocol: 'tcp', port: Number(port) }) as const);
    const reached = await probe(from, targets);
    const wanted = Object.entries(ports).map((one) => one.join(' '));
    const output = targets.map(({ port }, at) => `${port} ${reached[at]}`).join(', ');
    session.comment(`${who} → ${address}: ${output}`);
    if (output !== wanted.join(', ')) throw new Error(`${who}: ${output}`);
  };
  const closed = { 2377: 'silent', 7946: 'silent' };
  await expect('an outsider', namespacePath('internet'), mg0.publicIpv4, { 22: 'silent', 2376: 'silent', ...closed });
  await expect('a neighbour', neighbour, near.privateIpv4, closed);
  const meshPorts = { 22: 'silent', 2376: 'silent', 2377: 'open', 7946: 'open' };
  await expect('a worker over the mesh', neighbour, meshAddress, meshPorts);
  await session.belt('exec node1 -- sudo cp -a /var/lib/belt/mesh /root/kept');
  await session.belt('swarm leave node1 --yes');
  await session.belt(`exec node1 -- ${quoted(`sudo sh -c ${quoted(RESTORE_INTERFACE)}`)}`);
  await expect('a removed node', neighbour, meshAddress, closed);
  await session.belt('swarm join mg0 node1');
  await waitForOverlayTraffic(session, nodes, 120_000);
}

/** Checks that the MTU of ingress and of each node's gateway bridge fits the mesh MTU of 1420 bytes. */
export async function checkMtu(session: LabSession): Promise<void> {
  const nodes = await session.nodes();
  const output = await session.beltQuietly(
    `exec --json ${nodes.join(' ')} -- cat /sys/class/net/{belt0,docker_gwbridge}/mtu`,
  );
  for (const { name, stdout } of JSON.parse(output.stdout) as { name: string; stdout: string }[])
    if (stdout !== '1420\n1370\n') throw new Error(`Unexpected MTU on ${name}: ${stdout}`);
  await until('ingress has an MTU of 1370 bytes', 30_000, async () =>
    (await session.belt('docker network inspect ingress')).includes('"com.docker.network.driver.mtu": "1370"'),
  );
}

/** Returns the name of Docker's Swarm leader. */
async function leaderOf(session: LabSession): Promise<string> {
  const ids = await session.beltQuietly('docker node ls --format \'{{if eq .ManagerStatus "Leader"}}{{.ID}}{{end}}\'');
  const rows = JSON.parse((await session.beltQuietly('swarm nodes --json')).stdout) as {
    name: string;
    dockerId: string;
  }[];
  return rows.find(({ dockerId }) => dockerId === ids.stdout.trim())?.name ?? '';
}

/** Partitions the region of `mg2`. The other regions keep working, and `mg2` recovers afterwards. */
export async function partitionRegion(session: LabSession): Promise<void> {
  const nodes = await session.nodes();
  const { id } = await nodeStateOf(session, 'mg2');
  await session.lab.partition(session.lab.networkOf(cloudIdOf(id)));
  await until('Docker detects the partition', 60_000, async () =>
    (await session.belt('docker node ls')).includes('Unreachable'),
  );
  await session.belt('swarm label mg0 while=cut');
  await session.belt('docker service update --detach --label-add while=cut web');
  await session.lab.partition();
  await waitForOverlayTraffic(session, nodes, 240_000);
  await waitUntilStable(session);
}

/** Powers off Docker's leader. Another manager takes over, and the former leader rejoins. */
export async function killLeader(session: LabSession): Promise<void> {
  const nodes = await session.nodes();
  const leader = await leaderOf(session);
  const other = ['mg1', 'mg2'].find((name) => name !== leader) ?? '';
  const { id } = await nodeStateOf(session, leader);
  const startedAt = performance.now();
  await session.lab.whilePoweredOff(cloudIdOf(id), async () => {
    await until(
      'a new leader is elected',
      90_000,
      async () => (await session.beltQuietly(`--host ${other} docker service ls`)).code === 0,
    );
    session.comment(`leader ${leader} is off; a new leader took over after ${seconds(startedAt)} s`);
  });
  await waitForOverlayTraffic(session, nodes, 240_000);
  await waitUntilStable(session);
}

const seconds = (startedAt: number): string => ((performance.now() - startedAt) / 1000).toFixed(0);

async function nodeStateOf(session: LabSession, name: string): Promise<NodeState> {
  const machines = JSON.parse((await session.beltQuietly('ls --json')).stdout) as NodeState[];
  const found = machines.find((one) => one.name === name);
  if (found === undefined) throw new Error(`there is no ${name}`);
  return found;
}

/** Converts belt's machine ID to the cloud's. */
const cloudIdOf = (id: string): string => id.split('/').at(-1) ?? '';

/** Destroys a manager. A replacement with the same name must get the same node address. */
export async function replaceManager(session: LabSession): Promise<void> {
  const nodes = await session.nodes();
  const before = (await nodeAddresses(session)).get('mg2');
  const { id, region } = await nodeStateOf(session, 'mg2');
  session.setup.setState?.('terminated', cloudIdOf(id));
  await session.lab.settled();
  await session.belt('rm mg2 --yes');
  await session.belt(`create 2gb mg2 --region ${region}`);
  await session.belt('swarm join --manager mg0 mg2');
  const after = (await nodeAddresses(session)).get('mg2');
  if (after !== before) throw new Error(`The address of mg2 changed from ${before} to ${after}`);
  await waitForOverlayTraffic(session, nodes, 240_000);
}

/** Destroys two of three managers, and rebuilds the swarm from the survivor with the same node addresses. */
export async function rebuild(session: LabSession): Promise<void> {
  const [nodes, before] = [await session.nodes(), await nodeAddresses(session)];
  await session.belt('rm mg0 mg1 --yes --force');
  await session.lab.settled();
  await session.belt('swarm rebuild --create --yes');
  // The active machine was destroyed.
  await session.belt('active mg0');
  const after = await nodeAddresses(session);
  if (!isDeepStrictEqual(after, before))
    throw new Error(`Node addresses changed from ${inspect(before)} to ${inspect(after)}`);
  await waitForOverlayTraffic(session, nodes, 240_000);
}

/** Migrates the engines to another network under continuous requests. */
export async function migrateTo(session: LabSession, kind: 'mesh' | 'private'): Promise<void> {
  const machines = JSON.parse((await session.beltQuietly('ls --json')).stdout) as NodeState[];
  const nodes = machines.map(({ name }) => name);
  await session.belt('cluster update open=8080');
  await session.belt('network apply');
  await session.lab.settled();
  const stopClient = requestContinuously(machines.map(({ publicIpv4 }) => `http://${publicIpv4}:8080/`));
  const report = async () => {
    const { times, missed, longestMs } = await stopClient();
    session.comment(`${times} requests, ${missed} failed, longest gap ${longestMs} ms`);
    if (missed > 0) throw new Error('The service was unavailable');
  };
  try {
    await migrateAndCheck(session, kind, nodes);
  } finally {
    await report();
  }
}

async function migrateAndCheck(session: LabSession, kind: 'mesh' | 'private', nodes: readonly string[]): Promise<void> {
  await session.belt(`network migrate ${kind} --dry-run`);
  await killMidMigration(session, `network migrate ${kind} --parallel 50%`, kind);
  await session.belt(`network migrate ${kind} --parallel 50%`);
  await waitForOverlayTraffic(session, nodes, 120_000);
  await checkPaths(session);
  if (kind === 'mesh') await session.belt('network rotate');
  await waitForOverlayTraffic(session, nodes, 60_000);
}

/** Kills the command as soon as the first engine has migrated, so that a rerun must resume. */
async function killMidMigration(session: LabSession, command: string, kind: 'mesh' | 'private'): Promise<void> {
  const isMigrated = `'${BELT}' exec node1 -- "sudo docker info --format {{.Swarm.NodeAddr}}" | grep -q ${kind === 'mesh' ? '^100' : '^172'}`;
  const output = await session.shell(
    `'${BELT}' ${command} >killed 2>&1 & until ${isMigrated}; do sleep 1; kill -0 $! || exit 9; done; kill -9 $!; cat killed`,
  );
  session.comment(`killed after the first node: ${output.stdout}${output.stderr}`);
  if (output.code !== 0) throw new Error('the migration ended before it could be killed');
}
