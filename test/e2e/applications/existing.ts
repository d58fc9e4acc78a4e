/** belt takes over a stack from `docker stack deploy`. */
import { afterAll, expect, test } from 'vitest';

import { eventually, MANAGERS } from '../production/cluster.ts';
import { buildSmall, exits, IMAGE, must, QUICK, SERVER, taskIds } from './kit.ts';

const DEPLOY = 'deploy -c old/stack.yml old --healthy-for 0';
const placement = { constraints: ['node.role == manager'] };
const limits = { resources: { limits: { memory: '64M', cpus: '0.5' } }, restart_policy: { delay: '1s' } };
const file = (web = {}, networks = {}) => ({
  version: '3.9',
  services: {
    db: {
      ...SERVER,
      env_file: 'db.env',
      secrets: ['password'],
      volumes: ['data:/data'],
      deploy: { ...QUICK, ...limits, placement },
    },
    web: {
      ...SERVER,
      configs: ['page'],
      ports: [{ target: 80, published: 8090, mode: 'host' }],
      healthcheck: { test: 'true', interval: '2s' },
      deploy: { ...QUICK, placement, mode: 'global', labels: ['a=b'] },
      ...web,
    },
    seed: { image: IMAGE, command: 'true', networks: ['outside'], deploy: { placement, mode: 'replicated-job' } },
  },
  networks: { outside: { name: 'host', external: true }, ...networks },
  volumes: { data: {} },
  secrets: { password: { file: 'password' } },
  configs: { page: { file: 'page' } },
});

export function existing(cluster) {
  let tasks;
  const allTasks = () => taskIds(cluster, 'old_db old_web old_seed');
  afterAll(() => cluster.belt('stack rm old --yes'));

  test('values that Compose reads differently stop the first deployment, and are not printed', async () => {
    await buildSmall(cluster);
    const files = {
      'stack.yml': file({ restart: 'no' }),
      'db.env': 'DB_PASSWORD=pa$word1\nGREETING="hi"\n',
      password: 'one',
      page: 'page',
    };
    for (const [name, content] of Object.entries(files)) cluster.write(`old/${name}`, content);
    for (const name of MANAGERS)
      await must(cluster, `docker save ${IMAGE} | docker exec -i ${cluster.container(name)} docker load`);
    await cluster.docker('mg0', 'stack deploy --resolve-image never -c old/stack.yml old');
    await eventually('the stack runs', async () =>
      /old_db .*1\/1.*\n.*1\/1 completed.*\n.*3\/3/.test(await cluster.inside('mg0', 'docker stack services old')),
    );
    tasks = await allTasks();
    const misread = await exits(cluster, 2, DEPLOY);
    expect(misread).toMatch(/db\.env, line 1: the value of DB_PASSWORD/);
    expect(misread).not.toContain('word1');

    cluster.write('old/db.env', 'DB_PASSWORD=pa$$word1\nGREETING="hi"\n');
    const output = await exits(cluster, 5, DEPLOY);
    expect(output).toMatch(
      /db: environment.DB_PASSWORD, db: environment.GREETING\n.*web: restart\n.*--accept-changes/s,
    );
    expect(output).not.toContain('word1');
  });

  test('equal services keep their tasks, and the earlier state becomes a release', async () => {
    cluster.write('old/db.env', `DB_PASSWORD='pa$word1'\nGREETING='"hi"'\n`);
    cluster.write('old/stack.yml', file());
    expect(await exits(cluster, 0, DEPLOY)).toMatch(/db +update +pinned.*seed +unchanged.*web +unchanged.*release 2/s);
    expect(await allTasks()).toEqual(tasks);
  });

  test('an edit names its fields, and a rollback returns to what Docker had deployed', async () => {
    cluster.write('old/password', 'two');
    expect(await exits(cluster, 0, DEPLOY)).toMatch(
      /db +update +secrets.\/run\/secrets\/password changed\n.*web +unchanged/s,
    );
    expect(await exits(cluster, 0, 'stack rollback old 1 --healthy-for 0')).toMatch(/seed +unchanged.*web +unchanged/s);
    expect(await cluster.belt('service exec old_db -- cat /run/secrets/password')).toBe('one');
  });

  test('edits that Docker cannot apply are refused, and so is the removal of another application', async () => {
    const volumes = { data: { driver_opts: { type: 'tmpfs', device: 'tmpfs' } } };
    cluster.write('old/stack.yml', { ...file({}, { default: { internal: true } }), volumes });
    expect(await exits(cluster, 5, DEPLOY)).toMatch(
      /old_default differs .* internal.*old_data on mg\d differs .* driver_opts/s,
    );
    cluster.write('old/blog.yml', { services: { blog: SERVER } });
    expect(await exits(cluster, 5, 'deploy -c old/blog.yml')).toContain('removes every service of stack old');
  });
}
