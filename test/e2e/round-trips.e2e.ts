/**
 * Bounds the connections and sequential round trips of the daily commands, which decide how long they take from afar.
 * If a limit is exceeded, send the new read ahead (`src/workspace/read-ahead.ts`) or together with another one.
 */
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { countRoundTrips, expectAtMost } from '../round-trips/count.ts';
import { createManager, removeManager, writeShop } from '../round-trips/shop.ts';
import { Session } from './session.ts';
import { skipReason } from './stage.ts';

const IMAGE = 'belt-e2e-round-trips';
const DEPLOY = 'deploy --yes --healthy-for 1s';
const BACKUP = 'backup create --yes';
const LONG = { timeout: 900_000 };
/** Each takes one connection. */
const DAILY = [
  ['service ls', 3],
  ['service logs web', 5],
  ['service ps web', 4],
  ['stack ls', 4],
  ['swarm nodes', 3],
  ['swarm status', 4],
  [DEPLOY, 6],
];
const CHANGED_LAYER = { rounds: 25, connections: 1 };
const CHANGED_SERVICES = { rounds: 18, connections: 1 };
/** The rounds with a call to the agent. Some of them overlap with the SSH login. */
const BACKUP_CALLS = { rounds: 32, connections: 2 };
/** A login and the tunnel's channel take six. The count is higher if a response of the server arrives in parts. */
const LOGIN_ROUNDS_MAX = 10;

/** What is sent over SSH cannot be counted exactly while several commands run, because they fall out of step. */
const withoutSsh = ({ rounds, connections }) => ({
  rounds: rounds.filter((requests) => requests.some((request) => !request.endsWith(' data'))),
  connections,
});

describe.skipIf(skipReason !== null)('round trips with one manager', () => {
  const session = new Session('round-trips');

  let address = '';

  const beltIn = async (command, directory) => {
    const { code, stdout, stderr } = await session.shell(`cd ${directory} && "${session.program}" ${command}`);
    expect(code, stderr).toBe(0);
    return stdout;
  };

  const count = async (command, env = {}) => {
    const trace = await countRoundTrips(async (preload) => {
      const variables = Object.entries({ ...env, ...preload }).map(([name, value]) => `${name}='${value}'`);
      const { code, stderr } = await session.shell(`${variables.join(' ')} "${session.program}" ${command}`);
      expect(code, stderr).toBe(0);
    }, session.env);
    console.log(`${command}: ${trace.rounds.length} round trips, ${withoutSsh(trace).rounds.length} without SSH`);
    return trace;
  };

  beforeAll(async () => {
    address = await createManager(session.folder, session.cluster, beltIn);
    writeShop(session.folder, IMAGE);
    await session.belt(DEPLOY);
    // The first command after a change also updates the folder's list of machines.
    await session.belt('service ls');
  }, LONG.timeout);

  afterAll(async () => {
    await session.shell(`docker image rm --force ${IMAGE} ${IMAGE}{1..3} ${IMAGE}-base`);
    await removeManager(session.cluster, beltIn);
    rmSync(session.folder, { recursive: true });
  }, LONG.timeout);

  test.each(DAILY)('%s takes one connection and %d round trips', LONG, async (command, rounds) => {
    expectAtMost(await count(command), { rounds, connections: 1 });
  });

  test.each(DAILY)('%s takes one login and %d round trips through the SSH tunnel', LONG, async (command, rounds) => {
    const trace = await count(command, { BELT_SSH_PROXY: `root@${address}` });
    // The second connection goes to the tunnel's local end, and its round is counted too.
    expect(trace.connections).toEqual([`${address}:22`, expect.stringMatching(/^127\.0\.0\.1:/)]);
    expectAtMost(withoutSsh(trace), { rounds: rounds + 1, connections: 2 });
    expectAtMost(trace, { rounds: rounds + LOGIN_ROUNDS_MAX, connections: 2 });
  });

  test('a changed layer is deployed without polling', LONG, async () => {
    writeShop(session.folder, IMAGE, { page: 'second' });
    expectAtMost(await count(DEPLOY), CHANGED_LAYER);
  });

  test('more services take no more round trips', LONG, async () => {
    writeShop(session.folder, IMAGE, { page: 'second', edition: 1 });
    expectAtMost(await count(DEPLOY), CHANGED_SERVICES);

    writeShop(session.folder, IMAGE, { page: 'second', edition: 1, copies: 6 });
    await session.belt(DEPLOY);
    writeShop(session.folder, IMAGE, { page: 'second', edition: 2, copies: 6 });
    expectAtMost(await count(DEPLOY), CHANGED_SERVICES);
    expectAtMost(await count(DEPLOY), { rounds: 6, connections: 1 });
  });

  test('a deploy token also uses one connection', LONG, async () => {
    const { token } = JSON.parse((await session.tried('stack token ci --stack shop --json')).stdout);
    expectAtMost(await count('service ls', { BELT_TOKEN: token }), { rounds: 5, connections: 1 });
  });

  test('a backup logs in once', LONG, async () => {
    await session.belt('backup create --yes --to backups');
    const trace = await count(BACKUP);
    expectAtMost(withoutSsh(trace), BACKUP_CALLS);
    expectAtMost(trace, { rounds: 66, connections: 2 });
  });

  test('more images and volumes take no more round trips', LONG, async () => {
    const larger = { sites: 3, databases: 4 };
    writeShop(session.folder, IMAGE, { ...larger, page: 'second' });
    await session.belt(DEPLOY);
    writeShop(session.folder, IMAGE, { ...larger, page: 'third' });
    expectAtMost(await count(DEPLOY), CHANGED_LAYER);

    await session.belt(BACKUP);
    const trace = await count(BACKUP);
    expectAtMost(withoutSsh(trace), BACKUP_CALLS);
    expect(trace.restic).toEqual({ runs: 4, groups: 1 });
  });

  test('the limits hold after 20 releases and backups', LONG, async () => {
    for (let edition = 0; edition < 20; edition += 1) {
      writeShop(session.folder, IMAGE, { page: 'third', edition });
      await session.belt(DEPLOY);
      await session.belt(BACKUP);
    }

    expectAtMost(withoutSsh(await count(BACKUP)), BACKUP_CALLS);
    for (const [command, rounds] of DAILY) expectAtMost(await count(command), { rounds, connections: 1 });

    writeShop(session.folder, IMAGE, { page: 'third', edition: 20 });
    const changedServices = await count(DEPLOY);
    writeShop(session.folder, IMAGE, { page: 'fourth', edition: 20 });
    const changedLayer = await count(DEPLOY);
    // Once the history is full, each release removes the oldest one, and repeats the reads that follow.
    expectAtMost(changedServices, { ...CHANGED_SERVICES, rounds: CHANGED_SERVICES.rounds + 2 });
    expectAtMost(changedLayer, CHANGED_LAYER);
  });
});
