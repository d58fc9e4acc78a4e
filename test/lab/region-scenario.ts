/** PostgreSQL's region fails together with its API, a recovery script runs, and the region returns. */
import assert from 'node:assert/strict';
import { mkdirSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { continueAfterRecovery } from '../after-recovery.ts';
import { query, writePostgresContext } from '../e2e/postgres.ts';
import { until } from '../until.ts';
import { waitUntilStable } from './checks.ts';
import { OPERATOR, OUTSIDER } from './model.ts';
import { namespacePath, serve } from './namespaces.ts';
import { BELT, ECHO_PORT } from './session.ts';

const ROWS = 100;
const NEW_OPERATOR = '198.51.100.252';
/** The scripts of the belt under test, which may be an installed package. */
export const SCRIPTS = path.join(realpathSync(BELT), '../../examples/recovery');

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

export function database(session) {
  let release = 0;
  const address = async () => (await session.belt('ip node1')).trim();
  mkdirSync(path.join(session.folder, 'db'));
  writePostgresContext(path.join(session.folder, 'db'));
  writeFileSync(path.join(session.folder, 'compose.yaml'), COMPOSE);

  return {
    /** The number of rows that the database must have. */
    rows: ROWS,
    address,
    deploy: () => session.belt('deploy --yes', { RELEASE: String(++release), DOCKER_HOST: process.env.DOCKER_HOST }),
    async insert(first, last) {
      const host = await address();
      await until('PostgreSQL answers', 120_000, async () => (await query(host, 'select 1')) !== null);
      assert.ok(await query(host, `insert into rows select generate_series(${first}, ${last})`));
    },
    async checkRows() {
      const host = await address();
      await until('PostgreSQL answers', 120_000, async () => (await query(host, 'select 1')) !== null);
      assert.equal(await query(host, 'select count(*) from rows'), `${this.rows}\n`);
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

async function expectExit(session, command, code, pattern) {
  const output = await session.shell(`"${BELT}" ${command}`, {}, 1_200_000);
  session.comment(`belt ${command}: exit ${output.code}\n${output.stdout}${output.stderr}`);
  assert.equal(output.code, code);
  assert.match(output.stdout + output.stderr, pattern);
}

/** The operator has another address, and only follows what `belt recover` prints. */
async function recoverBlindly(session) {
  await session.lab.fabric.moveOperator(NEW_OPERATOR);
  const run = async (command) => {
    const began = performance.now();
    const { code, stdout, stderr } = await session.shell(`"${BELT}" ${command}`, {}, 1_200_000);
    session.comment(
      `belt ${command}: exit ${code}, ${((performance.now() - began) / 1000).toFixed(0)} s\n${stdout}${stderr}`,
    );
    return { code, stderr };
  };

  const { stderr } = await run('recover --yes');
  const [, next] = /^next: belt (recover --relocate .* --allow-data-loss --yes)$/m.exec(stderr) ?? [];
  assert.ok(next, stderr);
  return run(next);
}

/** A restore and a relocation fail while the swarm has a quorum. Neither may leave a trace. */
async function failWithoutTrace(session, application, { lost, script, relocate }) {
  const { lab, setup } = session;
  const machines = lab.hosts().length;
  const outage = await failRegions(session, lost);
  await lab.fabric.moveOperator(NEW_OPERATOR);

  // The firewall makes the surviving managers look lost.
  const restore = `backup restore latest --create --yes ${relocate} --allow-from me`;
  await expectExit(session, restore, 5, /^next: .* --allow-from me --allow-data-loss$/m);
  await expectExit(session, `${restore} --allow-data-loss`, 5, /still managers/);
  const endShortage = setup.sellOut();
  const { code, stderr } = await runScript(session, script);
  assert.equal(code, 1);
  assert.match(stderr, /Nothing was declared lost/);
  assert.equal(lab.hosts().length, machines);

  endShortage();
  await outage.end();
  await until(
    'the firewall is updated',
    240_000,
    async () => (await session.shell(`"${BELT}" network apply`)).code === 0,
  );
  await waitUntilStable(session);
  assert.equal((await runScript(session, script)).code, 5);
  application.rows = ROWS + 10;
  await application.checkRows();
  await until(
    'a backup is complete',
    120_000,
    async () => (await session.belt('backup create --to backups --yes')) !== null,
  );
}

/** The backups are unavailable with the region. The relocation then takes the rows from the returned machine. */
async function relocateWithoutBackups(session, application, { lost, script, relocate }) {
  const backups = path.join(session.folder, 'backups');
  await application.insert(ROWS + 11, ROWS + 30);
  application.rows = ROWS + 30;
  const formerAddress = await application.address();
  const outage = await failRegions(session, lost);
  renameSync(backups, `${backups}.away`);

  assert.equal((await runScript(session, script)).code, 5);
  await expectExit(session, `swarm replace ${relocate} --without-backups --allow-data-loss --yes`, 3, /shop_data/);
  await outage.end();
  renameSync(`${backups}.away`, backups);
  const log = `"${BELT}" exec mg1,mg2 -- sudo journalctl -u belt-agent -o cat`;
  await until('a manager has reached the old machine', 120_000, async () =>
    /lost machine node1 .* has returned/.test((await session.shell(log)).stdout),
  );
  await until('the old database has stopped', 60_000, async () => (await query(formerAddress, 'select 1')) === null);
  await session.belt('network apply');

  const { code, stderr } = await runScript(session, script);
  assert.equal(code, 0);
  assert.match(stderr, /Copied volume shop_data from node1-lost/);
  await application.checkRows();
  await session.belt('backup create --to backups --yes');
  await application.insert(ROWS + 31, ROWS + 32);
  await session.belt('backup restore latest --volume shop_data --overwrite --yes');
  await application.checkRows();
  return outage;
}

/** `create` has the commands that build the cluster. node1 must be in one of the `lost` regions. Without `script`, `belt recover` runs. */
export async function loseRegion(session, { create, lost, script, groups, hasMoved = false, isDisturbed = false }) {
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

    let outage;
    if (isDisturbed) {
      const story = { lost, script, relocate: `--relocate ${lost}=${script.split(' ')[1]}` };
      await failWithoutTrace(session, application, story);
      outage = await relocateWithoutBackups(session, application, story);
    } else {
      outage = await failRegions(session, lost);
      const withScript = hasMoved ? recoverElsewhere : runScript;
      assert.equal((await (script === undefined ? recoverBlindly : withScript)(session, script)).code, 0);
      await application.checkRows();
      assert.deepEqual(await deferred(), ['deferred/power']);
      if (groups) assert.deepEqual(JSON.parse(await session.belt('plan --json')).steps, []);
      await continueAfterRecovery((command) => session.belt(command), { application });
      await outage.end();
    }

    await session.belt('network apply');
    const returned = lab.hosts().filter(({ name }) => outage.names.includes(name));
    assert.deepEqual(
      returned.map(({ isOn }) => isOn),
      outage.names.map(() => false),
    );
    assert.deepEqual(await deferred(), ['deferred/disks']);
    await application.checkRows();

    // A lost machine's firewall does not admit an operator who has moved since.
    if (!hasMoved && script !== undefined) {
      await application.insert(1_000, 1_000);
      await session.belt('backup restore --from-machine node1-lost --volume shop_data --overwrite --yes');
      application.rows = isDisturbed ? ROWS + 30 : ROWS + 10;
      await application.checkRows();
    }

    await session.belt('cluster rm default --yes --allow-data-loss');
    assert.deepEqual(lab.hosts(), []);
  } finally {
    stopEcho();
  }
}
