/** Migrations and scheduled jobs while Docker elects a leader and the controller restarts. */
import { afterAll, expect, test } from 'vitest';

import { eventually } from '../production/cluster.ts';
import { buildSmall, exits, IMAGE, SERVER } from './kit.ts';

const DEPLOY = 'deploy -c jobs/compose.yaml --healthy-for 0 --yes';
const deploy = { endpoint_mode: 'dnsrr', placement: { constraints: ['node.hostname==node1'] } };
const record = (name, rest = '') => [
  'sh',
  '-c',
  `echo ${name} $$(date +%s) >>/data/runs; mkdir -p /data/sub/inner; ${rest}`,
];

export function jobs(cluster) {
  const runs = async (name) =>
    (await cluster.inside('node1', 'cat /var/lib/docker/volumes/jobs_data/_data/runs'))
      .split('\n')
      .filter((line) => line.startsWith(name));
  const write = (steps) => {
    const volumes = ['data:/data'];
    const part = { type: 'volume', source: 'data', target: '/part', volume: { subpath: 'sub' } };
    const services = {
      web: { ...SERVER, deploy, volumes, pre_start: steps.map((command) => ({ command })) },
      tick: {
        image: IMAGE,
        deploy,
        volumes: [...volumes, part],
        command: record('tick', 'ls /part; exit 2'),
        depends_on: ['web'],
        labels: { 'belt.schedule': 'CRON_TZ=Asia/Kolkata * * * * *' },
      },
    };
    cluster.write('jobs/compose.yaml', { services, volumes: { data: {} } });
  };
  afterAll(() => cluster.belt('stack rm jobs --yes'));

  test('a scheduled job runs, and its result is listed', async () => {
    await buildSmall(cluster);
    write([record('first')]);
    await cluster.belt(DEPLOY);
    const job = await eventually('a result', async () =>
      (await cluster.read('service ls')).find(({ lastRun }) => lastRun),
    );
    expect(job).toMatchObject({ name: 'jobs_tick', lastRun: { result: 'failed', error: 'task: non-zero exit (2)' } });
    expect(await cluster.belt('service logs jobs_tick')).toContain('| inner');
    expect(await cluster.belt('metrics')).toMatch(/belt_job_last_run_success\{.*jobs_tick.*\} 0/);
  });

  test('a new leader repeats neither a completed nor a failed migration, nor a due time', async () => {
    write([record('first'), record('second', 'until [ -e /data/fail ]; do sleep 1; done; exit 1')]);
    const killed = cluster.begin(DEPLOY);
    await eventually('the migration runs', async () => (await runs('second')).length > 0);
    // This requires the lease.
    await eventually(
      'another command runs',
      async () => (await cluster.tried('swarm label node2 during=migration')).code === 0,
    );
    killed.kill('SIGKILL');
    await cluster.inside('node1', 'touch /var/lib/docker/volumes/jobs_data/_data/fail');
    await eventually('it has failed', async () =>
      /Failed/.test(await cluster.inside('mg0', 'docker service ps jobs_web-pre-start-2')),
    );
    const managers = (await cluster.nodes()).filter(({ role }) => role === 'manager');
    for (const { name } of managers) await cluster.inside(name, 'systemctl restart docker belt-controller');
    const ticks = (await runs('tick')).length;
    await eventually('the next scheduled run', async () => (await runs('tick')).length > ticks);
    expect(await exits(cluster, 1, DEPLOY)).toContain('web-pre-start-2 failed');
    expect([(await runs('first')).length, (await runs('second')).length]).toEqual([1, 1]);
    const minutes = (await runs('tick')).map((line) => Math.floor(line.split(' ')[1] / 60));
    await eventually(
      'only the last run is kept',
      async () => (await cluster.inside('mg0', 'docker service ls -qf label=belt.run | wc -l')) === '1\n',
    );
    // A run can start in the minute after its due time.
    expect(minutes.length).toBeLessThanOrEqual(minutes.at(-1) - minutes[0] + 2);
  });
}
