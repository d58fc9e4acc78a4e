/**
 * The steps common to all lab scenarios, run through the CLI with real engines. Managers and two workers form a swarm,
 * a service responds over its overlay network, every planned path is open, and a closed path is reported with its
 * cause.
 */
import { until } from '../e2e/stage.ts';
import { checkPaths, closedPaths, waitForOverlayTraffic, waitUntilReady, waitUntilStable, SECRET } from './checks.ts';
import { namespacePath, run, serve } from './namespaces.ts';
import { declareFromNothing } from './declared-scenario.ts';
import { loseEverything, loseFolder, loseManagers } from './restore-steps.ts';
import { attack, partitionRegion, migrateTo, killLeader, checkMtu, rebuild, replaceManager } from './mesh-steps.ts';
import { scrapeFromInside } from './metrics-scenario.ts';
import { moveVolume } from './volumes-scenario.ts';
import { probe } from './probe.ts';
import type { Scenario } from './scenarios.ts';
import { BELT, ECHO_PORT, type LabSession } from './session.ts';
import { OPERATOR, OUTSIDER } from './model.ts';

const WORKERS = ['node1', 'node2'];

/** Runs the scenario. Rejects if a check fails. */
export async function runScenario(session: LabSession, scenario: Scenario): Promise<void> {
  const { create, topology, workers = WORKERS, extraSteps = [], port, isPlain } = scenario;
  const managers = Array.from({ length: Number(topology.split('/')[0]) }, (_, at) => `mg${at}`);
  const nodes = [...managers, ...workers];
  for (const command of create)
    await (command.startsWith('$ ') ? session.runShell(command.slice(2)) : session.belt(command));
  await session.belt(`swarm form ${topology} ${managers.join(' ')}`);
  await session.belt(`swarm join mg0 ${workers.join(' ')}`);
  await deployAndFetch(session, nodes, isPlain === true ? PULL : IMPORT);
  await checkPaths(session);
  if (port !== null) await diagnoseBlockedPorts(session, nodes, port);
  for (const action of extraSteps) await SCENARIO_STEPS[action](session);
}

/** Optional scenario steps. */
const SCENARIO_STEPS = {
  'change the operator address': changeOperatorAddress,
  'restart a node': restartNode,
  'restart a node over SSH': restartNodeOverSsh,
  'plain docker': plainDocker,
  'restart all': restartAll,
  'restart all externally': restartAllExternally,
  'configured addresses': checkConfiguredAddresses,
  'conflicting route': conflictingRoute,
  'ports by label': portsByLabel,
  'migrate to mesh': (session: LabSession) => migrateTo(session, 'mesh'),
  'migrate to private': (session: LabSession) => migrateTo(session, 'private'),
  attacks: attack,
  metrics: scrapeFromInside,
  'packet sizes': checkMtu,
  'partition a region': partitionRegion,
  'kill the leader': killLeader,
  'replace a manager': replaceManager,
  rebuilt: rebuild,
  'everything lost': loseEverything,
  'everything and the folder lost': loseFolder,
  'the managers lost': loseManagers,
  'a volume moved': moveVolume,
  'apply from scratch': declareFromNothing,
} as const;
export type ScenarioStep = keyof typeof SCENARIO_STEPS;

/** A stopped machine starts with a new public address and rejoins the swarm. */
async function restartNode(session: LabSession): Promise<void> {
  const before = await session.belt('ip node1');
  await session.belt('stop node1');
  await session.lab.settled();
  await session.belt('start node1');
  if ((await session.belt('ip node1')) === before) throw new Error('node1 restarted with its old address');
  await waitUntilReady(session, 'node1');
  await plainDocker(session, 'node1', 'info --format {{.Swarm.LocalNodeState}}');
}

/** Like `restartNode`, but the operator's network blocks the agent port, so belt reaches the agents over SSH. */
async function restartNodeOverSsh(session: LabSession): Promise<void> {
  const rule = `FORWARD -s ${OPERATOR} -p tcp --dport 2378 -j DROP`;
  await session.belt('stop node2');
  await session.lab.settled();
  await run(namespacePath('internet'), `iptables -I ${rule}`);
  const output = await session.tryBelt('start node2');
  await session.belt('network apply');
  await run(namespacePath('internet'), `iptables -D ${rule}`);
  if (output.code !== 0 || output.stderr.includes('updating the cluster failed'))
    throw new Error('The agents were not updated over SSH');
  await waitUntilReady(session, 'node2');
}

/** Stops all machines and starts them with new public addresses. The swarm and its service must recover. */
async function restartAll(session: LabSession): Promise<void> {
  const nodes = await session.nodes();
  await session.belt(`stop ${nodes.join(' ')} --force`);
  await session.lab.settled();
  await session.belt(`start ${nodes.join(' ')}`);
  await waitForOverlayTraffic(session, nodes, 240_000);
  await waitUntilStable(session);
  await session.belt('docker node ls');
}

/** Like `restartAll`, but from the cloud console. `belt network apply` alone must recover the swarm. */
async function restartAllExternally(session: LabSession): Promise<void> {
  for (const to of ['stopped', 'running'] as const) {
    session.setup.setState?.(to);
    await session.lab.settled();
  }
  await until('the agents are updated', 120_000, async () => (await session.tryBelt('network apply')).code === 0);
  await waitForOverlayTraffic(session, await session.nodes(), 240_000);
  await waitUntilStable(session);
}

/** The plain docker client, pointed at a machine by `belt env`. */
async function plainDocker(session: LabSession, machine = 'mg0', command = 'node ls'): Promise<void> {
  await session.runShell(
    `eval "$('${BELT}' env ${machine})" && timeout 30 docker ${command} && rm -f "\${DOCKER_HOST#unix://}"`,
  );
}

/** Checks that Docker's manager listens on one address, and that its networks use the configured pool. */
async function checkConfiguredAddresses(session: LabSession): Promise<void> {
  const pool = await session.belt("docker network inspect ingress --format '{{json .IPAM.Config}}'");
  // Matches port 2377 (hex 0949) in the LISTEN state (0A).
  const listener = await session.belt(`exec mg0 -- "cat /proc/net/tcp /proc/net/tcp6 | grep ':0949 0*:0000 0A'"`);
  if (!pool.includes('10.210.0.0/26') || / 0+:0949/.test(listener))
    throw new Error('Docker does not use the configured addresses');
}

/** A machine cannot join while one of its routes overlaps the swarm's address pool. */
async function conflictingRoute(session: LabSession): Promise<void> {
  const route = (action: 'add' | 'del'): string => `exec node2 -- sudo ip route ${action} 10.210.0.32/27 dev eth0`;
  await session.belt('swarm leave node2 --yes');
  await session.belt(route('add'));
  const refused = await session.tryBelt('swarm join mg0 node2');
  if (refused.code === 0 || !refused.stderr.includes('node2 has a route to 10.210.0.32/27'))
    throw new Error('a machine with a route to the swarm’s addresses was allowed to join');
  await session.belt(route('del'));
  await session.belt('swarm join mg0 node2');
  await waitForOverlayTraffic(session, ['mg0', ...WORKERS], 120_000);
}

/** A service port opens and closes on each node as the label is added and removed. */
async function portsByLabel(session: LabSession): Promise<void> {
  const open = async (): Promise<string> => {
    await session.lab.settled();
    const addresses = await Promise.all(
      WORKERS.map(async (name) => (await session.beltQuietly(`ip ${name}`)).stdout.trim()),
    );
    const targets = addresses.map((address) => ({ address, protocol: 'tcp', port: 8080 }) as const);
    const reached = await probe(namespacePath('internet'), targets);
    return WORKERS.filter((_, at) => reached[at] === 'open').join();
  };
  await session.belt('cluster update open=8080 open_on=tier=web');
  const seen: string[] = [];
  for (const command of ['label node1 tier=web', 'label node2 tier=web', 'label node1 tier-', 'label node2 tier-']) {
    await session.belt(`swarm ${command}`);
    seen.push(await open());
  }
  if (seen.join(' ') !== 'node1 node1,node2 node2 ')
    throw new Error(`Unexpected nodes with an open port: ${seen.join(' ')}`);
}

/** The web server image is either preinstalled or pulled from a registry on the lab's internet. */
const IMPORT = 'until sudo docker image inspect web >/dev/null 2>&1; do sleep 1; done';
const PULL = `sudo docker pull -q ${OUTSIDER}/web && sudo docker tag ${OUTSIDER}/web web`;

/** Runs a service on every node and fetches it from every node. */
export async function deployAndFetch(session: LabSession, nodes: readonly string[], image = IMPORT): Promise<void> {
  await session.belt(`exec ${nodes.join(' ')} -- '${image}'`);
  await session.belt('active mg0');
  await session.belt('docker network create --driver overlay --attachable inside');
  const half = SECRET.length / 2;
  await session.runShell(`printf ${SECRET.slice(0, half)} | '${BELT}' docker secret create word -`);
  await session.runShell(`printf ${SECRET.slice(half)} | '${BELT}' docker config create rest -`);
  const page = `'echo "$(cat /run/secrets/word /rest) $(hostname)" >/www/index.html; exec httpd -f -p 80 -h /www'`;
  const flags =
    "--publish mode=host,target=80,published=8080 --detach --no-resolve-image --mode global --endpoint-mode dnsrr --hostname '{{.Node.ID}}'";
  await session.belt(
    `docker service create ${flags} --name web --secret word --config source=rest,target=/rest --network inside web sh -c ${page}`,
  );
  await waitForOverlayTraffic(session, nodes, 240_000);
}

/** The operator's next address. */
const NEW_OPERATOR_ADDRESS = '198.51.100.252';

/** Changes the operator's address. Access fails until the new address is allowed. The old one is then revoked. */
async function changeOperatorAddress(session: LabSession): Promise<void> {
  const { lab } = session;
  const stopServer = await serve(namespacePath('internet'), 'echo.ts', OUTSIDER, ECHO_PORT);
  try {
    await lab.fabric.moveOperator(NEW_OPERATOR_ADDRESS);
    const blocked = await session.tryBelt('exec mg0 -- true');
    if (blocked.code === 0) throw new Error('the new address was allowed before it was configured');
    await session.belt('cluster update allow_from=me');
    await lab.settled();
    await session.belt(`cluster update allow_from=${NEW_OPERATOR_ADDRESS}`);
    await lab.settled();
    await session.belt('exec mg0 -- true');
    await session.belt('swarm status');
    await lab.fabric.moveOperator(OPERATOR);
    const old = await session.tryBelt('exec mg0 -- true');
    if (old.code === 0) throw new Error('the old address is still allowed');
  } finally {
    stopServer();
    await lab.fabric.moveOperator(NEW_OPERATOR_ADDRESS);
  }
}

/** Blocks one port in a host firewall and one in the cloud. belt must report both and repair the cloud rule. */
async function diagnoseBlockedPorts(
  session: LabSession,
  nodes: readonly string[],
  only: Scenario['port'],
): Promise<void> {
  const { number, protocol } = only ?? { number: 7946, protocol: 'tcp' };
  const firewall = (action: '-I' | '-D'): string =>
    `exec node1 -- sudo iptables ${action} INPUT -p ${protocol} --dport ${number} -s 0.0.0.0/0 -j DROP`;
  await session.belt(firewall('-I'));
  // Packets that the cloud drops never reach the host firewall, so testing both requires two ports.
  const hasTwo = session.setup.closePort !== undefined && only === undefined;
  if (hasTwo) session.setup.closePort?.(4789);
  await session.lab.settled();
  const byCloud = hasTwo ? nodes.map((name) => `${name} 4789/udp cloud rule`) : [];
  const expected = [`node1 ${number}/${protocol} host firewall`, ...byCloud].sort();
  const closed = await closedPaths(session);
  if (closed.join() !== expected.join())
    throw new Error(`expected ${expected.join(', ')}; reported: ${closed.join(', ')}`);
  await session.belt(firewall('-D'));
  await session.belt('network apply');
  await session.lab.settled();
  await checkPaths(session);
}
