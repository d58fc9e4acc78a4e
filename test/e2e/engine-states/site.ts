/** A cluster with a database on node1, and the checks that follow every repair of an engine. */
import { existsSync } from 'node:fs';
import { expect } from 'vitest';

import { newKey } from '../../../src/certs/csr.ts';
import { DB_COMMAND, DB_TAR } from '../database.ts';
import { backdate, CERTIFICATE } from '../expire-certificates.ts';
import { eventually, ProductionCluster } from '../production/cluster.ts';
import { UNSTABLE } from '../upgrade-packages.ts';

const SECRET = 'correct horse';
const SWARM = '/var/lib/docker/swarm';
/** systemd allows Docker only three starts a minute. */
export const START = 'systemctl reset-failed; systemctl start docker';
export const STOP = 'systemctl stop docker.socket docker';
const restarted = (script) => `${STOP}; ${script}; ${START}`;

const limitFiles = (size) => `prlimit --pid $(systemctl show -p MainPID --value docker) --fsize=${size}:unlimited`;

export const BREAK = {
  /** Every write of the daemon fails, as on a full disk. */
  writes: limitFiles(0),
  writesBack: limitFiles('unlimited'),
  hang: 'systemctl kill --kill-whom=main --signal=STOP docker',
  leave: 'docker swarm leave --force',
  /** The machine is a container, and its name resolution requires the rules that the outer engine has added. */
  rules: [
    `outer=$(iptables -t nat -S | grep -E 'DOCKER_(OUTPUT|POSTROUTING)')`,
    'for table in nat filter; do iptables -t $table -F; iptables -t $table -X; done',
    'echo "$outer" | xargs -rL1 iptables -t nat',
  ].join('; '),
  forwarding: 'echo 0 >/proc/sys/net/ipv4/ip_forward',
  log: restarted(
    `for wal in ${SWARM}/raft/wal-v3-encrypted/*.wal; do head -c 300 /dev/urandom | dd of=$wal bs=1 seek=2000 conv=notrunc; done`,
  ),
  key: restarted(`echo invalid >${SWARM}/certificates/swarm-node.key`),
  tasks: restarted(`head -c 32768 /dev/urandom >${SWARM}/worker/tasks.db`),
  settings: restarted(`rm ${SWARM}/docker-state.json`),
  config: `${STOP}; cp /etc/docker/daemon.json /root/; echo '{' >/etc/docker/daemon.json; ${START} || true`,
  /** The agent has its own view of the mounts, so it restarts too, as after a boot. */
  disk: `${restarted('mount -t tmpfs tmpfs /var/lib/docker')}; systemctl restart belt-agent`,
  diskBack: `${restarted('umount -l /var/lib/docker')}; systemctl restart belt-agent`,
};

const compose = (image) => ({
  name: 'shop',
  services: {
    db: {
      image,
      command: DB_COMMAND,
      volumes: ['data:/data'],
      secrets: ['token'],
      deploy: { endpoint_mode: 'dnsrr', placement: { constraints: ['node.role==worker'] } },
    },
  },
  volumes: { data: {} },
  secrets: { token: { file: 'token' } },
});

export class EngineSite extends ProductionCluster {
  managers;

  constructor(managers) {
    super(process.env['BELT_E2E_KEEP']);
    this.managers = Array.from({ length: managers }, (_, at) => `mg${at}`);
  }

  async create({ isNewest = false } = {}) {
    if (existsSync(this.file('compose.yaml'))) return;

    const names = [...this.managers, 'node1'];
    this.write('belt.cluster.yml', `cluster: ${this.cluster}\ndriver: docker\n`);
    await this.belt(`cluster new --driver docker ${this.cluster}`);
    await this.belt(`cluster update image=${isNewest ? 'debian-13' : 'debian-13-docker'}`);
    await this.belt(`create 1gb ${names.join(' ')}`);
    for (const name of isNewest ? names : [])
      await eventually(`${name} has the newest packages`, () => this.inside(name, `${UNSTABLE}; echo done`));
    await this.belt('swarm init mg0');
    if (this.managers.length > 1) await this.belt(`swarm join mg0 ${this.managers.slice(1).join(' ')} --manager`);
    await this.belt('swarm join mg0 node1');
    const version = await this.inside('mg0', `docker version --format '{{.Server.Version}}'`);
    if (isNewest) expect(Number.parseInt(version, 10)).toBeGreaterThanOrEqual(28);

    const image = `${this.cluster}-db:1`;
    expect((await this.shell(`${DB_TAR}\ndocker import db.tar ${image}`)).code).toBe(0);
    this.write('token', SECRET);
    this.write('compose.yaml', compose(image));
    await this.belt('deploy --yes');
    await this.shell(`docker rmi ${image}`);
    await this.writeRow();
  }

  #inDatabase = (script) => this.inside('node1', `docker exec $(docker ps -qf name=shop_db) /bin/sh -c '${script}'`);

  /** The acknowledged rows are also kept in the project's folder. */
  async writeRow() {
    const row = Date.now();
    await this.#inDatabase(`echo ${row} >>/data/rows && /bin/busybox sync`);
    await this.shell(`echo ${row} >>rows`);
  }

  /** Restarts the machine at another address, updates belt's records and the agents, and returns that address. */
  async changeAddress(name) {
    const container = this.container(name);
    const format = '{{range $name, $net := .NetworkSettings.Networks}}{{$name}} {{$net.IPAddress}}{{end}}';
    const [network, before] = (await this.shell(`docker inspect -f '${format}' ${container}`)).stdout.trim().split(' ');
    const address = before.replace(/\d+$/, (last) => String(Number(last) + 50));
    const moved = await this.shell(
      `docker stop ${container} && docker network disconnect ${network} ${container} && docker network connect --ip ${address} ${network} ${container} && docker start ${container}`,
    );
    expect(moved.code, moved.stderr).toBe(0);
    await eventually('belt knows the address', async () => (await this.tried('network apply --yes')).code === 0);
    await this.belt(`bootstrap ${name}`);
    return address;
  }

  /** Docker checks the dates before the signature, so any key can sign the backdated certificate. */
  async expireCertificate(name) {
    const expired = backdate(await this.inside(name, `cat ${CERTIFICATE}`), newKey().key);
    await this.inside(name, restarted(`echo '${expired}' >${CERTIFICATE}`));
  }

  /** Docker's nodes as `ID ROLE STATUS`. */
  async #dockerNodes() {
    const rows = await this.inside(
      'mg0',
      `timeout 10 docker node ls --format '{{.ID}} {{.Status}} {{.ManagerStatus}}'`,
    );
    return rows
      .trim()
      .replaceAll(/Leader|Reachable/g, 'manager')
      .split('\n')
      .map((row) => row.trim())
      .sort();
  }

  /** Docker's list equals belt's, nothing is reported, the secret and every row are there, and the database takes a write. */
  async expectIntact() {
    await eventually("Docker's nodes are belt's", async () => {
      const own = (await this.nodes()).map(
        ({ dockerId, role }) => `${dockerId} Ready${role === 'manager' ? ' manager' : ''}`,
      );
      return own.length === this.managers.length + 1 && own.sort().join() === (await this.#dockerNodes()).join();
    });
    await eventually('status reports nothing', async () => {
      const { problems, tolerates } = await this.read('swarm status');
      return tolerates.nodes === this.managers.length >> 1 && problems.every(({ severity }) => severity === 'notice');
    });

    const found = await eventually('the database runs', () =>
      this.#inDatabase('/bin/busybox cat /data/rows /run/secrets/token'),
    );
    expect(found).toBe(`${(await this.shell('cat rows')).stdout}${SECRET}`);
    await this.writeRow();
  }

  /** Waits until status reports the problem with this message, and returns it with the fault tolerance. */
  async reported(id, message) {
    return eventually(`status reports ${id} as ${message}`, async () => {
      const { problems, tolerates } = await this.read('swarm status');
      const problem = problems.find((one) => one.id === id && message.test(one.message));
      if (problem) console.log((await this.tried('swarm status')).stderr);
      return problem && { ...problem, tolerance: tolerates.nodes };
    });
  }

  /** Runs the first command that status prints for the problem. */
  async repair(id, message) {
    const problem = await this.reported(id, message);
    const { code, stderr } = await this.tried(`${problem.commands[0].replace(/^belt /, '')} --yes`);
    // A restore requires one more flag, and belt prints that command.
    if (code !== 0)
      await this.belt(/^next: belt (recover --allow-data-loss --yes)$/m.exec(stderr)?.[1] ?? expect.fail(stderr));
    await this.expectIntact();
    return problem;
  }

  /** The agent's copies of Docker's Swarm state that have a Raft log. */
  async copiesOn(name) {
    return Number(
      await this.inside(name, 'ls -d /var/lib/belt/backup/docker-swarm-*/raft/wal-v3-encrypted 2>/dev/null | wc -l'),
    );
  }
}
