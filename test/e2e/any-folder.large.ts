/** Every command gives the same result from any folder, with a stack and its data on a replaced node. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe } from 'vitest';

import { compareFolders } from '../any-folder/compare.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason } from './stage.ts';
import { OWN_MACHINES } from '../shared-cache.ts';

const SHOP = `
services:
  web:
    build: web
    command: [sh, -c, 'echo one | tee /data/row; exec httpd -f -p 80 -h /www']
    stop_grace_period: 1s
    volumes: ['data:/data']
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.role==worker] } }
volumes:
  data:
`;

async function deploy(site) {
  writeWebContext(path.join(site.folder, 'web'), '');
  writeFileSync(path.join(site.folder, 'compose.yaml'), SHOP);
  await site.done('swarm availability pause node3');
  await site.done('deploy shop --healthy-for 1s');
  await site.done('swarm availability active node3');
}

describe.skipIf(skipReason !== null)('on real engines', () => {
  const env = { ...OWN_MACHINES, DOCKER_HOST: process.env.DOCKER_HOST, DOCKER_API_VERSION: '1.41' };
  compareFolders({ driver: 'docker', settings: 'image: debian-13-docker', env, deploy });
});
