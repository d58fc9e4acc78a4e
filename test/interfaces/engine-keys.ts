/** Lists the JSON keys of the commands that require Docker Engine, on two machines of the `docker` driver. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { writeWebContext } from '../e2e/stack-images.ts';
import { keysPrinted } from './json-keys.ts';
import { load } from './surface.ts';
import { OWN_MACHINES } from '../shared-cache.ts';

const IMAGE = 'belt-test-interfaces';

const CLUSTER_FILE = `cluster: default
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }
  workers: { count: 1, size: 1gb, names: 'node[1:9]' }
`;

const composeFile = (edition) => `name: shop
services:
  db:
    image: ${IMAGE}
    command: [sh, -c, "echo kept >/data/row; trap 'exit 0' TERM; sleep 9999 & wait"]
    environment: { EDITION: ${edition} }
    volumes: ['data:/data']
volumes: { data: {} }
`;

/**
 * node1 is drained during the first deployment, so that the volume starts on mg0. The first `swarm status` makes the
 * manager measure its storage, which the second one reports.
 */
const SCRIPT = `apply; swarm status; image push ${IMAGE}; swarm drain node1; stack config; deploy --dry-run; deploy --healthy-for 1s;
  swarm activate node1; deploy -c next.yaml --healthy-for 1s; stack rollback shop --dry-run;
  stack rollback shop --healthy-for 1s; stack ls; stack ps shop; stack history shop; service ls; image ls; top; volume ls;
  volume backup shop_data --to saved; volume backup --every 6h --to saved; swarm status; swarm nodes; swarm backup;
  swarm backup verify latest; volume restore shop_data --overwrite; volume move shop_data node1 --dry-run;
  volume move shop_data node1; service ps shop_db; stack token ci --stack shop --allow port=443;
  stack token; backup create --to store; backup ls; backup show; backup verify; backup drill; backup prune;
  stack env set --stack shop EDITION=c; stack env ls --stack shop --show-values; stack env unset --stack shop EDITION;
  stack rm shop; image prune --dry-run; image prune; volume rm shop_data --node node1 --force`;

/** Rejects if a command fails. */
export async function engineKeys(root) {
  const site = new (await load(root, 'test/crash/crash.ts')).CrashSite();
  Object.assign(site.env, OWN_MACHINES, { DOCKER_HOST: process.env['DOCKER_HOST'] });
  const files = { 'belt.cluster.yml': CLUSTER_FILE, 'compose.yaml': composeFile('a'), 'next.yaml': composeFile('b') };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(site.folder, name), text);
  writeWebContext(path.join(site.folder, 'image'), 'interfaces');
  execFileSync('docker', ['build', '-q', '-t', IMAGE, path.join(site.folder, 'image')]);
  try {
    return await keysPrinted(SCRIPT, async (words) => {
      const result = await site.belt(words);
      if (result.code !== 0) throw new Error(`belt ${words.join(' ')} failed: ${result.stdout}${result.stderr}`);
      return result;
    });
  } finally {
    await site.end();
    execFileSync('docker', ['image', 'rm', '-f', IMAGE]);
  }
}
