/** The cluster that the chapters share. All state is stored in its folder or on its machines, so a rerun finds it. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { parse, stringify } from 'yaml';

import { startMinio } from '../minio.ts';
import { Session } from '../session.ts';
import { sh, until } from '../stage.ts';

export const MANAGERS = ['mg0', 'mg1', 'mg2'];
const FILE = 'belt.cluster.yml';
const DECLARATION = `driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 3/3, regions: [a, b, c], size: 2gb, names: 'mg[0:9]' }
  workers: { count: 0, regions: [a], size: 1gb, names: 'node[1:9]', heal: { breaker: 100% } }
`;

/** Like `until`, for checks that start a process: it pauses between them, and leaves the cores to the cluster. */
export const eventually = (what, check) => until(what, 300_000, async () => (await check()) || delay(1_500, false));

/** The name of the kept cluster, or a new one. belt refuses a name that another directory uses on the same engine. */
function nameIn(folder) {
  const file = folder && path.join(folder, FILE);
  return file && existsSync(file) ? parse(readFileSync(file, 'utf8')).cluster : `production-${process.pid}`;
}

export class ProductionCluster extends Session {
  /** This computer's address on the cluster's network. */
  gateway;
  s3;
  #isKept;

  constructor(keptFolder) {
    super(nameIn(keptFolder), keptFolder && path.resolve(keptFolder));
    this.#isKept = Boolean(keptFolder);
  }

  /** Creates the managers with `packages`, unless an earlier run has kept them, and starts the S3 server. */
  async open({ s3 = true, packages } = {}) {
    if (!existsSync(this.file(`.belt/${this.cluster}`))) {
      const setup = packages ? ` packages: [${packages}],` : '';
      this.write(FILE, `cluster: ${this.cluster}\n${DECLARATION.replace('role: manager,', `$&${setup}`)}`);
      await this.belt(`cluster new --driver docker ${this.cluster}`);
      await this.belt('cluster update docker.share_socket=true');
      if (packages) await this.belt('cluster config --trust --yes');
      await this.belt('apply --yes');
    }
    this.gateway = /via (\S+)/.exec(await this.inside('mg0', 'ip route show default'))[1];
    if (!s3) return;
    this.s3 = await startMinio(this.file('minio'), this.gateway);
    Object.assign(this.env, this.s3.env);
  }

  async close() {
    await this.s3?.stop();
    if (this.#isKept) return;
    await this.tried(`cluster rm --yes --force ${this.cluster}`);
    await super.close();
  }

  file = (name) => path.join(this.folder, name);
  json = async (command) => JSON.parse(await this.belt(`${command} --json`));
  /** Like `json`, for polling: it prints nothing and accepts any exit code. */
  read = async (command) => JSON.parse((await this.tried(`${command} --json`)).stdout);

  write = (name, content) => {
    mkdirSync(path.dirname(this.file(name)), { recursive: true });
    writeFileSync(this.file(name), typeof content === 'string' ? content : JSON.stringify(content));
  };

  /** Runs a script on a machine without belt, so that it also works while the managers are down. */
  inside = async (machine, script) => {
    const args = ['exec', this.container(machine), 'sh', '-c', script];
    const { code, stdout, stderr } = await sh('docker', args, { timeoutMs: 300_000 });
    if (code !== 0) throw new Error(`${machine}: ${script}: ${stderr}`);
    return stdout;
  };

  /** Applies the cluster file with two workers and the given top-level keys. */
  apply(changes = {}) {
    const declared = { ...parse(readFileSync(this.file(FILE), 'utf8')), ...changes };
    declared.groups.workers.count = 2;
    this.write(FILE, stringify(declared));
    return this.belt('apply --yes');
  }

  async workers() {
    return (await this.nodes()).filter(({ role }) => role === 'worker').map(({ name }) => name);
  }

  /** Destroys machines and their disks behind belt's back. */
  async destroy(...names) {
    this.expectOutage();
    const args = ['rm', '-fv', ...names.map((name) => this.container(name))];
    expect(await sh('docker', args, { timeoutMs: 300_000 })).toMatchObject({ code: 0 });
  }

  /** Deletes the volumes and stored images that a removed stack has left. */
  async purge(stack) {
    const script = `docker volume ls -qf name=${stack}_ | xargs -r docker volume rm && echo removed`;
    for (const { name } of await this.nodes())
      await eventually(`${name} has no volume of ${stack}`, () => this.inside(name, script));
    await this.belt('image prune --yes');
  }

  async printDiagnostics() {
    const { stdout, stderr } = await this.tried('swarm status');
    console.log(stdout, stderr);
    for (const name of [...MANAGERS, 'node1', 'node2'])
      for (const unit of ['belt-agent', 'belt-controller'])
        console.log(await this.inside(name, `journalctl -q -u ${unit} -n 15`).catch(String));
    for (const name of [...MANAGERS, 'node1', 'node2'])
      console.log(await this.inside(name, 'journalctl -q -u docker | grep -v net.ipv4.vs | tail -n 40').catch(String));
  }
}
