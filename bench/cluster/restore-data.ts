/** `backup restore --create` against building the same cluster again: `apply`, `deploy` and a plain `restic restore`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { writeWebContext } from '../../test/e2e/stack-images.ts';
import type { Host, Project, Timing } from './project.ts';

const IMAGE = 'belt-bench-restore';
const DATA = '/var/lib/docker/volumes/bench_data/_data';
const RESTIC = { RESTIC_PASSWORD: 'bench' };
const INSTALL = 'command -v restic || { apt-get update -q && apt-get install -qy --no-install-recommends restic; }';

export type Commands = Pick<Project, 'folder' | 'run' | 'belt' | 'time'>;

/** The peer's repository, which all rounds share. */
let repository: string | undefined;

async function plainRepository(project: Commands, megabytes: number): Promise<string> {
  if (repository !== undefined) return repository;
  const folder = mkdtempSync(`${tmpdir()}/belt-bench-plain-`);
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const script = `mkdir ${folder}/data && cd ${folder}/data && head -c ${megabytes}MB /dev/urandom | split -b 10MB &&
    restic -r ../plain init && restic -r ../plain --no-cache backup . && rm -r ../data`;
  await project.run('sh', ['-c', script], RESTIC);
  repository = `${folder}/plain`;
  return repository;
}

/** A service with a volume on node1. */
export class DataService {
  readonly #project: Commands;
  readonly #containerOf: (machine: Host) => string;

  constructor(project: Commands, containerOf: (machine: Host) => string = ({ id }) => id) {
    this.#project = project;
    this.#containerOf = containerOf;
  }

  async containers(only?: string): Promise<string[]> {
    const machines = JSON.parse(await this.#project.belt('ls', '--json')) as Host[];
    return machines.filter(({ name }) => name === (only ?? name)).map(this.#containerOf);
  }

  /** Times the peer of a restore: `apply`, `deploy`, and a plain `restic restore` of the data. */
  async build(megabytes: number): Promise<Timing> {
    const project = this.#project;
    const plain = await plainRepository(project, megabytes);
    const deploy = { placement: { constraints: ['node.hostname==node1'] } };
    const services = { app: { build: 'app', image: IMAGE, volumes: ['data:/data'], deploy } };
    writeFileSync(`${project.folder}/compose.yaml`, JSON.stringify({ name: 'bench', services, volumes: { data: {} } }));
    writeWebContext(`${project.folder}/app`, '');

    const apply = await project.time('apply', '--yes');
    // A restore requires two healthy seconds too.
    const deployed = await project.time('deploy', '--build', '--healthy-for', '2s');
    const [id = ''] = await this.containers('node1');
    await project.run('docker', ['cp', plain, `${id}:/var/lib/docker/plain`]);
    await project.run('sync', []);
    const start = performance.now();
    const script = `${INSTALL} && restic -r /var/lib/docker/plain restore latest --target ${DATA}`;
    await project.run('docker', ['exec', '-e', 'RESTIC_PASSWORD', id, 'sh', '-c', script], RESTIC);

    const phases = { apply: apply.seconds, deploy: deployed.seconds, restic: (performance.now() - start) / 1000 };
    return { seconds: phases.apply + phases.deploy + phases.restic, phases };
  }

  async checksum(): Promise<string> {
    const [id = ''] = await this.containers('node1');
    return this.#project.run('docker', ['exec', id, 'sh', '-c', `cd ${DATA} && cksum x*`]);
  }

  /** A restore must take the image from the backup. */
  async removeLocalImage(): Promise<void> {
    await this.#project.run('sh', ['-c', `docker image rm -f ${IMAGE}; sync`]);
  }
}

export async function restoreWithData(
  project: Project,
  megabytes: number,
  { preparesImage = false } = {},
): Promise<readonly [Timing, Timing]> {
  const service = new DataService(project);
  const built = await service.build(megabytes);

  if (preparesImage) await project.prepareImage();
  const before = await service.checksum();
  await project.belt('backup', 'create', '--to', 'store');
  await project.run('docker', ['rm', '--force', '--volumes', ...(await service.containers())]);
  await service.removeLocalImage();
  const restored = await project.time('backup', 'restore', 'latest', '--from', 'store', '--create', '--yes');
  if ((await service.checksum()) !== before) throw new Error('The restored data differs');
  return [built, restored];
}
