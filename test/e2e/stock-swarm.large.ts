/** An ordinary Compose file on stock servers in several regions, through a rebuild and a restore. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { quoted } from '../lab/checks.ts';
import { ensureOperatorFiles } from '../vm/stock/images.ts';
import { StockSite } from '../vm/stock/site.ts';
import { skipReason, until } from './stage.ts';

const REGIONS = { mg0: 'a', mg1: 'b', mg2: 'c', node1: 'd' };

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
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY pages /www/cgi-bin
CMD ["sh", "-c", "nc -ll -p 7 -e cat & exec httpd -f -p 80 -h /www"]
`;

/** `relay` prints the address that the name `api` has, then the addresses of the task that answers there. */
const PAGES = {
  relay: `vip=$(nslookup api | sed -n 's/^Address: *\\([0-9.]*\\)$/\\1/p')
echo "vip $vip"; wget -T 30 -qO- "http://$vip/cgi-bin/task"`,
  task: 'echo "task $(hostname -i)"',
};

/** Sets the seconds after which IPVS forgets an idle connection. 1162 is IP_VS_SO_SET_TIMEOUT. */
const SET_IPVS_TIMEOUT = 'socket(S, 2, 3, 255) && setsockopt(S, 0, 1162, pack("iii", $ARGV[0], 0, 0)) or die $!';

/** Idles on two connections to the echo port of an address, of which only the first has SO_KEEPALIVE. */
const IDLE_CLIENT = `use IO::Socket::INET;
my @sockets = map { IO::Socket::INET->new("$ARGV[0]:7") or die $! } 1, 2;
$sockets[0]->sockopt(SO_KEEPALIVE, 1);
sleep $ARGV[1];
for my $socket (@sockets) {
  $socket->sockopt(SO_RCVTIMEO, pack("qq", 10, 0));
  print $socket "alive\\n";
  print scalar(<$socket>) // "dead\\n";
}`;

async function writeProject(folder) {
  mkdirSync(path.join(folder, 'pages'));
  copyFileSync(path.join(await ensureOperatorFiles(), 'busybox'), path.join(folder, 'busybox'));
  writeFileSync(path.join(folder, 'Dockerfile'), DOCKERFILE);
  writeFileSync(path.join(folder, 'compose.yaml'), COMPOSE);

  for (const [name, command] of Object.entries(PAGES)) {
    const script = `#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n${command}\n`;
    writeFileSync(path.join(folder, 'pages', name), script, { mode: 0o755 });
  }
}

describe.skipIf(skipReason !== null)('a Compose project on a swarm of stock servers', () => {
  const site = new StockSite();

  /** The number of each node's server. The restore moves nodes to new servers. */
  const numbers = { mg0: 0, mg1: 1, mg2: 2, node1: 3 };
  const onServer = (name, script) => site.servers.run(numbers[name], script);
  const destroy = (...names) => Promise.all(names.map((name) => site.servers.destroy(numbers[name])));

  /** Boots a server, and opens its firewall to the operator and the other servers. */
  async function boot(name) {
    const { operator, privateRange } = site.servers.network;
    await site.servers.start(numbers[name]);
    await onServer(name, `ufw prepend allow from ${operator}; ufw prepend allow from ${privateRange}`);
  }

  /** Returns the virtual IP of `api`. On the worker, which has no task of `web`, only the routing mesh can answer. */
  function requestThrough(name) {
    const url = `http://${site.servers.addressOf(numbers[name])}:8080/cgi-bin/relay`;
    return until(`a request to ${name} reaches api through its virtual IP`, 300_000, async () => {
      const page = await (await fetch(url, { signal: AbortSignal.timeout(30_000) })).text();
      const [, vip, task] = /^vip ([\d.]+)\ntask ([\d. ]+)\n$/.exec(page) ?? expect.unreachable(page);
      expect(task.split(' ')).not.toContain(vip);
      return vip;
    });
  }

  beforeAll(async () => {
    await site.open();
    await writeProject(site.folder);

    const { network } = site.servers;
    await network.admit(['2376/tcp', '2378/tcp', '8080/tcp'], network.operator);
    const hosts = Object.values(REGIONS).map((region, at) => {
      const addresses = network.addressesOf(at);
      return { address: addresses.public, private_address: addresses.private, user: 'admin', region };
    });
    writeFileSync(path.join(site.folder, '.belt.yml'), `driver: generic\ngeneric: ${JSON.stringify({ hosts })}\n`);
    await site.run('belt cluster new shop');
  });
  afterAll(() => site.close());

  test('forms a swarm of three managers and a worker', async () => {
    const key = readFileSync(path.join(site.folder, '.belt/shop/ssh_key.pub'), 'utf8').trim();
    await Promise.all(Object.keys(REGIONS).map(boot));
    for (const [name, region] of Object.entries(REGIONS)) {
      await onServer(name, `echo ${quoted(key)} >>/home/admin/.ssh/authorized_keys`);
      await site.run(`belt create any ${name} --region ${region}`);
    }

    await site.run("belt swarm form 3/3 'mg[0:2]'");
    await site.run('belt swarm join mg0 node1');

    expect(JSON.parse(await site.run('belt swarm status --json'))).toMatchObject({
      reachable: 3,
      workers: { ready: 1 },
    });
  }, 1_800_000);

  test('answers on every node, through the routing mesh and a virtual IP', async () => {
    await site.run('belt deploy --yes --healthy-for 1s --timeout 14m');
    for (const name of ['mg0', 'mg1', 'mg2', 'node1']) await requestThrough(name);
  });

  test('answers after the loss of two managers and a rebuild', async () => {
    await destroy('mg1', 'mg2');
    await site.run('belt swarm rebuild --yes');
    for (const name of ['mg0', 'node1']) await requestThrough(name);
  });

  test('keeps an idle connection to a virtual IP alive', async () => {
    const vip = await requestThrough('mg0');
    // IPVS's timeout of 900 s and the task's keepalive time both run 30 times faster.
    const script = `task=$(docker ps -q --filter label=com.docker.swarm.service.name=shop_web)
in_task="nsenter --net --target $(docker inspect --format {{.State.Pid}} $task)"
$in_task sysctl -qw net.ipv4.tcp_keepalive_time=$(($($in_task sysctl -n net.ipv4.tcp_keepalive_time) / 30))
for balancer in /run/docker/netns/lb_*; do nsenter --net=$balancer perl -e ${quoted(SET_IPVS_TIMEOUT)} 30; done
$in_task perl -e ${quoted(IDLE_CLIENT)} ${vip} 50`;

    expect(await onServer('mg0', script)).toBe('alive\ndead');
  });

  test('answers after the loss of every server and a restore', async () => {
    await site.run("belt rm 'mg[1:2]' --yes");
    await site.run('belt backup create --to ~/backups');
    await destroy('mg0', 'node1');

    Object.assign(numbers, { mg0: 4, node1: 5 });
    await Promise.all(['mg0', 'node1'].map(boot));
    const onto = [4, 5].map((at) => `--onto admin@${site.servers.addressOf(at)}`).join(' ');
    await site.run(`belt backup restore latest --from ~/backups ${onto} --allow-data-loss --yes`);
    for (const name of ['mg0', 'node1']) await requestThrough(name);
  });
});
