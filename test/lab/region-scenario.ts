/** PostgreSQL's region fails together with its API, a recovery script runs, and the region returns. */
import assert from 'node:assert/strict';
import { mkdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { continueAfterRecovery } from '../after-recovery.ts';
import { query, writePostgresContext } from '../e2e/postgres.ts';
import { until } from '../until.ts';
import { OPERATOR, OUTSIDER } from './model.ts';
import { namespacePath, serve } from './namespaces.ts';
import { BELT, ECHO_PORT } from './session.ts';

const ROWS = 100;
const NEW_OPERATOR = '198.51.100.252';
/** The scripts of the belt under test, which may be an installed package. */
const SCRIPTS = path.join(realpathSync(BELT), '../../examples/recovery');

const COMPOSE = `name: shop
services:
  db:
    build: db
    environment: [RELEASE]
    volumes: ['data:/data']
    ports: [{ target: 5432, published: 5432, mode: host }]
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.labels.tier==db] } }
volumes: { data: {} }
`;

function database(session) {
  let release = 0;
  const address = async () => (await session.belt('ip node1')).trim();
  mkdirSync(path.join(session.folder, 'db'));
  writePostgresContext(path.join(session.folder, 'db'));
  writeFileSync(path.join(session.folder, 'compose.yaml'), COMPOSE);

  return {
    deploy: () => session.belt('deploy --yes', { RELEASE: String(++release), DOCKER_HOST: process.env.DOCKER_HOST }),
    async insert(first, last) {
      const host = await address();
      await until('PostgreSQL answers', 120_000, async () => (await query(host, 'select 1')) !== null);
      assert.ok(await query(host, `insert into rows select generate_series(${first}, ${last})`));
    },
    async checkRows() {
      assert.equal(await query(await address(), 'select count(*) from rows'), `${ROWS}\n`);
    },
  };
}

async function runScript(session, line, env = {}) {
  const began = performance.now();
  const PATH = `${path.dirname(BELT)}:${session.env.PATH}`;
  const { code, stdout, stderr } = await session.shell(`sh ${SCRIPTS}/${line}`, { PATH, ...env }, 1_200_000);
  session.comment(`${line}: exit ${code}, ${((performance.now() - began) / 1000).toFixed(0)} s\n${stdout}${stderr}`);
  return { code, stderr };
}

/** The operator has another address, and only the backup key. The first attempt must create nothing. */
async function recoverElsewhere(session, script) {
  await session.runShell('cp .belt/*/backup.key .');
  for (const name of ['.belt', '.belt.yml']) rmSync(path.join(session.folder, name), { recursive: true });
  await session.lab.fabric.moveOperator(NEW_OPERATOR);

  const machines = session.lab.hosts().length;
  const refused = await runScript(session, script);
  assert.match(refused.stderr, new RegExp(`${OPERATOR}.*allow_from.*${NEW_OPERATOR}`));
  assert.equal(session.lab.hosts().length, machines);
  return runScript(session, script, { ALLOW_FROM: 'me' });
}

/** The machines keep running, as behind a failed network. Returns their names in the lab, and the end of the outage. */
export async function failRegions(session, regions, program = BELT) {
  const { lab, setup } = session;
  const { stdout } = await session.shell(`"${program}" ls --json`);
  const machines = JSON.parse(stdout).filter(({ region }) => regions.includes(region));
  const hosts = lab.hosts().filter((host) => machines.some(({ publicIpv4 }) => publicIpv4 === host.publicIpv4));
  const names = hosts.map(({ name }) => name);
  assert.notEqual(names.length, 0);

  const outages = regions.map((region) => setup.failRegion(region));
  for (const name of names) await lab.unplug(name);
  const end = async () => {
    for (const name of names) await lab.unplug(name, false);
    for (const endOutage of outages) endOutage();
  };
  return { names, end };
}

/** `create` has the commands that build the cluster. node1 must be in one of the `lost` regions. */
export async function loseRegion(session, { create, lost, script, groups, hasMoved = false }) {
  const { lab } = session;
  const deferred = async () =>
    JSON.parse(await session.belt('swarm status --json')).problems.flatMap(({ id }) =>
      /^deferred/.test(id) ? id : [],
    );
  const stopEcho = await serve(namespacePath('internet'), 'echo.ts', OUTSIDER, ECHO_PORT);
  try {
    if (groups) writeFileSync(path.join(session.folder, 'belt.cluster.yml'), groups);
    for (const command of ['cluster update open=5432', ...create, 'swarm label node1 tier=db'])
      await session.belt(command);
    const application = database(session);
    await application.deploy();
    await application.insert(1, ROWS);
    await session.belt('backup create --to backups --yes');
    await application.insert(ROWS + 1, ROWS + 10);

    const outage = await failRegions(session, lost);
    assert.equal((await (hasMoved ? recoverElsewhere : runScript)(session, script)).code, 0);
    await application.checkRows();
    assert.deepEqual(await deferred(), ['deferred/power']);
    if (groups) assert.deepEqual(JSON.parse(await session.belt('plan --json')).steps, []);
    await continueAfterRecovery((command) => session.belt(command), { application });

    await outage.end();
    await session.belt('network apply');
    const returned = lab.hosts().filter(({ name }) => outage.names.includes(name));
    assert.deepEqual(
      returned.map(({ isOn }) => isOn),
      outage.names.map(() => false),
    );
    assert.deepEqual(await deferred(), ['deferred/disks']);
    await application.checkRows();

    await session.belt('cluster rm default --yes');
    assert.deepEqual(lab.hosts(), []);
  } finally {
    stopEcho();
  }
}
