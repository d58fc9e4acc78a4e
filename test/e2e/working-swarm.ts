/** A swarm with a service that reads a secret and a config, and helpers to check it after a recovery. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { expect } from 'vitest';

import { Session } from './session.ts';
import { until } from './stage.ts';
import { TIMESTAMP_STDERR, stepTimes } from './step-times.ts';
import { BELT } from '../program.ts';

const MINUTES = 60_000;
const example = (name: string): string => fileURLToPath(new URL(`../../examples/recovery/${name}.sh`, import.meta.url));

/** A running container, and the machine it is on. */
export type Container = readonly [id: string, node: string];

export class WorkingSwarm extends Session {
  readonly managers: number;
  readonly workers: number;
  readonly topology: string;

  /** `size`: such as `3/3+2`. */
  constructor(cluster: string, size: string) {
    super(cluster);
    const [, topology = '', managers, workers] = /^((\d+)\/\d+)\+(\d+)$/.exec(size) ?? [];
    this.topology = topology;
    [this.managers, this.workers] = [Number(managers), Number(workers)];
  }

  /** Ranges, quoted for a shell. */
  get managerRange(): string {
    return `'mg[0:${this.managers - 1}]'`;
  }
  get workerRange(): string {
    return `'node[1:${this.workers}]'`;
  }

  async create(config = ''): Promise<void> {
    const { cluster, managerRange: mg, workerRange: nodes } = this;
    await this.belt(`cluster new --driver docker ${cluster}`);
    await this.belt('cluster update image=debian-13-docker');
    if (config !== '') await this.belt(`cluster update ${config}`);
    await this.belt(`create 1gb ${mg} --region a,b,c`);
    await this.belt(`create 512mb ${nodes} --region a,b,c`);
    await this.belt(`swarm form ${this.topology} ${mg}`);
    await this.belt(`swarm join mg0 ${nodes}`);
    await this.belt('swarm label node1 disk=ssd');
    await this.waitForAllNodes();
    await this.loadImage();
    expect((await this.tried('--host mg0 docker secret create token -', 'open sesame\n')).code).toBe(0);
    expect((await this.tried('--host mg0 docker config create motd -', 'good morning\n')).code).toBe(0);
    await this.belt('--host mg0 docker network create --driver overlay inner');
    await this.belt(
      `--host mg0 docker service create --detach --no-resolve-image --name web --replicas ${this.workers} --constraint node.role==worker --endpoint-mode dnsrr --network inner --secret token --config source=motd,target=/motd idle sleep 100000`,
    );
    await this.waitForContainers(this.workers);
  }

  /** Waits until Docker lists all nodes as ready. */
  waitForAllNodes(): Promise<string[]> {
    return this.shown('mg0', this.managers, this.managers + this.workers);
  }

  async containers(): Promise<Container[]> {
    const command = "docker ps --no-trunc --filter label=com.docker.swarm.service.name=web --format '{{.ID}}'";
    const { stdout } = await this.tried(`--host ${this.workerRange} ${command}`);
    // The output has no name prefix if there is only one machine.
    return [...stdout.matchAll(/^(?:(\S+)\s+)?([0-9a-f]{64})$/gm)]
      .map(([, node = 'node1', id = '']) => [id, node] as const)
      .sort();
  }

  waitForContainers(count: number): Promise<Container[]> {
    return until(`${count} containers`, 3 * MINUTES, async () => {
      const found = await this.containers();
      return found.length === count && found;
    });
  }

  /** Returns each node's host name, address and manager address, as Docker reports them. */
  async addresses(): Promise<string[]> {
    const ids = (await this.docker('mg0', 'node ls -q')).trim().split('\n').join(' ');
    const format = '{{.Description.Hostname}} {{.Status.Addr}} {{with .ManagerStatus}}{{.Addr}}{{end}}';
    return (await this.docker('mg0', `node inspect --format '${format}' ${ids}`)).trim().split('\n').sort();
  }

  get #workerNames(): string[] {
    return Array.from({ length: this.workers }, (_, at) => `node${at + 1}`);
  }

  async #packImage(): Promise<void> {
    await this.shell(
      'mkdir -p i/bin && cp /bin/busybox i/bin/ && for a in sleep cat; do ln -sf busybox i/bin/$a; done; tar -C i -cf image.tar .',
    );
  }

  /** Like {@link loadImage}, while a restore creates the workers and possibly the cluster's folder. */
  async loadImageWhenBooted(): Promise<void> {
    await this.#packImage();
    const load = async (name: string) =>
      (await this.shell(`docker exec -i ${this.container(name)} docker import - idle <image.tar`)).code === 0;
    for (const name of this.#workerNames)
      await until(`the image on ${name}`, 10 * MINUTES, () => load(name).catch(() => false));
  }

  /** Imports the service's image, which is in no registry. */
  async loadImage(): Promise<void> {
    await this.#packImage();
    const names = this.#workerNames;
    const load = async (name: string) => (await this.tried(`--host ${name} docker import - idle < image.tar`)).code;
    expect(await Promise.all(names.map(load))).toEqual(names.map(() => 0));
  }

  /** Checks that a task can read its secret and config. */
  async expectSecret([id, node]: Container): Promise<void> {
    expect(await this.on(node, `docker exec ${id} cat /run/secrets/token /motd`)).toBe('open sesame\ngood morning\n');
  }

  /**
   * Runs a script from `examples/recovery/`, and prints its output and step times. Resolves with the seconds spent on
   * anything but creating machines and installing engines.
   */
  async script(name: string, ...args: string[]): Promise<number> {
    mkdirSync(path.join(this.folder, 'bin'), { recursive: true });
    const belt = `#!/bin/sh\nexec '${BELT}' "$@" --progress json\n`;
    writeFileSync(path.join(this.folder, 'bin/belt'), belt, { mode: 0o755 });
    const startedAt = Date.now();
    const output = await this.shell(`PATH=$PWD/bin:$PATH sh ${example(name)} ${args.join(' ')} ${TIMESTAMP_STDERR}`);
    const total = (Date.now() - startedAt) / 1000;
    const { summary, remainingSeconds } = stepTimes(output.stderr, startedAt, total);
    console.log([`${name}: ${total.toFixed(1)} s`, ...summary, output.stdout].join('\n'));
    expect(output.code).toBe(0);
    return remainingSeconds;
  }
}
