/** Deploys the `nfs` template as its README describes, on a manager and a worker. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { connect } from '../../drivers/docker/driver.ts';
import { ensureImage } from '../../drivers/docker/image.ts';
import { OPTIONS, until } from '../e2e/stage.ts';
import { quoted } from '../lab/checks.ts';

const MINUTES = 60_000;

export async function deployNfs({ belt, session, addresses }): Promise<void> {
  const write = (name, text) => writeFileSync(path.join(session.folder, name), text);
  await belt('create any mg0 node1');
  // The prepared disk has no name server, and the machines install the NFS client.
  await belt(
    `exec mg0 node1 -- ${quoted(`printf %s ${quoted(readFileSync('/etc/resolv.conf', 'utf8'))} >/etc/resolv.conf`)}`,
  );
  await belt('swarm form 1/1 mg0');
  // Emulated engines miss the default heartbeat while they pull images.
  await belt('exec mg0 -- docker swarm update --dispatcher-heartbeat 3m');
  await belt('cluster update nfs=true');
  await belt('bootstrap mg0');
  // This node joins after the setting changed.
  await belt('swarm join mg0 node1');

  await belt('stack init nfs .');
  const base = await ensureImage(connect(OPTIONS), OPTIONS, AbortSignal.timeout(10 * MINUTES));
  write('.env', `NFS_NODE=vm1\nNFS_ADDRESS=${addresses[1]}\nNFS_CLIENTS=10.77.0.0/24\nBASE=${base}\n`);
  session.env.DOCKER_HOST = process.env['DOCKER_HOST'];
  await belt('deploy --timeout 45m');
  await belt(`service exec nfs_server -- sh -c 'echo hello > /srv/export/hello.txt'`);

  const replicas = new Set();
  await until('both replicas serve the new file through every node', 10 * MINUTES, async () => {
    for (const address of addresses) {
      const response = await fetch(`http://${address}/hello.txt`, { signal: AbortSignal.timeout(20_000) });
      assert.equal(await response.text(), 'hello\n');
      replicas.add(response.headers.get('x-replica'));
    }
    return replicas.size === 2;
  });
  const mounts = await belt(`exec mg0 node1 -- ${quoted('grep nfs_shared /proc/mounts')}`);
  assert.equal(mounts.match(/ nfs4 /g)?.length, 2);
  await belt('volume ls');
}
