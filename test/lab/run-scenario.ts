/**
 * The steps common to all lab scenarios, run through the CLI with real engines. Managers and two workers form a swarm,
 * a service responds over its overlay network, every planned path is open, and a closed path is reported with its
 * cause.
 */
import { until } from '../e2e/stage.ts';
import { checkPaths, closedPaths, fetched, isReady, SECRET } from './checks.ts';
import { named, run, serve } from './namespaces.ts';
import { declareFromNothing } from './play-declared.ts';
import { loseEverything, loseFolder, loseManagers } from './restore-steps.ts';
import { attack, cutRegion, migrateTo, killLeader, packetSizes, rebuild, replaceManager } from './mesh-steps.ts';
import { scrapeFromInside } from './play-metrics.ts';
import { moveVolume } from './play-volumes.ts';
import { probe } from './probe.ts';
import type { Scenario } from './scenarios.ts';
import { BELT, type Stage } from './stage.ts';
import { OPERATOR, OUTSIDER } from './model.ts';

const WORKERS = ['node1', 'node2'];

/** Runs the scenario. Rejects if a check fails. */
export async function runScenario(stage: Stage, scenario: Scenario): Promise<void> {
  const { create, topology, workers = WORKERS, then = [], port, isPlain } = scenario;
  const managers = Array.from({ length: Number(topology.split('/')[0]) }, (_, at) => `mg${at}`);
  const nodes = [...managers, ...workers];
  for (const line of create) await (line.startsWith('$ ') ? stage.typed(line.slice(2)) : stage.belt(line));
  await stage.belt(`swarm form ${topology} ${managers.join(' ')}`);
  await stage.belt(`swarm join mg0 ${workers.join(' ')}`);
  await answer(stage, nodes, isPlain === true ? PULL : IMPORT);
  await checkPaths(stage);
  if (port !== null) await diagnoseBlockedPorts(stage, nodes, port);
  for (const action of then) await SCENARIO_STEPS[action](stage);
}

/** Optional scenario steps. */
const SCENARIO_STEPS = {
  'change the operator address': moveLaptop,
  'restart a node': restartNode,
  'restart a node over SSH': restartNodeOverSsh,
  'plain docker': plainDocker,
  'restart all': restartAll,
  'restart all externally': restartAllExternally,
  'configured addresses': chosenAddresses,
  'conflicting route': conflictingRoute,
  'ports by label': portsByLabel,
  'migrate to mesh': (stage: Stage) => migrateTo(stage, 'mesh'),
  'migrate to private': (stage: Stage) => migrateTo(stage, 'private'),
  attacks: attack,
  metrics: scrapeFromInside,
  'packet sizes': packetSizes,
  'partition a region': cutRegion,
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
async function restartNode(stage: Stage): Promise<void> {
  const before = await stage.belt('ip node1');
  await stage.belt('stop node1');
  await stage.lab.settled();
  await stage.belt('start node1');
  if ((await stage.belt('ip node1')) === before) throw new Error('node1 restarted with its old address');
  await isReady(stage, 'node1');
  await plainDocker(stage, 'node1', 'info --format {{.Swarm.LocalNodeState}}');
}

/** Like `restartNode`, but the operator's network blocks the agent port, so belt reaches the agents over SSH. */
async function restartNodeOverSsh(stage: Stage): Promise<void> {
  const rule = `FORWARD -s ${OPERATOR} -p tcp --dport 2378 -j DROP`;
  await stage.belt('stop node2');
  await stage.lab.settled();
  await run(named('internet'), `iptables -I ${rule}`);
  const output = await stage.tried('start node2');
  await stage.belt('network apply');
  await run(named('internet'), `iptables -D ${rule}`);
  if (output.code !== 0 || output.stderr.includes('updating the cluster failed'))
    throw new Error('The agents were not updated over SSH');
  await isReady(stage, 'node2');
}

/** Stops all machines and starts them with new public addresses. The swarm and its service must recover. */
async function restartAll(stage: Stage): Promise<void> {
  const nodes = await stage.nodes();
  await stage.belt(`stop ${nodes.join(' ')} --force`);
  await stage.lab.settled();
  await stage.belt(`start ${nodes.join(' ')}`);
  await fetched(stage, nodes, 240_000);
  await stage.belt('docker node ls');
}

/** Like `restartAll`, but from the cloud console. `belt network apply` alone must recover the swarm. */
async function restartAllExternally(stage: Stage): Promise<void> {
  for (const to of ['stopped', 'running'] as const) {
    stage.setting.turn?.(to);
    await stage.lab.settled();
  }
  await until('the agents are updated', 120_000, async () => (await stage.tried('network apply')).code === 0);
  await fetched(stage, await stage.nodes(), 240_000);
}

/** The plain docker client, pointed at a machine by `belt env`. */
async function plainDocker(stage: Stage, machine = 'mg0', line = 'node ls'): Promise<void> {
  await stage.typed(
    `eval "$('${BELT}' env ${machine})" && timeout 30 docker ${line} && rm -f "\${DOCKER_HOST#unix://}"`,
  );
}

/** Checks that Docker's manager listens on one address, and that its networks use the configured pool. */
async function chosenAddresses(stage: Stage): Promise<void> {
  const pool = await stage.belt("docker network inspect ingress --format '{{json .IPAM.Config}}'");
  // Matches port 2377 (hex 0949) in the LISTEN state (0A).
  const listener = await stage.belt(`exec mg0 -- "cat /proc/net/tcp /proc/net/tcp6 | grep ':0949 0*:0000 0A'"`);
  if (!pool.includes('10.210.0.0/26') || / 0+:0949/.test(listener))
    throw new Error('Docker does not use the configured addresses');
}

/** A machine cannot join while one of its routes overlaps the swarm's address pool. */
async function conflictingRoute(stage: Stage): Promise<void> {
  const route = (action: 'add' | 'del'): string => `exec node2 -- sudo ip route ${action} 10.210.0.32/27 dev eth0`;
  await stage.belt('swarm leave node2 --yes');
  await stage.belt(route('add'));
  const refused = await stage.tried('swarm join mg0 node2');
  if (refused.code === 0 || !refused.stderr.includes('node2 has a route to 10.210.0.32/27'))
    throw new Error('a machine with a route to the swarm’s addresses was allowed to join');
  await stage.belt(route('del'));
  await stage.belt('swarm join mg0 node2');
  await fetched(stage, ['mg0', ...WORKERS], 120_000);
}

/** A service port opens and closes on each node as the label is added and removed. */
async function portsByLabel(stage: Stage): Promise<void> {
  const open = async (): Promise<string> => {
    await stage.lab.settled();
    const addresses = await Promise.all(WORKERS.map(async (name) => (await stage.quietly(`ip ${name}`)).stdout.trim()));
    const targets = addresses.map((address) => ({ address, protocol: 'tcp', port: 8080 }) as const);
    const reached = await probe(named('internet'), targets);
    return WORKERS.filter((_, at) => reached[at] === 'refused').join();
  };
  await stage.belt('cluster update open=8080 open_on=tier=web');
  const seen: string[] = [];
  for (const line of ['label node1 tier=web', 'label node2 tier=web', 'label node1 tier-', 'label node2 tier-']) {
    await stage.belt(`swarm ${line}`);
    seen.push(await open());
  }
  if (seen.join(' ') !== 'node1 node1,node2 node2 ')
    throw new Error(`Unexpected nodes with an open port: ${seen.join(' ')}`);
}

/** The web server image is either preinstalled or pulled from a registry on the lab's internet. */
const IMPORT = 'until sudo docker image inspect web >/dev/null 2>&1; do sleep 1; done';
const PULL = `sudo docker pull -q ${OUTSIDER}/web && sudo docker tag ${OUTSIDER}/web web`;

/** Runs a service on every node and fetches it from every node. */
export async function answer(stage: Stage, nodes: readonly string[], image = IMPORT): Promise<void> {
  await stage.belt(`exec ${nodes.join(' ')} -- '${image}'`);
  await stage.belt('active mg0');
  await stage.belt('docker network create --driver overlay --attachable inside');
  const half = SECRET.length / 2;
  await stage.typed(`printf ${SECRET.slice(0, half)} | '${BELT}' docker secret create word -`);
  await stage.typed(`printf ${SECRET.slice(half)} | '${BELT}' docker config create rest -`);
  const page = `'echo "$(cat /run/secrets/word /rest) $(hostname)" >/www/index.html; exec httpd -f -p 80 -h /www'`;
  const flags =
    "--publish mode=host,target=80,published=8080 --detach --no-resolve-image --mode global --endpoint-mode dnsrr --hostname '{{.Node.ID}}'";
  await stage.belt(
    `docker service create ${flags} --name web --secret word --config source=rest,target=/rest --network inside web sh -c ${page}`,
  );
  await fetched(stage, nodes, 240_000);
}

/** The operator's next address, and the port of the service that reports that address. */
const ELSEWHERE = '198.51.100.252';
const ECHO_PORT = 8080;

/** Changes the operator's address. Access fails until two commands allow the new address and revoke the old. */
async function moveLaptop(stage: Stage): Promise<void> {
  const { lab } = stage;
  const end = await serve(named('internet'), 'echo.ts', OUTSIDER, ECHO_PORT);
  try {
    await lab.fabric.moveOperator(ELSEWHERE);
    const blocked = await stage.tried('exec mg0 -- true');
    if (blocked.code === 0) throw new Error('the new address was allowed before it was configured');
    await stage.belt('cluster update allow_from=me', { BELT_ADDRESS_ECHO: `http://${OUTSIDER}:${ECHO_PORT}/` });
    await stage.belt('network apply');
    await lab.settled();
    await stage.belt('exec mg0 -- true');
    await stage.belt('swarm status');
    await lab.fabric.moveOperator(OPERATOR);
    const old = await stage.tried('exec mg0 -- true');
    if (old.code === 0) throw new Error('the old address is still allowed');
  } finally {
    end();
    await lab.fabric.moveOperator(ELSEWHERE);
  }
}

/** Blocks one port in a host firewall and one in the cloud. belt must report both and repair the cloud rule. */
async function diagnoseBlockedPorts(stage: Stage, nodes: readonly string[], only: Scenario['port']): Promise<void> {
  const { number, protocol } = only ?? { number: 7946, protocol: 'tcp' };
  const firewall = (action: '-I' | '-D'): string =>
    `exec node1 -- sudo iptables ${action} INPUT -p ${protocol} --dport ${number} -s 0.0.0.0/0 -j DROP`;
  await stage.belt(firewall('-I'));
  // Packets that the cloud drops never reach the host firewall, so testing both requires two ports.
  const hasTwo = stage.setting.closePort !== undefined && only === undefined;
  if (hasTwo) stage.setting.closePort?.(4789);
  await stage.lab.settled();
  const byCloud = hasTwo ? nodes.map((name) => `${name} 4789/udp cloud rule`) : [];
  const expected = [`node1 ${number}/${protocol} host firewall`, ...byCloud].sort();
  const closed = await closedPaths(stage);
  if (closed.join() !== expected.join())
    throw new Error(`expected ${expected.join(', ')}; reported: ${closed.join(', ')}`);
  await stage.belt(firewall('-D'));
  await stage.belt('network apply');
  await stage.lab.settled();
  await checkPaths(stage);
}
