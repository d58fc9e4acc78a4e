/** Hosts and a swarm that belt knows nothing about, and a user who has only an SSH login on them. */
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import { Session } from './session.ts';
import { until, sh } from './stage.ts';

export class HandMadeSwarm {
  /** Stands in for the hosting provider. It creates the hosts, and never installs an agent. */
  provider;
  user = new Session('default');
  names;
  addresses = {};

  constructor(names, provider = 'provider') {
    this.provider = new Session(provider);
    this.names = names;
  }

  async createHosts() {
    const { provider, user, names } = this;
    // The hosts stand for servers that belt has never touched.
    await provider.belt(`cluster new --driver docker --define install_at_boot=false ${provider.cluster}`);
    await provider.belt(`create --image debian-13-docker 1gb ${names.join(' ')}`);
    for (const { name, publicIpv4, privateIpv4 } of JSON.parse((await provider.tried('ls --json')).stdout))
      this.addresses[name] = publicIpv4 ?? privateIpv4;
    mkdirSync(path.join(user.folder, '.ssh'), { mode: 0o700 });
    copyFileSync(
      path.join(provider.folder, `.belt/${provider.cluster}/ssh_key`),
      path.join(user.folder, '.ssh/id_ed25519'),
    );
    await until('the hosts have booted', 180_000, () => this.onAll('systemctl start docker ssh'));
  }

  /** The first `managers` hosts become managers. */
  async form(managers = 1) {
    const [first, ...others] = this.names;
    await this.on(first, `docker swarm init --advertise-addr ${this.addresses[first]}`);
    for (const [at, name] of others.entries()) {
      const token = await this.on(first, `docker swarm join-token -q ${at + 1 < managers ? 'manager' : 'worker'}`);
      await this.on(name, `docker swarm join --token ${token} ${this.addresses[first]}`);
    }
  }

  async on(name, script, input = '') {
    const output = await sh('docker', ['exec', '-i', this.provider.container(name), 'sh', '-ec', script], { input });
    expect(output.code, `${name}: ${script}\n${output.stderr}`).toBe(0);
    return output.stdout.trim();
  }

  onAll(script) {
    return Promise.all(this.names.map((name) => this.on(name, script)));
  }

  /** Everything that adoption promises to leave alone. */
  async fingerprint() {
    const hosts = await this.onAll(`
      hostname; systemctl show -p MainPID docker; cat /etc/docker/daemon.json 2>/dev/null || :; iptables -S INPUT
      docker ps -q --filter label=com.docker.stack.namespace=shop | sort | xargs -r docker inspect -f '{{.Id}} {{.State.StartedAt}}'`);
    const nodes = JSON.parse(await this.on(this.names[0], 'docker node inspect $(docker node ls -q)'));
    const own = (labels) => Object.entries(labels).filter(([key]) => !key.startsWith('belt.'));
    return { hosts, nodes: nodes.map(({ ID, Spec }) => ({ ID, ...Spec, Labels: own(Spec.Labels) })) };
  }

  async close() {
    await this.provider.close();
    rmSync(this.user.folder, { recursive: true });
  }
}
