/** `deploy` and `service ls` agree about services that exit with 0. */
import { afterEach, beforeAll, expect, test } from 'vitest';

import { buildSmall, exits, QUICK, SERVER } from '../applications/kit.ts';
import { eventually } from '../production/cluster.ts';

const DEPLOY = 'deploy -c exit/compose.yaml --healthy-for 0 --no-rollback';

export function exited(cluster) {
  const write = (mode, web) =>
    cluster.write('exit/compose.yaml', {
      services: { web: { ...SERVER, restart: 'on-failure', deploy: { ...QUICK, mode }, ...web } },
    });
  const status = async () => /exit_web .* (\w*healthy) /.exec((await cluster.tried('service ls')).stdout)[1];

  beforeAll(() => buildSmall(cluster));
  afterEach(() => cluster.belt('stack rm exit --yes'));

  test.each(['replicated', 'global'])(
    'a %s service that exits at once is healthy only without a port',
    async (mode) => {
      write(mode, { command: ['true'], ports: [{ target: 80, published: 8080, mode: 'host' }] });
      expect(await exits(cluster, 1, DEPLOY)).toContain('belt.one-time=true');
      expect(await status()).toBe('unhealthy');

      write(mode, { command: ['echo'] });
      await cluster.belt(DEPLOY);
      expect(await status()).toBe('healthy');
    },
  );

  test('a server that exits later fails the next deployment, until it is restarted as suggested', async () => {
    write('replicated', {});
    await cluster.belt(DEPLOY);
    await cluster.inside('mg0', 'docker kill -s TERM $(docker ps -qf name=exit_web)');
    await eventually('the server has exited', async () => (await status()) === 'unhealthy');

    expect(await exits(cluster, 1, DEPLOY)).toContain('belt service restart exit_web');
    await cluster.belt('service restart exit_web');
    await cluster.belt(DEPLOY);
    expect(await status()).toBe('healthy');
  });
}
