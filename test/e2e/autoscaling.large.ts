/** Requests pass the load balancer and a proxy on each worker, and cost CPU in a service that scales. */
import { rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from 'vitest';

import { awaitMembers } from './production/clients.ts';
import { ProductionCluster } from './production/cluster.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason, until } from './stage.ts';

const CLUSTER = `
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 2gb, names: 'mg[0:9]' }
  workers: { autoscale: { min: 1, max: 2, cpu: 12, down_after: 40s }, regions: [a], size: 1gb, names: 'node[1:9]' }
load_balancers:
  web: { group: workers, ports: [80], health: { path: / } }
`;

const PROXY = `ip=$(nslookup -type=a api. 127.0.0.11 | awk '/^Name/{f=1} f&&/^Address/{print $2; exit}')
wget -qO- "http://$ip/cgi-bin/run?$QUERY_STRING" 2>&1`;
const WORK = 'i=0; while [ $i -lt $QUERY_STRING ]; do i=$((i+1)); done; hostname';

/** A server for one CGI script. After SIGTERM it finishes its requests. */
const server = (script, deploy) => ({
  build: '.',
  hostname: '{{.Node.Hostname}}',
  environment: {
    SCRIPT: `#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n${script}`.replaceAll('$', '$$$$'),
  },
  command: [
    'sh',
    '-c',
    `mkdir /www/cgi-bin; echo "$$SCRIPT" >/www/cgi-bin/run; chmod +x /www/cgi-bin/run
    trap 'sleep 8; exit 0' TERM; httpd -f -p 80 -h /www & wait`,
  ],
  healthcheck: { test: ['CMD', 'wget', '-qO-', 'http://127.0.0.1/'], interval: '10s' },
  deploy: { endpoint_mode: 'dnsrr', placement: { constraints: ['node.role==worker'] }, ...deploy },
});

const SHOP = {
  proxy: { ...server(PROXY, { mode: 'global' }), ports: [{ target: 80, published: 80, mode: 'host' }] },
  api: server(WORK, {
    resources: { limits: { cpus: '0.15' } },
    labels: {
      'belt.autoscale.min': '2',
      'belt.autoscale.max': '4',
      'belt.autoscale.cpu': '25',
      'belt.autoscale.down_after': '20s',
    },
  }),
};

/** One request on a new connection, without a retry. Returns the node that did the work, or the error. */
const request = (host, loops) =>
  new Promise((resolve, reject) => {
    const options = { host, path: `/cgi-bin/run?${loops}`, agent: false, signal: AbortSignal.timeout(30_000) };
    get(options, (answer) => resolve(text(answer))).on('error', reject);
  }).then(
    (page) => page.trim(),
    (error) => `${new Date().toISOString()}: ${error.message}`,
  );

describe.skipIf(skipReason !== null)('autoscaling', { timeout: 1_800_000 }, () => {
  let cluster;
  const lines = async (command) => (await cluster.inside('mg0', `docker ${command}`)).trim().split('\n');
  const tasks = (service) => lines(`service ps ${service} -f desired-state=running --format {{.Node}}`);
  const reaches = async (what, check) => {
    await until(what, 600_000, async () => (await check()) || delay(5_000, false));
    console.log(`${new Date().toISOString()} ${what}`);
  };

  beforeAll(async () => {
    cluster = new ProductionCluster();
    cluster.write('belt.cluster.yml', `cluster: ${cluster.cluster}${CLUSTER}`);
    await cluster.belt(`cluster new --driver docker ${cluster.cluster}`);
    await cluster.belt('cluster update docker.share_socket=true');
    await cluster.belt('apply --yes');
    await cluster.belt('controller install --yes --every 10s');
  }, 900_000);
  afterAll(() => cluster.close(), 300_000);

  test('load raises replicas and then machines, and both fall again without a failed request', async () => {
    onTestFailed(() => cluster.printDiagnostics());
    writeWebContext(cluster.folder, 'ok');
    cluster.write('compose.yaml', { services: SHOP });
    await cluster.belt('deploy shop --healthy-for 1s');
    const address = await awaitMembers(cluster);
    const answers = [];
    let [isBusy, isOver] = [true, false];
    const client = async (loops, pauseMs, continues) => {
      for (; !isOver && continues(); await delay(pauseMs)) answers.push(await request(address, loops));
    };
    const clients = [client(0, 400, () => true), ...[1, 2, 3, 4].map(() => client(15_000, 0, () => isBusy))];
    try {
      await reaches('api has 4 replicas', async () => (await tasks('shop_api')).length === 4);
      expect(await lines('node ls -q')).toHaveLength(2);
      expect((await cluster.read('deploy shop --dry-run')).changes).toMatchObject(
        Array(2).fill({ change: 'unchanged' }),
      );
      await reaches('a new node shares the load', async () => {
        const nodes = await tasks('shop_api');
        return nodes.length <= 4 && new Set(nodes).size === 2 && answers.includes('node2');
      });
      expect((await cluster.read('plan')).machines).toEqual({ before: 3, after: 3 });
      isBusy = false;
      await reaches('api has 2 replicas', async () => (await tasks('shop_api')).length === 2);
      await reaches('a node has left', async () => (await lines('node ls -q')).length === 2);
      await reaches('its machine is deleted', async () => (await cluster.read('ls')).length === 2);
    } finally {
      isOver = true;
      await Promise.all(clients);
    }
    console.log(`${answers.length} requests`);
    const reasons = (await cluster.read('group history workers')).map(({ why }) => why).join('\n');
    expect(reasons).toMatch(/from 1 to 2: its nodes use \d+% of their CPU.*from 2 to 1: /s);
    expect(answers.filter((answer) => !/^node\d$/.test(answer))).toEqual([]);
  });

  test('the controller adds a machine for a deployment with a token', async () => {
    onTestFailed(() => cluster.printDiagnostics());
    const ci = new Session('none');
    onTestFinished(() => rmSync(ci.folder, { recursive: true }));
    ci.env.BELT_TOKEN = (await cluster.tried('stack token ci --stack pair')).stdout;
    writeWebContext(ci.folder, 'ok');
    const placement = { constraints: ['node.role==worker'], max_replicas_per_node: 1 };
    const services = { web: server(WORK, { replicas: 2, placement }) };
    writeFileSync(path.join(ci.folder, 'compose.yaml'), JSON.stringify({ services }));
    await ci.belt('deploy pair --healthy-for 1s');
    expect((await tasks('pair_web')).sort()).toEqual(['node1', 'node2']);

    services.web.deploy.replicas = 3;
    writeFileSync(path.join(ci.folder, 'compose.yaml'), JSON.stringify({ services }));
    const failure = (why) => ({ code: 1, stderr: expect.stringMatching(new RegExp(`${why}.*Rolled back`, 's')) });
    expect(await ci.tried('deploy pair --healthy-for 1s')).toMatchObject(failure('controller cannot add a machine'));
    await cluster.belt('controller uninstall --yes');
    expect(await ci.tried('deploy pair --healthy-for 1s')).toMatchObject(failure('no controller is active'));
  });
});
