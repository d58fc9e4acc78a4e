/** A cluster is restored in another region. Its former region then returns, with a controller that still heals. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { startMinio } from '../e2e/minio.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { until } from '../until.ts';
import { serve } from './namespaces.ts';
import { failRegions } from './region-scenario.ts';
import { relaySocket, relayTo } from './relay.ts';
import { BELT } from './session.ts';

/** The last release whose controller knows no generations. */
export const RELEASED = '6212358b';
const [LOST, TARGET] = ['eu-west-1', 'eu-central-1'];
/** A controller destroys a duplicate once it has listed it for 30 s. */
const WATCH_MS = 75_000;

/** The EC2 fake and MinIO accept the same key. */
export const CREDENTIALS = { id: 'AKIAFAKE', secret: 'belt-test-secret' };
const STORE_PORT = 9900;
export const STORE_URL = `http://127.0.0.1:${STORE_PORT}`;

export const startStore = ({ folder }) =>
  startMinio(`${folder}/minio`, '127.0.0.1', { ...CREDENTIALS, port: STORE_PORT });

const CLUSTER_FILE = `groups:
  managers: { role: manager, topology: 1/1, size: 2gb, names: 'mg[0:9]', regions: [${LOST}] }
  web: { count: 1, size: 2gb, names: 'node[1:9]', regions: [${LOST}] }
`;

/** Gives every machine the APIs on the host's loopback, as soon as it runs. `requests()` counts what they send. */
export function relayApis(lab, urls) {
  const ports = urls.map((url) => Number(new URL(url).port));
  let requests = 0;
  const servers = ports.map((port) =>
    relayTo(() => connect(port, '127.0.0.1'))
      .on('connection', (socket) => socket.on('data', () => requests++))
      .listen(relaySocket(port)),
  );

  const relays = new Map();
  const timer = setInterval(() => {
    for (const { name } of lab.hosts().filter(({ isOn }) => isOn)) {
      if (relays.has(name) || !lab.isRunning(name)) continue;
      relays.set(name, Promise.all(ports.map((port) => serve(lab.namespaceOf(name), './relay.ts', '127.0.0.1', port))));
    }
  }, 1_000);

  async function close() {
    clearInterval(timer);
    for (const started of await Promise.allSettled(relays.values())) for (const stop of started.value ?? []) stop();
    for (const server of servers) server.close();
  }
  return { requests: () => requests, close };
}

/** The running machines, their addresses and their firewalls. */
const cloudState = (lab) =>
  lab.hosts().map(({ name, isOn, publicIpv4, inboundRules }) => ({ name, isOn, publicIpv4, inboundRules }));

/** Runs a command in the copy of the project from before the outage. */
async function inOutdatedFolder(session, program, command) {
  const output = await session.shell(`cd outdated && "${program}" ${command}`);
  session.comment(`outdated folder: belt ${command}, exit ${output.code}\n${output.stdout}${output.stderr}`);
  return output;
}

async function build(session, program, destination) {
  writeFileSync(path.join(session.folder, 'belt.cluster.yml'), CLUSTER_FILE);
  const backup = destination.startsWith('s3:') ? 'schedule --every 1h' : 'create';
  for (const command of ['apply', 'controller install --every 5s', `backup ${backup} --to ${destination}`])
    await session.runShell(`"${program}" ${command} --yes`);
  await session.runShell('mkdir outdated && cp -a .belt .belt.yml belt.cluster.yml outdated');
}

async function restore(session, destination) {
  await session.belt(
    `backup restore latest --from ${destination} --create --relocate ${LOST}=${TARGET} --allow-data-loss --yes`,
  );
  // The restored controller would power the former machines off, and might win that race.
  await session.belt('exec mg0 -- sudo systemctl stop belt-controller');
  // node2 has a name of the former cluster's group, but no namesake there.
  await session.belt('group scale web=2 --yes');
  await session.belt('exec node1 -- sudo touch /written-after-the-restore');
}

export async function returnWithController(session, { isReleased, isScheduled }) {
  const { lab, setup } = session;
  const program = isReleased ? await releasedProgram(session.folder, RELEASED) : BELT;
  const destination = isScheduled ? 's3://backups/shop' : 'backups';
  const store = isScheduled ? await startStore(session) : null;
  const relays = relayApis(lab, [setup.env.AWS_ENDPOINT_URL, store?.url].filter(Boolean));
  try {
    await build(session, program, destination);
    const outage = await failRegions(session, [LOST], program);
    await restore(session, destination);

    await lab.settled();
    const before = cloudState(lab);
    await outage.end();
    const requests = relays.requests();
    await until('the former controller is back', 180_000, async () => relays.requests() > requests + 10);
    await sleep(WATCH_MS);

    const log = 'exec mg0 -- sudo journalctl -u belt-controller -n 30 -o cat';
    const { stdout } = await inOutdatedFolder(session, program, log);
    assert.doesNotMatch(stdout, /duplicate name/);
    const { controller } = JSON.parse((await session.shell(`cd outdated && "${program}" swarm status --json`)).stdout);
    session.comment(`the former controller: ${JSON.stringify(controller)}`);
    assert.ok(Date.now() - Date.parse(controller.checkedAt) < WATCH_MS, 'the former controller has checked its groups');
    if (isReleased && !isScheduled) assert.equal(controller.problem, null);
    else assert.match(controller.problem, /recovery has replaced this cluster|has taken over/);

    for (const command of ['apply --yes', 'keep --once', 'doctor --remove --yes', 'cluster rm default --yes']) {
      const { code, stderr } = await inOutdatedFolder(session, BELT, command);
      assert.equal(code, 5);
      // The former cluster keeps its agents, so a released one is also refused for their version.
      assert.match(
        stderr,
        isReleased ? /recovery has replaced this cluster|is too old/ : /recovery has replaced this cluster/,
      );
    }
    await lab.settled();
    assert.deepEqual(cloudState(lab), before);
    await session.belt('exec node1 -- test -e /written-after-the-restore');
    const { workers } = JSON.parse((await session.beltQuietly('swarm status --json')).stdout);
    assert.equal(workers.ready, 2);

    await session.belt('network apply');
    assert.deepEqual(
      lab.hosts().flatMap(({ name, isOn }) => (isOn ? [] : name)),
      outage.names,
    );
    await session.belt('cluster rm default --yes --allow-data-loss');
    assert.deepEqual(lab.hosts(), []);
  } finally {
    await relays.close();
    await store?.stop();
  }
}
