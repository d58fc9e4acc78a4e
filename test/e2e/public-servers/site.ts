/** Servers that have only public addresses, and a stranger on the same network. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import { stringify } from 'yaml';

import { HandMadeSwarm } from '../hand-made-swarm.ts';
import { writeWebContext } from '../stack-images.ts';
import { sh, until } from '../stage.ts';

const PAYLOAD = 'the-payload-of-a-container';
const IMAGE = 'site.invalid/web:1';
const SWARM_PORTS = ['2377/tcp', '7946/tcp', '7946/udp', '4789/udp'];
/** Shows that the probes work, and that belt closes nothing else. */
const OTHER_PORTS = ['22/tcp', '9999/udp'];

export class PublicSite extends HandMadeSwarm {
  async open() {
    await this.createHosts();
    writeWebContext(this.file('image'), PAYLOAD);
    const loads = this.names.map((name) => `docker exec -i ${this.provider.container(name)} docker load <image.tar`);
    const built = await this.user.shell(
      `docker build -qt ${IMAGE} image && docker save -o image.tar ${IMAGE} && docker rmi ${IMAGE} && ${loads.join(' && ')}`,
    );
    expect(built.code, built.stderr).toBe(0);
  }

  file = (name) => path.join(this.user.folder, name);
  login = (name) => `root@${this.addresses[name]}`;
  json = async (command) => JSON.parse((await this.user.tried(`${command} --json`)).stdout);
  kind = async () => (await this.json('swarm status')).network.kind;

  /** The first server is the manager. */
  declare([manager, ...workers], settings = {}) {
    const group = { regions: 'generic', size: 'any' };
    const groups = { managers: { ...group, role: 'manager', topology: '1/1', names: manager } };
    if (workers.length > 0) groups.workers = { ...group, count: workers.length, names: workers.join() };

    const hosts = [manager, ...workers].map((name) => ({ name, address: this.addresses[name] }));
    const file = { cluster: 'default', driver: 'generic', ...settings, generic: { hosts }, groups };
    writeFileSync(this.file('belt.cluster.yml'), stringify(file));
  }

  /** Leaves the servers without a swarm, and checks that nothing of belt's rules is left. */
  async destroy(names) {
    await this.user.belt('destroy --yes --dissolve --allow-data-loss');
    for (const name of ['belt.cluster.yml', '.belt.yml']) rmSync(this.file(name), { force: true });
    for (const name of names)
      expect(
        await this.on(name, '{ iptables-save; ip6tables-save; } | grep BELT || :; find /etc -name "belt-firewall*"'),
      ).toBe('');
  }

  startService(manager) {
    return this.on(
      manager,
      `docker network create -d overlay --opt com.docker.network.driver.mtu=1370 site
       docker service create -d --name web --mode global --network site --endpoint-mode dnsrr --no-resolve-image \
         --stop-grace-period 1s --publish mode=host,target=80,published=8080 ${IMAGE}`,
    );
  }

  async reboot(name) {
    await sh('docker', ['restart', '-t', '20', this.provider.container(name)]);
    await until(`${name} has booted`, 120_000, () => this.on(name, 'systemctl is-active docker ssh belt-agent'));
  }

  /** The ports of `to` at which a packet of `from` passes belt's rules. A counter in the filter table sees each one. */
  async reachable(from, to) {
    const ports = [...SWARM_PORTS, ...OTHER_PORTS].map((port) => port.split('/'));
    const counters = ports.map(([port, protocol]) => `iptables -A PROBE -p ${protocol} --dport ${port}`);
    const hook = `INPUT -i eth0 -s ${this.addresses[from]} -j PROBE`;
    await this.on(to, ['iptables -N PROBE', ...counters, `iptables -I ${hook}`].join('\n'));

    const sends = ports.map(
      ([port, protocol]) => `timeout 1 bash -c 'echo >/dev/${protocol}/${this.addresses[to]}/${port}' 2>/dev/null &`,
    );
    await this.on(from, [...sends, 'wait'].join('\n'));

    const saved = await this.on(
      to,
      `iptables-save -c -t filter; iptables -D ${hook}; iptables -F PROBE; iptables -X PROBE`,
    );
    const counted = saved.matchAll(/^\[[1-9]\d*:\d+\] -A PROBE -p (\w+) .*--dport (\d+)/gm);
    return [...counted].map(([, protocol, port]) => `${port}/${protocol}`);
  }

  async expectClosed(from, servers) {
    for (const name of servers) expect(await this.reachable(from, name), `${from} to ${name}`).toEqual(OTHER_PORTS);
  }

  async expectOpen(from, server) {
    expect(await this.reachable(from, server)).toEqual([...SWARM_PORTS, ...OTHER_PORTS]);
  }

  /** Waits until each server's container gets the page of every other one, by the addresses in Docker's DNS. */
  async expectConnected(servers) {
    const fetchAll = `for ip in $(busybox nslookup -type=a tasks.web. | busybox sed -n 's/^Address: *\\(10\\.[0-9.]*\\)$/\\1/p'); do busybox timeout 3 busybox wget -qO- "http://$ip/"; echo; done`;
    for (const name of servers)
      await until(`the container on ${name} reaches ${servers}`, 180_000, async () => {
        const pages = await this.on(name, 'docker exec -i "$(docker ps -qlf name=web)" busybox sh', fetchAll);
        return pages.split(PAYLOAD).length - 1 === servers.length;
      });
  }

  /** Whether the public interface of the first server carries the containers' page in clear text. */
  async showsPayload(servers) {
    const pid = await sh('docker', ['inspect', '-f', '{{.State.Pid}}', this.provider.container(servers[0])]);
    const file = this.file('capture.pcap');
    const capture = `tcpdump -i eth0 -Z root --immediate-mode -U -w ${file} host ${this.addresses[servers[1]]} and udp`;
    const tcpdump = spawn('nsenter', ['-t', pid.stdout.trim(), '-n', ...capture.split(' ')]);
    const exit = once(tcpdump, 'exit');
    await once(tcpdump.stderr, 'data');
    try {
      await this.expectConnected(servers);
    } finally {
      tcpdump.kill();
      await exit;
    }

    const packets = readFileSync(file);
    expect(packets.length).toBeGreaterThan(1000);
    return packets.includes(PAYLOAD);
  }

  /** The mesh carries the traffic, and `stranger` reaches a published port but none of Docker's. */
  async expectPrivate(servers) {
    expect(await this.kind()).toBe('mesh');
    expect(await this.showsPayload(servers)).toBe(false);
    await this.expectClosed('stranger', servers);
    await this.expectPublished(servers[0]);
  }

  async expectPublished(server) {
    const request = `exec 3<>/dev/tcp/${this.addresses[server]}/8080; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3`;
    await until('the published port answers', 60_000, async () =>
      (await this.on('stranger', 'timeout 5 bash', request)).includes(PAYLOAD),
    );
  }

  async networkProblems() {
    const rows = await this.json('doctor');
    return rows.filter(({ problem }) => /^(exposed-ports|unencrypted-traffic|host-rules)/.test(problem));
  }
}
