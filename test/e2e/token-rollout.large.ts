/** A deploy token has no cloud credentials, so the controller changes the load balancer for it. */
import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { awaitMembers, withRequests } from './production/clients.ts';
import { eventually, ProductionCluster } from './production/cluster.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason } from './stage.ts';

const CLUSTER = `
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:9]' }
  workers: { count: 2, regions: [a], size: 1gb, names: 'node[1:9]' }
load_balancers:
  web: { group: workers, ports: [80], health: { path: / } }
`;

const SHOP = `
services:
  web:
    build: .
    hostname: '{{.Node.Hostname}}'
    command: [sh, -c, 'hostname >/www/index.html; exec httpd -f -p 80 -h /www']
    environment: [VERSION]
    stop_grace_period: 1s
    ports: [{ target: 80, published: 80, mode: host }]
    deploy: { mode: global, placement: { constraints: [node.role==worker] } }
`;

test.skipIf(skipReason !== null)('a token updates a host-port service without a failed request', async () => {
  const [cluster, ci] = [new ProductionCluster(), new Session('none')];
  onTestFinished(async () => {
    await cluster.close();
    rmSync(ci.folder, { recursive: true });
  });
  cluster.write('belt.cluster.yml', `cluster: ${cluster.cluster}${CLUSTER}`);
  await cluster.belt(`cluster new --driver docker ${cluster.cluster}`);
  await cluster.belt('cluster update docker.share_socket=true');
  await cluster.belt('apply --yes');
  ci.env.BELT_TOKEN = (await cluster.tried('stack token ci --stack shop --allow port=80')).stdout;
  writeWebContext(ci.folder, '');
  writeFileSync(path.join(ci.folder, 'compose.yaml'), SHOP);
  ci.env.VERSION = '1';
  await ci.belt('deploy shop --healthy-for 1s');
  await awaitMembers(cluster);

  ci.env.VERSION = '2';
  expect((await ci.tried('deploy shop --dry-run')).stderr).toContain('belt controller install');
  await cluster.belt('controller install --yes --every 5s');
  await eventually('a controller is active', async () => (await cluster.read('swarm status')).controller?.active);
  await withRequests(cluster, () => ci.belt('deploy shop --healthy-for 1s'));
  expect(await cluster.inside('node1', 'docker inspect $(docker ps -q)')).toContain('VERSION=2');

  await cluster.belt('stack rollback shop --dry-run');
  for (const line of [
    'stack history shop',
    'stack ps shop',
    'service logs shop_web',
    'image ls',
    'stack rm shop --yes',
  ])
    await ci.belt(line);
});
