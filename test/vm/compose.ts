/** An ordinary Compose file on a swarm in three regions, through a rebuild and a restore. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { connect } from '../../drivers/docker/driver.ts';
import { OPTIONS, until } from '../e2e/stage.ts';
import { webArchive } from '../lab/image.ts';

const MINUTES = 60_000;

/** The region of each machine. The last machine is a spare, which becomes the manager in the restore. */
export const REGIONS = { mg0: 'a', mg1: 'b', mg2: 'c', node1: 'd', spare: 'e' };
const NAMES = Object.keys(REGIONS);

/** `web` runs only on managers and `api` only on the worker, so every request between them crosses nodes. */
const COMPOSE = `name: shop
services:
  web:
    build: .
    ports: ['8080:80']
    deploy: { placement: { constraints: [node.role==manager] } }
  api:
    build: .
    deploy: { placement: { constraints: [node.role==worker] } }
`;

const DOCKERFILE = `FROM scratch
ADD web.tar /
COPY pages /www/cgi-bin
CMD ["httpd", "-f", "-p", "80", "-h", "/www"]
`;

/** `relay` prints the address that the name `api` has, then the addresses of the task that answers there. */
const PAGES = {
  relay: `vip=$(nslookup api | sed -n 's/^Address: *\\([0-9.]*\\)$/\\1/p')
echo "vip $vip"; wget -T 30 -qO- "http://$vip/cgi-bin/task"`,
  task: 'echo "task $(hostname -i)"',
};

async function writeProject(folder) {
  const archive = await webArchive(connect(OPTIONS), OPTIONS, AbortSignal.timeout(10 * MINUTES));
  mkdirSync(path.join(folder, 'pages'), { recursive: true });
  writeFileSync(path.join(folder, 'web.tar'), archive);
  writeFileSync(path.join(folder, 'Dockerfile'), DOCKERFILE);
  writeFileSync(path.join(folder, 'compose.yaml'), COMPOSE);

  for (const [name, command] of Object.entries(PAGES)) {
    const script = `#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n${command}\n`;
    writeFileSync(path.join(folder, 'pages', name), script, { mode: 0o755 });
  }
}

/** On the worker, which has no task of `web`, only the routing mesh can answer. */
async function expectRequests(vms, nodes) {
  for (const name of nodes) {
    const url = `http://${vms.addressOf(NAMES.indexOf(name))}:8080/cgi-bin/relay`;
    await until(`a request to ${name} reaches api through its virtual IP`, 15 * MINUTES, async () => {
      const page = await (await fetch(url, { signal: AbortSignal.timeout(MINUTES) })).text();
      const [, vip, task] = /^vip ([\d.]+)\ntask ([\d. ]+)\n$/.exec(page) ?? assert.fail(page);
      assert.ok(!task.split(' ').includes(vip), page);
      return true;
    });
  }
}

export async function recoverCompose({ belt, session, vms }): Promise<void> {
  const powerOff = (...names) => Promise.all(names.map((name) => vms.kill(NAMES.indexOf(name))));
  await writeProject(session.folder);
  session.env.DOCKER_HOST = process.env['DOCKER_HOST'];

  for (const [name, region] of Object.entries(REGIONS)) await belt(`create any ${name} --region ${region}`);
  await belt("swarm form 3/3 'mg[0:2]'");
  // Emulated engines miss the default heartbeat while they load images.
  await belt('exec mg0 -- docker swarm update --dispatcher-heartbeat 3m');
  await belt('swarm join mg0 node1');
  await belt('bootstrap spare');
  await belt('deploy --yes --timeout 45m');
  await expectRequests(vms, ['mg0', 'mg1', 'mg2', 'node1']);

  await powerOff('mg1', 'mg2');
  await belt('swarm rebuild --yes');
  await expectRequests(vms, ['mg0', 'node1']);

  await belt('backup create --to backups');
  await powerOff('mg0');
  await belt('backup restore latest --managers spare --yes --timeout 45m');
  await expectRequests(vms, ['spare', 'node1']);
}
