/** One manager, and a stack with a built image, a secret and a volume. The benchmark and the test share them. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { writeWebContext } from '../e2e/stack-images.ts';

export function writeClusterFile(folder, cluster) {
  const managers = { role: 'manager', topology: '1/1', regions: ['a'], size: '1gb', names: 'mg[0:9]' };
  const file = { cluster, driver: 'docker', image: 'debian-13-docker', groups: { managers } };
  writeFileSync(path.join(folder, 'belt.cluster.yml'), JSON.stringify(file));
}

/** A new `page` changes one small layer of `web`, and a new `edition` changes the `copies` of `api`. */
export function writeShop(folder, image, { page = '', copies = 1, edition = 0 } = {}) {
  const common = { image: `${image}-base`, stop_signal: 'SIGKILL', deploy: { endpoint_mode: 'dnsrr' } };
  const api = { ...common, secrets: ['key'], environment: { EDITION: edition } };
  const services = {
    web: { ...common, image, build: 'app', command: ['sh', '-c', 'echo started; httpd -f -h /www'] },
    db: { ...common, build: 'base', volumes: ['data:/data'], command: ['sh', '-c', 'date > /data/now; httpd -f'] },
    ...Object.fromEntries(Array.from({ length: copies }, (_, at) => [`api${at}`, api])),
  };
  const file = { name: 'shop', services, volumes: { data: {} }, secrets: { key: { file: 'key.txt' } } };

  writeWebContext(path.join(folder, 'app'), `web ${page}`);
  writeWebContext(path.join(folder, 'base'), 'base');
  writeFileSync(path.join(folder, 'key.txt'), 'key');
  writeFileSync(path.join(folder, 'compose.yaml'), JSON.stringify(file));
}
