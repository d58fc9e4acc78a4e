/** A cluster restore starts services on the restored data, in the order of `depends_on`. */
import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason, until } from './stage.ts';

const IMAGE = 'belt-test-restore-order';
const COMMON = { image: IMAGE, deploy: { endpoint_mode: 'dnsrr' } };
const SERVICES = {
  db: {
    ...COMMON,
    build: 'app',
    volumes: ['data:/www'],
    command: ['sh', '-c', 'sleep 5; exec httpd -f -h /www'],
    healthcheck: { test: ['CMD', 'wget', '-qO-', 'http://127.0.0.1/'], interval: '1s', retries: 120 },
  },
  // Reads the database once, and keeps running if that fails.
  web: {
    ...COMMON,
    command: ['sh', '-c', 'wget -qO /first http://db/; exec sleep 1d'],
    depends_on: { db: { condition: 'service_healthy' } },
  },
};

const RESTORE = 'backup restore latest --from store --create --yes';
/** What a task does if Docker starts it before the first manager is drained. */
const INITIALIZE = `cd /var/lib/docker && test -e swarm/belt-restored && docker node ls &&
  docker volume create shop_data && touch volumes/shop_data/_data/initialized`;

test.skipIf(skipReason !== null)('a service first sees its restored database', { timeout: 900_000 }, async () => {
  const user = new Session('default');
  onTestFinished(async () => {
    await user.close();
    await sh('docker', ['image', 'rm', '-f', IMAGE]);
  }, 300_000);
  const write = (name, value) => writeFileSync(`${user.folder}/${name}`, JSON.stringify(value));
  const managers = { role: 'manager', topology: '1/1', regions: ['a'], size: '2gb', names: 'mg[0:9]' };
  write('belt.cluster.yml', { driver: 'docker', image: 'debian-13-docker', groups: { managers } });
  write('compose.yaml', { name: 'shop', services: SERVICES, volumes: { data: {} } });
  writeWebContext(`${user.folder}/app`, 'empty');
  await user.belt('apply --yes');
  await user.belt('deploy --build --healthy-for 1s');
  await user.on('mg0', 'echo saved >/var/lib/docker/volumes/shop_data/_data/index.html');
  await user.belt('backup create --to store');
  await sh('docker', ['rm', '--force', '--volumes', user.container('mg0')]);
  const killed = user.begin(RESTORE);
  onTestFinished(() => void killed.kill('SIGKILL'));
  const initialize = () => sh('docker', ['exec', user.container('mg0'), 'sh', '-c', INITIALIZE]);
  await until('the swarm is back', 300_000, async () => (await initialize()).code === 0);
  killed.kill('SIGKILL');
  await user.belt(RESTORE);
  expect(await user.on('mg0', 'ls /var/lib/docker/volumes/shop_data.replaced/_data')).toContain('initialized');
  expect(await user.belt('service exec shop_web -- cat /first')).toBe('saved\n');
});
