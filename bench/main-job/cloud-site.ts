/** A cluster on the `docker` driver under the conditions of a cloud: slow package mirrors, and a slow uplink. */
import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { allocate, parseSubnet } from '../../drivers/docker/addresses.ts';
import { SLOW_APT, UPLINK_BITS_PER_SECOND } from '../cloud-conditions.ts';
import { type Host, Project } from '../cluster/project.ts';
import { SlowLink } from '../slow-link.ts';

/** The driver uses all of it for one cluster, so the machines' addresses are known before they exist. */
const SUBNET = '198.19.224.0/20';
const REGIONS = ['a', 'b', 'c'];
const MANAGERS = 3;

export interface SiteOptions {
  readonly image: 'debian-13' | 'debian-13-docker';
  readonly workers: number;
  /** False for the peer, which installs Docker itself. */
  readonly installsAtBoot: boolean;
  readonly registry: string;
}

export class CloudSite implements AsyncDisposable {
  readonly project: Project;
  readonly link: SlowLink;
  readonly #workers: number;
  readonly #addresses: readonly string[];

  private constructor(project: Project, link: SlowLink, addresses: readonly string[]) {
    this.project = project;
    this.link = link;
    this.#workers = addresses.length - MANAGERS;
    this.#addresses = addresses;
  }

  static async open({ image, workers, installsAtBoot, registry }: SiteOptions): Promise<CloudSite> {
    const keys = {
      driver: 'docker',
      image,
      'docker.subnet': SUBNET,
      cloud_init: 'cloud-init.yml',
      install_at_boot: installsAtBoot,
    };
    const project = new Project({ workers, regions: REGIONS, keys, env: { npm_config_registry: registry } });
    rmSync(path.join(project.folder, 'belt.cluster.yml'));
    writeFileSync(path.join(project.folder, 'cloud-init.yml'), SLOW_APT);
    await project.createCluster();

    const regions = Array.from({ length: MANAGERS + workers }, (_, at) => REGIONS[at % REGIONS.length] ?? '');
    const addresses = allocate(parseSubnet(SUBNET), [], regions);
    const link = await SlowLink.to(addresses, 0);
    link.uplinkBitsPerSecond = UPLINK_BITS_PER_SECOND;
    return new CloudSite(project, link, addresses);
  }

  get machineCount(): number {
    return this.#addresses.length;
  }

  async create(): Promise<void> {
    const ranges = ['mg[0:2]', `node[1:${this.#workers}]`];
    await this.project.time('create', '2gb', ...ranges, '--region', REGIONS.join(), '--yes');
  }

  async form(): Promise<number> {
    return (await this.project.time('swarm', 'form', '3/3', 'mg[0:2]', '--yes')).seconds;
  }

  async join(range = `node[1:${this.#workers}]`): Promise<number> {
    return (await this.project.time('swarm', 'join', 'mg0', range, '--yes')).seconds;
  }

  /** Throws if a machine is not behind the slow link. */
  async hosts(): Promise<Host[]> {
    const hosts = JSON.parse(await this.project.belt('ls', '--json')) as Host[];
    const stray = hosts.find(({ publicIpv4 }) => !this.#addresses.includes(publicIpv4 ?? ''));
    if (stray !== undefined) throw new Error(`${stray.name} has the unexpected address ${stray.publicIpv4}`);
    return hosts;
  }

  /** Runs a script on a machine without a login, so that belt's first contact is still to come. */
  inside({ id }: Host, script: string): Promise<string> {
    return this.project.run('docker', ['exec', id, 'sh', '-c', script]);
  }

  async awaitPreparation(): Promise<void> {
    const script = 'until [ -e /run/belt-preparation/ended ]; do sleep 0.5; done';
    for (const host of await this.hosts()) await this.inside(host, script);
  }

  /** Returns the seconds until Docker lists every node as ready, and every manager. Zero if it does at once. */
  async awaitReady(): Promise<number> {
    const manager = (await this.hosts()).find(({ name }) => name === 'mg0') as Host;
    const start = performance.now();

    for (let attempt = 0; attempt < 600; attempt += 1) {
      const askedAt = performance.now();
      const rows = await this.inside(manager, "docker node ls --format '{{.Status}} {{.ManagerStatus}}'");
      const isReady = rows.match(/^Ready/gm)?.length === this.machineCount;
      if (isReady && rows.match(/Leader|Reachable/g)?.length === MANAGERS) return (askedAt - start) / 1000;
      await sleep(100);
    }
    throw new Error('The nodes did not become ready');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.link[Symbol.asyncDispose]();
    await this.project[Symbol.asyncDispose]();
  }
}
