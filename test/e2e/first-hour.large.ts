/** Records a new user's first hour with local Docker, from a clone to a responding service. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { summarize, runScript } from '../clouds/terminal-script.ts';
import { noMesh, skipReason } from './stage.ts';
import { OWN_MACHINES } from '../shared-cache.ts';

const PUBLISH = noMesh === null ? '-p 80:80' : '--publish mode=host,target=80,published=80 --endpoint-mode dnsrr';

/** No registry is reachable, so the image is built from this host's busybox and imported with `belt docker`. */
const SCRIPT = `
mkdir swarm && cd swarm
belt cluster new --driver docker first-hour
belt create 1gb 'box[1:2]'
belt ls
belt active box1
belt docker version
belt docker swarm init
belt swarm join box1 box2
belt docker node ls
mkdir -p i/bin i/www && cp /bin/busybox i/bin/ && ln -sf busybox i/bin/httpd && echo hello > i/www/index.html
tar -C i -cf web.tar .
belt --host box1 docker import -c 'CMD ["httpd","-f","-p","80","-h","/www"]' - web < web.tar
belt --host box2 docker import -c 'CMD ["httpd","-f","-p","80","-h","/www"]' - web < web.tar
belt docker service create --detach --no-resolve-image --name web --replicas 2 ${PUBLISH} web
curl -s --retry 60 --retry-delay 1 --retry-connrefused http://$(belt ip box2)/
belt swarm status
belt cluster rm first-hour --yes
`;

describe.skipIf(skipReason !== null)('the first hour', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-first-hour-'));
  afterAll(() => rmSync(folder, { recursive: true }));

  test('ends with a responding service and no errors', async () => {
    const session = await runScript(SCRIPT, folder, { ...OWN_MACHINES, DOCKER_HOST: process.env['DOCKER_HOST'] ?? '' });
    console.log(summarize('docker', session));
    for (const { command, ms } of session.results) console.log(`${(ms / 1_000).toFixed(0).padStart(4)} s  ${command}`);
    expect(session.errors.map(({ command, exit, output }) => `${command}: exit ${exit}: ${output}`)).toEqual([]);
    expect(session.results.find(({ command }) => command.startsWith('curl'))?.output).toBe('hello\n');
  }, 900_000);
});
