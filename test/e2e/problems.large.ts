/** The notices of failing jobs and backups on a single server, through a CA rotation, a total loss and a restore. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { buildSmall, QUICK, SERVER } from './applications/kit.ts';
import { eventually, ProductionCluster } from './production/cluster.ts';
import { skipReason } from './stage.ts';

const image = 'belt-test-problems';
const DEPLOY = 'deploy -c app/compose.yaml --healthy-for 0 --yes';
const SCHEDULE = 'backup schedule --every 1h --to s3://backups/problems --yes';
const JOBS = ['job/app_mail', 'job/app_report'];
const VOLUME = 'backup/partial/data/app_data/mg0';
const DUMP = 'test -e /data/works || { echo postgres://app:hunter$$((1+1))@db/app >&2; exit 1; }';

describe.skipIf(skipReason !== null)('problems', { timeout: 900_000 }, () => {
  const cluster = new ProductionCluster();
  const notices = [];
  const webhook = createServer(async (request, response) => {
    notices.push({ ...JSON.parse(await text(request)), path: request.url });
    response.end();
  });
  const eventsOf = (id, path = '/notify') =>
    notices.filter((one) => one.id === id && one.path === path).map(({ event }) => event);
  const notified = (id, event) => eventually(`${event} ${id}`, async () => eventsOf(id).includes(event));
  const controllerProcess = () => cluster.inside('mg0', "grep -l -- '--controlle[r]' /proc/[0-9]*/cmdline; true");
  let started;

  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster.printDiagnostics().then(() => console.log(notices))));
  beforeAll(async () => {
    await cluster.belt(`cluster new --driver docker ${cluster.cluster}`);
    await cluster.belt('cluster update image=debian-13-docker');
    await cluster.belt('create 2gb mg0');
    await cluster.belt('swarm init mg0');
    await cluster.open();
    await once(webhook.listen(0, cluster.gateway), 'listening');

    const url = `http://${cluster.gateway}:${webhook.address().port}`;
    cluster.env['BELT_NOTIFY_WEBHOOK'] = `${url}/notify`;
    await cluster.belt(`controller install --no-heal --yes --every 4s --hook ${url}/hook`);
    started = await controllerProcess();
  });
  afterAll(async () => {
    webhook.close();
    await cluster.shell(`docker image rm -f ${image}`);
    await cluster.close();
  });

  test('each job and volume is one problem everywhere, without the password', async () => {
    const job = { image, deploy: QUICK, command: ['sh', '-c', 'exit 2'], labels: { 'belt.schedule': '* * * * *' } };
    const deploy = { ...QUICK, labels: { 'belt.backup.dump': DUMP } };
    const services = { mail: job, report: job, db: { ...SERVER, image, deploy, volumes: ['data:/data'] } };
    await buildSmall(cluster, 'problems', image);
    cluster.write('app/compose.yaml', { services, volumes: { data: {} } });
    await cluster.belt(DEPLOY);
    await cluster.inside('mg0', 'echo row >/var/lib/docker/volumes/app_data/_data/rows');
    expect((await cluster.tried(SCHEDULE)).code).toBe(3);
    for (const id of [...JOBS, VOLUME]) await notified(id, 'problem');

    for (const command of ['swarm status --json', 'doctor --json', 'metrics']) {
      const output = await cluster.belt(command);
      for (const id of [...JOBS, VOLUME]) expect(output).toContain(`"${id}"`);
      expect(output).not.toContain('hunter2');
    }
    expect([...JOBS, VOLUME].flatMap((id) => eventsOf(id, '/hook'))).toEqual(['check', 'check', 'backup']);
    expect(await cluster.belt('backup show --json')).toContain('app:[redacted]@db');
    expect(await cluster.json('controller status')).toMatchObject({ warnings: [] });
  });

  test('a CA rotation and a new schedule neither restart the controller nor resolve anything', async () => {
    await cluster.belt('certs rotate --yes');
    expect((await cluster.tried(SCHEDULE)).code).toBe(3);
    expect([await controllerProcess(), started]).toEqual([started, expect.stringContaining('/proc/')]);
    expect([...JOBS, VOLUME].flatMap((id) => eventsOf(id))).toEqual(['problem', 'problem', 'problem']);
  });

  test('a restored cluster resolves the notices of the lost one', async () => {
    await cluster.inside('mg0', 'touch /var/lib/docker/volumes/app_data/_data/works');
    await cluster.belt('backup create');
    await notified(VOLUME, 'resolved');

    await cluster.destroy('mg0');
    await cluster.belt('backup restore latest --create --yes');
    await cluster.inside('mg0', 'docker service rm app_mail');
    await notified('job/app_mail', 'resolved');
    expect(JOBS.map((id) => eventsOf(id))).toEqual([['problem', 'resolved'], ['problem']]);
  });
});
