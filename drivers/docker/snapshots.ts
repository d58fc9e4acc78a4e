/** Snapshots are commits of the containers. A commit leaves out volumes, and so the data of the machine's own engine. */
import { hash } from 'node:crypto';
import type Docker from 'dockerode';

import { snapshotName, type Snapshot, type Snapshots, EVERY_REGION } from '../../src/provision/snapshots.ts';
import { failed } from '../../src/machines/outcome.ts';
import { asDriverError, hasStatus } from './engine-errors.ts';
import { LABEL } from './machine.ts';
import type { ClusterTag } from '../../src/machines/machine.ts';
import type { Machine } from '../../src/machines/machine.ts';
import type { Outcome } from '../../src/errors.ts';
import { renderShell } from '../../src/files/template.ts';
import { runAll } from '../../src/concurrency/run-all.ts';

const REPOSITORY = 'belt-snapshot';
const OWNER = 'belt.snapshot-of';
const CONCURRENCY = 4;

export const isSnapshotImage = (image: string | null | undefined): image is string =>
  /^belt-snapshot:[0-9a-f]{24}$/.test(image ?? '');

/** The boot script of a container that is created from a snapshot. */
export const snapshotBoot = (instance: string): string => renderShell('machine-image/from-snapshot.sh', { instance });

/** A tag cannot hold every snapshot name, so it is a hash. */
const tagOf = ({ clusterId }: ClusterTag, name: string): string => hash('sha256', `${clusterId} ${name}`).slice(0, 24);

async function listSnapshots(docker: Docker, cluster: ClusterTag): Promise<Snapshot[]> {
  const images = await docker
    .listImages({ filters: { label: [`${OWNER}=${cluster.clusterId}`] } })
    .catch((error: unknown) => Promise.reject(asDriverError(error, 'Failed to list snapshots')));

  return images.flatMap(({ Labels, RepoTags, Size, Created }): Snapshot[] => {
    const name = Labels[LABEL.snapshot] ?? '';
    const id = `${REPOSITORY}:${tagOf(cluster, name)}`;
    if (!RepoTags?.includes(id)) return [];

    const [machine = ''] = name.split('@');
    const sizeGb = Math.ceil(Size / 1e8) / 10;
    const createdAt = new Date(Created * 1000).toISOString();
    return [{ name, driver: 'docker', id, machine, regions: [EVERY_REGION], status: 'ready', sizeGb, createdAt }];
  });
}

async function takeSnapshot(
  docker: Docker,
  cluster: ClusterTag,
  machine: Machine,
  label: string,
): Promise<Outcome<Snapshot>> {
  const name = snapshotName(machine.name, label);
  const find = async (): Promise<Snapshot | undefined> =>
    (await listSnapshots(docker, cluster)).find((one) => one.name === name);
  const existing = await find();
  if (existing !== undefined) return { name: machine.name, ok: true, value: existing, note: `${name} already exists` };

  // New containers inherit the labels of their image. A commit cannot remove a label, so this one empties them.
  const container = docker.getContainer(machine.id);
  const inherited = Object.keys((await container.inspect()).Config.Labels).map((key) => [key, '']);
  const Labels = { ...Object.fromEntries(inherited), [OWNER]: cluster.clusterId, [LABEL.snapshot]: name };
  const query = { container: machine.id, repo: REPOSITORY, tag: tagOf(cluster, name) };
  await container.commit({
    _query: query,
    _body: { Labels, Env: ['AUTHORIZED_KEYS=', 'BOOT_SCRIPT='] },
  });

  const value = await find();
  if (value === undefined) throw new Error('the image was removed');
  return { name: machine.name, ok: true, value, note: `created snapshot ${name}, without Docker's images and volumes` };
}

/** Deletes the layers of removed snapshots, which stay for as long as a machine uses them. */
export async function pruneSnapshots(docker: Docker, clusterIds: Iterable<string>): Promise<void> {
  for (const clusterId of clusterIds)
    for (const { Id } of await docker.listImages({ filters: { label: [`${OWNER}=${clusterId}`], dangling: ['true'] } }))
      await docker
        .getImage(Id)
        .remove()
        .catch((error: unknown) => {
          if (!hasStatus(error, 404) && !hasStatus(error, 409)) throw error;
        });
}

export function createSnapshots(docker: Docker): Snapshots {
  const remove = async ({ id, name }: Snapshot): Promise<void> => {
    await docker
      .getImage(id)
      .remove({ force: true })
      .catch((error: unknown) => {
        if (!hasStatus(error, 404)) throw asDriverError(error, `Failed to remove snapshot ${name}`);
      });
  };

  return {
    async *take(cluster, machines, label, signal) {
      for (const machine of machines) {
        signal.throwIfAborted();
        yield await takeSnapshot(docker, cluster, machine, label).catch((error: unknown) =>
          failed(machine.name, asDriverError(error, 'Failed to create the snapshot', machine.name)),
        );
      }
    },
    list: (cluster) => listSnapshots(docker, cluster),
    remove: (_cluster, snapshots, signal) =>
      runAll(snapshots, remove, { limit: CONCURRENCY, signal, nameOf: ({ name }) => name }),
  };
}
