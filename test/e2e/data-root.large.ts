/** `data-root` in `engine_config`, on machines whose image already runs Docker. */
import { afterAll, describe, expect, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason } from './stage.ts';

const MINUTES = 60_000;
const PRINT_ROOT = 'docker info --format {{.DockerRootDir}}';

describe.skipIf(skipReason !== null)('data-root', { timeout: 5 * MINUTES }, () => {
  const session = new Session('root');
  afterAll(() => session.close(), 2 * MINUTES);

  test('an empty engine moves to the directory before it joins', async () => {
    await session.belt('cluster new --driver docker root');
    await session.belt('cluster update image=debian-13-docker');
    await session.belt(`cluster update 'engine_config={"data-root":"/srv/docker","storage-driver":"vfs"}'`);
    await session.belt('create 1gb mg0 node1');

    await session.belt('swarm init mg0');
    await session.shown('mg0', 1, 1);
    expect(await session.on('mg0', PRINT_ROOT)).toBe('/srv/docker\n');
  });

  test('an engine with a volume is refused, and joins once the volume is gone', async () => {
    await session.on('node1', 'docker volume create notes');
    const refused = await session.tried('swarm join mg0 node1');
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toContain('would start empty');
    expect(await session.on('node1', `${PRINT_ROOT}; docker volume ls -q`)).toBe('/var/lib/docker\nnotes\n');

    await session.on('node1', 'docker volume rm notes');
    await session.belt('swarm join mg0 node1');
    await session.shown('mg0', 1, 2);
    expect(await session.on('node1', PRINT_ROOT)).toBe('/srv/docker\n');
  });
});
