/** A web application that reads PostgreSQL for every request, behind haproxy. */
import { once } from 'node:events';
import { chmodSync, readFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';

import { query, writePostgresContext } from '../postgres.ts';
import { awaitMembers, balancer, withRequests } from '../production/clients.ts';
import { eventually } from '../production/cluster.ts';
import { exits, QUICK, taskIds } from './kit.ts';

const IMAGE = 'belt-test-shop';
const DEPLOY = 'deploy -c shop/compose.yaml --healthy-for 1s';
/** Answers with its node's name only if the table of its release exists. */
const PAGE = `#!/bin/sh\nsleep 0.3; printf 'Content-Type: text/plain\\r\\n\\r\\n'; psql -XAtc "select '$NODE' from release$RELEASE"\n`;

export function shop(cluster) {
  function write(release, { migration = `create table if not exists release${release} as select 1`, web = {} } = {}) {
    const environment = {
      PGHOST: 'db',
      PGUSER: 'postgres',
      PGSSLMODE: 'disable',
      RELEASE: release,
      NODE: '{{.Node.Hostname}}',
    };
    const onManager = { placement: { constraints: ['node.role==manager'] } };
    const services = {
      db: {
        build: '.',
        image: IMAGE,
        volumes: ['data:/data'],
        secrets: ['password'],
        healthcheck: { test: 'psql -h 127.0.0.1 -c ""', interval: '1h', start_period: '5m', start_interval: '1s' },
        deploy: { ...QUICK, ...onManager },
      },
      migrate: {
        image: IMAGE,
        environment,
        command: ['psql', '-c', migration],
        restart: 'no',
        depends_on: { db: { condition: 'service_healthy' } },
        deploy: { endpoint_mode: 'dnsrr' },
      },
      web: {
        image: IMAGE,
        environment,
        command: 'httpd -f -p 80 -h /www',
        stop_signal: 'SIGKILL',
        configs: [{ source: 'page', target: '/www/cgi-bin/index.cgi', mode: 0o555 }],
        ports: [{ target: 80, published: 80, mode: 'host' }],
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
        deploy: {
          ...QUICK,
          mode: 'global',
          restart_policy: { delay: '1s' },
          placement: { constraints: ['node.role==worker'] },
        },
        ...web,
      },
    };
    const secrets = { password: { driver: 'exec', driver_opts: { command: "echo 'from a command'" } } };
    cluster.write('shop/compose.yaml', {
      services,
      secrets,
      volumes: { data: {} },
      configs: { page: { file: 'page' } },
    });
  }
  afterAll(() => cluster.shell('rm -rf .belt/hooks'));

  test('the first deployment starts the database, the migration and the web servers in that order', async () => {
    writePostgresContext(cluster.file('shop'), ['psql']);
    cluster.write('shop/page', PAGE);
    write(1);
    cluster.write('.belt/hooks/post-deploy', '#!/bin/sh\necho $BELT_STACK $BELT_RESULT >hooked\n');
    chmodSync(cluster.file('.belt/hooks/post-deploy'), 0o700);
    await cluster.belt('cluster config --trust --yes');
    await cluster.belt('stack config -c shop/compose.yaml --trust --yes');
    expect(await cluster.belt(DEPLOY)).toContain('Order: db → migrate → web');
    expect(readFileSync(cluster.file('hooked'), 'utf8')).toBe('shop done\n');
    await awaitMembers(cluster);
  });

  test('an upgrade with a long migration releases the lease, and fails no request', async () => {
    write(2, { migration: 'create table release2 as select 1 from pg_sleep(25)' });
    await withRequests(cluster, async () => {
      const output = await exits(cluster, 0, `${DEPLOY} --progress json`);
      expect(output).toMatch(
        /each node leaves load balancer web in turn.*Deployed release 2.*without the cluster lease/s,
      );
    });
  });

  test('a failing migration changes no web server', async () => {
    const before = await taskIds(cluster, 'shop_web shop_db');
    write(3, { migration: 'select missing' });
    await withRequests(cluster, async () =>
      expect(await exits(cluster, 1, DEPLOY)).toMatch(/column "missing" does not exist.*Rolled back to release 2/s),
    );
    expect(await taskIds(cluster, 'shop_web shop_db')).toEqual(before);
  });

  test('a web server that crashes is rolled back, and fails no request', async () => {
    write(3, { web: { command: 'sh -c "echo broken; exit 9"' } });
    await withRequests(cluster, async () =>
      expect(await exits(cluster, 1, DEPLOY)).toMatch(/broken.*Rolled back to release 2/s),
    );
    await awaitMembers(cluster);
  });

  test('a rerun finishes a rollout that was killed, and restores the members', async () => {
    write(3);
    await withRequests(cluster, async () => {
      const first = cluster.begin(DEPLOY);
      await eventually('a node is out', async () => (await balancer(cluster)).members.length === 1);
      first.kill('SIGKILL');
      expect(await exits(cluster, 0, DEPLOY)).toContain('finish its interrupted update');
    });
    await awaitMembers(cluster);
  });

  test('a rollback skips the migration, and a restart replaces every task', async () => {
    await withRequests(cluster, async () => {
      expect(await cluster.belt('stack rollback shop 2 --healthy-for 0')).toContain('not run by a rollback');
      const before = await taskIds(cluster, '-f desired-state=running shop_web');
      await cluster.belt('service restart shop_web --healthy-for 0');
      const after = await taskIds(cluster, '-f desired-state=running shop_web');
      expect(new Set([...before, ...after]).size).toBe(4);
    });
  });

  test('one-off tasks get secrets, networks and stdin, and leave no service behind', async () => {
    expect(await exits(cluster, 4, "service run shop_db -- sh -c 'cat /run/secrets/password; ls /data; exit 4'")).toBe(
      'from a commandpg\n',
    );
    expect(await exits(cluster, 0, 'service run -i shop_web -- psql -XAt', 'select 6 * 7 from release1')).toBe('42\n');
    expect(await exits(cluster, 0, 'service run -t shop_web -- tty')).toContain('/dev/pts/');
    expect(await exits(cluster, 1, 'service run shop_web -- no-such-program')).toContain('not found');
    expect(await cluster.inside('mg0', 'docker service ls -qf label=belt.run')).toBe('');
  });

  test('forward reaches the unpublished database', async () => {
    const child = cluster.begin('service forward shop_db 0:5432');
    try {
      const [, port] = /127.0.0.1:(\d+)/.exec(await once(child.stdout, 'data'));
      expect(
        await eventually('PostgreSQL answers', () => query('127.0.0.1', "select repeat('x', 300000)", port)),
      ).toHaveLength(300_001);
    } finally {
      child.kill('SIGINT');
    }
  });

  test('the stack can be deployed again right after its removal', async () => {
    await cluster.belt('stack rm shop --yes');
    await cluster.belt(DEPLOY);
    await cluster.belt('stack rm shop --yes');
    await cluster.shell(`docker image rm ${IMAGE}`);
  });
}
