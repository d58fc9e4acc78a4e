/** The stack `app`: a web server on every worker behind a real haproxy, and PostgreSQL on a volume. */
import { afterAll, expect, test } from 'vitest';

import { writePostgresContext } from '../postgres.ts';
import { writeWebContext } from '../stack-images.ts';
import { sh } from '../stage.ts';
import { expectPages, withRequests, withWrites } from './clients.ts';

/** Serves its node's name, and the client's address at /cgi-bin/client. It stops at once, without a grace period. */
const SERVE = `echo $$NODE >/www/index.html; mkdir /www/cgi-bin; cd /www/cgi-bin
printf '#!/bin/sh\\necho; echo $$HTTP_X_FORWARDED_FOR' >client; chmod +x client
trap 'exit 0' TERM; httpd -f -p 80 -h /www & wait`;
export const WEB = {
  build: 'web',
  image: 'belt-test-app-web',
  command: ['sh', '-c', SERVE],
  environment: { NODE: '{{.Node.Hostname}}' },
};
const ON_WORKERS = { endpoint_mode: 'dnsrr', placement: { constraints: ['node.role==worker'] } };
const publish = (port) => [{ target: port, published: port, mode: 'host' }];
const SERVICES = {
  web: { ...WEB, ports: publish(80), deploy: { ...ON_WORKERS, mode: 'global' } },
  db: { build: 'db', image: 'belt-test-app-db', ports: publish(5432), volumes: ['data:/data'], deploy: ON_WORKERS },
};
const DEPLOY = 'deploy -c app/compose.yaml --build --healthy-for 1s';

export function application(cluster) {
  // From here on, only the managers have the images.
  afterAll(() => sh('docker', ['image', 'rm', '-f', WEB.image, SERVICES.db.image]));

  test('apply creates the balancer, and the workers become healthy members once the stack is deployed', async () => {
    const web = { group: 'workers', ports: [80], health: { path: '/' } };
    expect(await cluster.apply({ load_balancers: { web } })).toContain('Load balancer web in a: create');
    writeWebContext(cluster.file('app/web'), 'first');
    writePostgresContext(cluster.file('app/db'));
    // Keeps the layers apart from those that another test file builds and removes meanwhile.
    cluster.write('app/db/root/etc/cluster', cluster.cluster);
    cluster.write('app/compose.yaml', { name: 'app', services: SERVICES, volumes: { data: {} } });
    await cluster.belt(DEPLOY);
    await expectPages(cluster);
  });

  test('a new release of the web server fails no request, and leaves the database alone', async () => {
    writeWebContext(cluster.file('app/web'), 'second');
    await withWrites(cluster, () =>
      withRequests(cluster, async () => {
        const { changes } = await cluster.json(DEPLOY);
        expect(changes.map(({ service, change }) => `${service} ${change}`).sort()).toEqual([
          'db unchanged',
          'web update',
        ]);
      }),
    );
    await expectPages(cluster);
  });

  test('a failed migration stops the release with its log, and no task of the application is replaced', async () => {
    const tasks = async () => (await cluster.json('stack ps app --all')).map(({ id, state }) => `${id} ${state}`);
    const before = await tasks();
    const web = {
      environment: { RELEASE: '3' },
      pre_start: [{ command: ['sh', '-c', 'echo no such column; exit 3'] }],
    };
    cluster.write('app/broken.yaml', { services: { web } });
    expect(await cluster.tried('deploy -f app/compose.yaml -f - <app/broken.yaml')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/web-pre-start-1 failed.*code 3.*no such column.*Rolled back/s),
    });
    expect(await tasks()).toEqual(before);
  });

  test("a one-off task has the service's data, and returns its exit code", async () => {
    expect(await cluster.tried("service run app_db -- sh -c 'cat /data/pg/PG_VERSION; exit 4'")).toMatchObject({
      code: 4,
      stdout: expect.stringMatching(/^\d+\n$/),
    });
  });
}
