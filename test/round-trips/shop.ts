/** One manager, and a stack with a built image, a secret and a volume. The benchmark and the test share them. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { writeWebContext } from '../e2e/stack-images.ts';

/**
 * Forms a cluster of one existing server, because belt uses no SSH tunnel to a cloud's machine with a public address.
 * The server belongs to a second cluster on the `docker` driver. `belt` runs a command in a directory below `folder`,
 * and returns its output. Resolves with the server's address.
 */
export async function createManager(folder, cluster, belt) {
  mkdirSync(path.join(folder, 'server'), { recursive: true });
  await belt(`cluster new ${cluster}-server --driver docker`, 'server');
  await belt('create 1gb server --image debian-13-docker', 'server');
  const address = (await belt('ip server', 'server')).trim();

  const managers = { role: 'manager', topology: '1/1', size: 'any', names: 'mg[0:9]' };
  const file = { cluster, driver: 'generic', generic: { hosts: [address] }, groups: { managers } };
  writeFileSync(path.join(folder, 'belt.cluster.yml'), JSON.stringify(file));
  await belt(`cluster new ${cluster}`, '.');

  const key = readFileSync(path.join(folder, '.belt', cluster, 'ssh_key.pub'), 'utf8').trim();
  await belt(`exec server -- sh -c 'echo ${key} >> /root/.ssh/authorized_keys'`, 'server');
  await belt('apply --yes', '.');
  return address;
}

export const removeManager = (cluster, belt) => belt(`cluster rm ${cluster}-server --yes --force`, 'server');

/**
 * A new `page` changes one small layer of `web` and of each of the `sites`, which have images of their own. A new
 * `edition` changes the `copies` of `api`. Each of the `databases` has a volume.
 */
export function writeShop(folder, image, { page = '', sites = 0, copies = 1, edition = 0, databases = 1 } = {}) {
  const common = { image: `${image}-base`, stop_signal: 'SIGKILL', deploy: { endpoint_mode: 'dnsrr' } };
  const services = {};
  const volumes = {};

  for (let at = 0; at <= sites; at += 1) {
    const suffix = at || '';
    const command = ['sh', '-c', 'echo started; httpd -f -h /www'];
    services[`web${suffix}`] = { ...common, image: `${image}${suffix}`, build: `app${suffix}`, command };
    writeWebContext(path.join(folder, `app${suffix}`), `web${suffix} ${page}`);
  }
  for (let at = 0; at < databases; at += 1) {
    const suffix = at || '';
    const command = ['sh', '-c', 'date > /data/now; httpd -f'];
    services[`db${suffix}`] = { ...common, volumes: [`data${suffix}:/data`], command };
    volumes[`data${suffix}`] = {};
  }
  for (let at = 0; at < copies; at += 1) services[`api${at}`] = { ...common, environment: { EDITION: edition } };
  services.db.build = 'base';
  // `db` is never updated. Docker sometimes fails to mount a secret while it starts other containers (moby/moby#48783).
  services.db.secrets = ['key'];

  const file = { name: 'shop', services, volumes, secrets: { key: { file: 'key.txt' } } };
  writeWebContext(path.join(folder, 'base'), 'base');
  writeFileSync(path.join(folder, 'key.txt'), 'key');
  writeFileSync(path.join(folder, 'compose.yaml'), JSON.stringify(file));
}
