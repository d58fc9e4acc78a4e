/**
 * Bounds the connections and sequential round trips of the daily commands, which decide how long they take from afar.
 * If a limit is exceeded, send the new read ahead (`src/workspace/read-ahead.ts`) or together with another one.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { countRoundTrips, expectAtMost } from '../round-trips/count.ts';
import { writeClusterFile, writeShop } from '../round-trips/shop.ts';
import { Session } from './session.ts';
import { skipReason } from './stage.ts';

const IMAGE = 'belt-e2e-round-trips';
const DEPLOY = 'deploy --yes --healthy-for 1s';
const LONG = { timeout: 900_000 };

describe.skipIf(skipReason !== null)('round trips with one manager', () => {
  const session = new Session('round-trips');

  const count = (command, env = {}) =>
    countRoundTrips(async (preload) => {
      const variables = Object.entries({ ...env, ...preload }).map(([name, value]) => `${name}='${value}'`);
      const { code, stderr } = await session.shell(`${variables.join(' ')} "${session.program}" ${command}`);
      expect(code, stderr).toBe(0);
    }, session.env);

  beforeAll(async () => {
    writeClusterFile(session.folder, session.cluster);
    writeShop(session.folder, IMAGE);
    await session.belt('apply --yes');
    await session.belt(DEPLOY);
    // The first command after a change also updates the folder's list of machines.
    await session.belt('service ls');
  }, LONG.timeout);

  afterAll(async () => {
    await session.shell(`docker image rm --force ${IMAGE} ${IMAGE}-base`);
    await session.close();
  }, LONG.timeout);

  test.each([
    ['service ls', 3],
    ['service logs web', 5],
    ['service ps web', 4],
    ['stack ls', 4],
    ['swarm nodes', 3],
    ['swarm status', 4],
    [DEPLOY, 6],
  ])('%s takes one connection and %d round trips', LONG, async (command, rounds) => {
    expectAtMost(await count(command), { rounds, connections: 1 });
  });

  test('a changed layer is deployed without polling', LONG, async () => {
    writeShop(session.folder, IMAGE, { page: 'second' });
    expectAtMost(await count(DEPLOY), { rounds: 25, connections: 1 });
  });

  test('more services take no more round trips', LONG, async () => {
    const limits = { rounds: 18, connections: 1 };
    writeShop(session.folder, IMAGE, { page: 'second', edition: 1 });
    expectAtMost(await count(DEPLOY), limits);

    writeShop(session.folder, IMAGE, { page: 'second', edition: 1, copies: 6 });
    await session.belt(DEPLOY);
    writeShop(session.folder, IMAGE, { page: 'second', edition: 2, copies: 6 });
    expectAtMost(await count(DEPLOY), limits);
    expectAtMost(await count(DEPLOY), { rounds: 6, connections: 1 });
  });

  test('a deploy token also uses one connection', LONG, async () => {
    const { token } = JSON.parse((await session.tried('stack token ci --stack shop --json')).stdout);
    expectAtMost(await count('service ls', { BELT_TOKEN: token }), { rounds: 5, connections: 1 });
  });

  test('a backup logs in once', LONG, async () => {
    await session.belt('backup create --yes --to backups');
    const { rounds, connections } = await count('backup create --yes');
    // What is sent over SSH cannot be counted exactly.
    const withCalls = rounds.filter((requests) => requests.some((request) => !request.endsWith(' data')));
    expectAtMost({ rounds: withCalls, connections }, { rounds: 45, connections: 2 });
  });
});
