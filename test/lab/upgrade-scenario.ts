/** Follows docs/guides/upgrading.md on clusters of earlier releases, and then operates them. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { continueAfterRecovery } from '../after-recovery.ts';
import { RELEASE, RELEASE_COMMIT, releasedProgram } from '../release/released-agent.ts';
import { sectionsOf } from '../tutorial.ts';
import { until } from '../until.ts';
import { database, failRegions } from './region-scenario.ts';
import { RELEASED, relayApis, startStore } from './returning-scenario.ts';
import { BELT } from './session.ts';

const [LOST, TARGET] = ['eu-west-1', 'eu-central-1'];
const ROWS = 100;
const DESTINATION = 's3://backups/shop';

const CLUSTER_FILE = `groups:
  managers: { role: manager, topology: 3/3, size: 2gb, names: 'mg[0:9]', regions: [${LOST}, us-east-1, ap-southeast-1] }
  db: { count: 1, size: 2gb, names: 'node[1:9]', regions: [${LOST}], labels: { tier: db } }
`;

/** Has a task on every node. Those outside the lost region must never restart. */
const BYSTANDER = `services:
  idle:
    build: db
    init: true
    entrypoint: [sleep, '86400']
    deploy: { mode: global, endpoint_mode: dnsrr }
`;

const readJson = async (session, command) => JSON.parse((await session.beltQuietly(command)).stdout);

async function build(session) {
  writeFileSync(path.join(session.folder, 'belt.cluster.yml'), CLUSTER_FILE);
  for (const command of ['cluster update open=5432', 'apply --yes']) await session.belt(command);

  const application = database(session);
  const compose = path.join(session.folder, 'compose.yaml');
  writeFileSync(compose, readFileSync(compose, 'utf8').replace('services:\n', BYSTANDER));
  await application.deploy();
  await application.insert(1, ROWS);
  await session.belt('controller install --every 10s --yes');
  return application;
}

/** Kills the relocation once it has declared the region lost, and has ordered the new machines. */
async function interruptRelocation(session) {
  const { lab, folder, env } = session;
  const machines = lab.hosts().length;
  const args = ['swarm', 'replace', '--relocate', `${LOST}=${TARGET}`, '--yes'];
  const child = spawn(session.program, args, { cwd: folder, env, stdio: ['ignore', 'inherit', 'inherit'] });
  const exit = once(child, 'exit');
  try {
    await until('the machines are ordered', 400_000, async () => lab.hosts().length === machines + 2);
  } finally {
    child.kill('SIGKILL');
  }
  assert.deepEqual(await exit, [null, 'SIGKILL']);
}

/** Runs the commands of the guide's procedure. During an outage, it starts with the recovery that the guide asks for. */
async function followGuide(session, { isDown }) {
  const guide = sectionsOf('docs/guides/upgrading.md').get('Upgrade a cluster');
  const recovery = /If the cluster is down.*?run `belt ([^`]+)`/.exec(guide)[1];
  const commands = [...guide.matchAll(/^belt (.+)$/gm)].map(([, line]) => line.replace('node[1:9]', 'node1'));
  assert.deepEqual(commands, ["swarm upgrade --agent 'mg[0:2],node1'", 'network apply', 'backup create', 'doctor']);

  // Doctor cannot check a region that is still down.
  const steps = isDown ? [recovery, ...commands.filter((command) => command !== 'doctor')] : commands;
  for (const step of steps) await session.belt(`${step} --yes`);
}

/** The IDs of a stack's or service's containers on these machines. */
async function containersOn(session, machines, name) {
  const containers = await session.belt(`exec ${machines} -- sudo docker ps -q -f name=${name}`);
  return containers.trim().split('\n').sort();
}

async function expectUpgraded(session) {
  const nodes = await readJson(session, 'swarm nodes --json');
  assert.deepEqual(
    nodes.map(({ name, status, agentStatus }) => `${name} ${status} ${agentStatus}`),
    ['mg0', 'mg1', 'mg2', 'node1'].map((name) => `${name} ready current`),
  );
  for (const { name, agentVersion } of nodes.filter(({ role }) => role === 'manager')) {
    const { version } = await readJson(session, `exec ${name} -- sudo cat /opt/belt/controller/package.json`);
    assert.equal(version, agentVersion);
  }

  const since = Date.now();
  await until('the controller has checked the groups', 180_000, async () => {
    const { checkedAt } = (await readJson(session, 'swarm status --json')).controller;
    return Date.parse(checkedAt) > since;
  });
  assert.deepEqual(JSON.parse(await session.belt('plan --json')).steps, []);
}

/** A pipeline has the token and a checkout, and no cluster folder. */
async function deployWithToken(session, token) {
  const checkout = mkdtempSync(path.join(tmpdir(), 'belt-pipeline-'));
  try {
    await session.runShell(`cp -a compose.yaml db ${checkout}`);
    const env = { BELT_TOKEN: token, RELEASE: 'pipeline', DOCKER_HOST: process.env.DOCKER_HOST };
    const { code, stdout, stderr } = await session.shell(`cd ${checkout} && "${BELT}" deploy --yes`, env);
    session.comment(`belt deploy with the token: exit ${code}\n${stdout}${stderr}`);
    assert.equal(code, 0);
  } finally {
    rmSync(checkout, { recursive: true });
  }

  const inspect = "exec node1 -- 'sudo docker inspect $(sudo docker ps -q -f name=shop_db)'";
  assert.match((await session.beltQuietly(inspect)).stdout, /RELEASE=pipeline/);
}

async function addWorker(session) {
  const group = "  web: { count: 1, size: 2gb, names: 'web[1:9]', regions: [us-east-1] }\n";
  appendFileSync(path.join(session.folder, 'belt.cluster.yml'), group);
  await session.belt('apply --yes');

  const nodes = await readJson(session, 'swarm nodes --json');
  const { status, agentStatus } = nodes.find(({ name }) => name === 'web1');
  assert.equal(`${status} ${agentStatus}`, 'ready current');
}

/** Only the controller acts on the returning region. */
async function endOutage({ lab }, outage) {
  await outage.end();
  await until('the former machines are off', 300_000, async () =>
    lab.hosts().every(({ name, isOn }) => isOn !== outage.names.includes(name)),
  );
}

async function removeCluster(session) {
  await session.belt('cluster rm default --yes --allow-data-loss');
  assert.deepEqual(session.lab.hosts(), []);
}

/** A cluster of the last release has an application, a controller, a backup schedule and a deploy token. */
export async function upgradeLastRelease(session) {
  const released = await releasedProgram(session.folder, RELEASE_COMMIT);
  const store = await startStore(session);
  const relays = relayApis(session.lab, [session.setup.env.AWS_ENDPOINT_URL, store.url]);
  try {
    session.program = released;
    const application = await build(session);
    await session.belt(`backup schedule --every 1h --to ${DESTINATION} --yes`);
    const token = (await session.belt('stack token ci --stack shop --allow port=5432')).trim();
    const readTasks = (name) => containersOn(session, "'mg[0:2],node1'", name);
    const tasks = await readTasks('shop_');
    const idleTasks = await readTasks('shop_idle');
    assert.equal(tasks.length, 5);

    session.program = BELT;
    const before = await readJson(session, 'swarm nodes --json');
    assert.deepEqual(new Set(before.map(({ agentVersion }) => agentVersion)), new Set([RELEASE]));
    await followGuide(session, { isDown: false });
    await expectUpgraded(session);
    assert.deepEqual(await readTasks('shop_'), tasks);
    await application.checkRows();

    await addWorker(session);
    await application.deploy();
    assert.deepEqual(await readTasks('shop_idle'), idleTasks);
    await deployWithToken(session, token);

    // The backup goes to the old schedule's destination, and is the only one with these rows.
    await application.insert(ROWS + 1, ROWS + 10);
    application.rows = ROWS + 10;
    await session.belt('backup create --yes');
    assert.notEqual((await readJson(session, 'swarm status --json')).backups.schedule, null);

    const outage = await failRegions(session, [LOST]);
    await session.belt(`recover --relocate ${LOST}=${TARGET} --allow-data-loss --yes`);
    await application.checkRows();
    await endOutage(session, outage);
    await continueAfterRecovery((command) => session.belt(command), { application, backups: DESTINATION });
    await removeCluster(session);
  } finally {
    await relays.close();
    await store.stop();
  }
}

/** A cluster of 0.7.0, whose agents are below the minimum version, has a controller and an unfinished relocation. */
export async function upgradeDuringRelocation(session) {
  const released = await releasedProgram(session.folder, RELEASED);
  const relays = relayApis(session.lab, [session.setup.env.AWS_ENDPOINT_URL]);
  try {
    session.program = released;
    const application = await build(session);
    await session.belt('backup create --to backups --yes');
    const machines = await readJson(session, 'ls --json');
    const survivors = machines.flatMap(({ name, region }) => (region === LOST ? [] : name));
    const tasks = await containersOn(session, survivors, 'shop_idle');
    assert.equal(tasks.length, 2);

    const outage = await failRegions(session, [LOST], released);
    await interruptRelocation(session);

    session.program = BELT;
    await followGuide(session, { isDown: true });
    await application.checkRows();
    await expectUpgraded(session);
    await application.deploy();
    assert.deepEqual(await containersOn(session, survivors, 'shop_idle'), tasks);

    await endOutage(session, outage);
    await continueAfterRecovery((command) => session.belt(command), { application });
    await removeCluster(session);
  } finally {
    await relays.close();
  }
}
