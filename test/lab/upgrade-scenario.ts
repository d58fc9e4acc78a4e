/** Follows docs/guides/upgrading.md on a cluster of 0.7.0, with a controller and an unfinished relocation. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { continueAfterRecovery } from '../after-recovery.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { sectionsOf } from '../tutorial.ts';
import { until } from '../until.ts';
import { database, failRegions } from './region-scenario.ts';
import { RELEASED, relayApis } from './returning-scenario.ts';
import { BELT } from './session.ts';

const [LOST, TARGET] = ['eu-west-1', 'eu-central-1'];
const ROWS = 100;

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
  for (const command of ['backup create --to backups --yes', 'controller install --every 10s --yes'])
    await session.belt(command);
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

async function followGuide(session) {
  const guide = sectionsOf('docs/guides/upgrading.md').get('From 0.7 and earlier');
  const steps = [...guide.matchAll(/^\d\. .*?[Rr]un `belt ([^`]+)`/gm)].map(([, command]) => command);
  assert.deepEqual(steps, ['recover', 'swarm upgrade --agent RANGE', 'network apply', 'backup create']);

  for (const step of steps) await session.belt(`${step.replace('RANGE', "'mg[0:2],node1'")} --yes`);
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

export async function upgradeDuringRelocation(session) {
  const { lab, setup } = session;
  const released = await releasedProgram(session.folder, RELEASED);
  const relays = relayApis(lab, [setup.env.AWS_ENDPOINT_URL]);
  try {
    session.program = released;
    const application = await build(session);
    const machines = await readJson(session, 'ls --json');
    const survivors = machines.flatMap(({ name, region }) => (region === LOST ? [] : name));
    const readTasks = async () => {
      const containers = await session.belt(`exec ${survivors} -- sudo docker ps -q -f name=shop_idle`);
      return containers.trim().split('\n').sort();
    };
    const tasks = await readTasks();
    assert.equal(tasks.length, 2);

    const outage = await failRegions(session, [LOST], released);
    await interruptRelocation(session);

    session.program = BELT;
    await followGuide(session);
    await application.checkRows();
    await expectUpgraded(session);
    await application.deploy();
    assert.deepEqual(await readTasks(), tasks);

    // Only the controller acts on the returning region.
    await outage.end();
    await until('the former machines are off', 300_000, async () =>
      lab.hosts().every(({ name, isOn }) => isOn !== outage.names.includes(name)),
    );
    await continueAfterRecovery((command) => session.belt(command), { application });

    await session.belt('cluster rm default --yes --allow-data-loss');
    assert.deepEqual(lab.hosts(), []);
  } finally {
    await relays.close();
  }
}
