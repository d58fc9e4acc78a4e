/** A container's labels cannot change, so a tag that is added later is a label of an empty volume. */
import type Docker from 'dockerode';

import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { hasStatus } from './engine-errors.ts';

const LABEL = {
  cluster: 'belt.tags.cluster-id',
  machine: 'belt.tags.machine',
  serial: 'belt.tags.serial',
  json: 'belt.tags.json',
} as const;

const serialOf = ({ Labels }: Docker.VolumeInspectInfo): number => Number(Labels[LABEL.serial]);

/** The oldest comes first. */
async function volumesWith(docker: Docker, label: string, value: string): Promise<Docker.VolumeInspectInfo[]> {
  const { Volumes } = await docker.listVolumes({ filters: { label: [`${label}=${value}`] } });
  return (Volumes ?? []).toSorted((a, b) => serialOf(a) - serialOf(b));
}

export async function addTags(docker: Docker, id: string, tags: Machine['tags'], cluster: ClusterTag): Promise<void> {
  await docker.getContainer(id).inspect();

  const serial = (await volumesWith(docker, LABEL.machine, id)).length + 1;
  await docker.createVolume({
    Name: `belt-tags-${id.slice(0, 12)}-${serial}`,
    Labels: {
      [LABEL.cluster]: cluster.clusterId,
      [LABEL.machine]: id,
      [LABEL.serial]: String(serial),
      [LABEL.json]: JSON.stringify(tags),
    },
  });
}

export async function withAddedTags(docker: Docker, clusterId: string, machines: Machine[]): Promise<Machine[]> {
  const volumes = await volumesWith(docker, LABEL.cluster, clusterId);
  return machines.map((machine) => {
    const own = volumes.filter(({ Labels }) => Labels[LABEL.machine] === machine.id);
    const added = own.map(({ Labels }): unknown => JSON.parse(Labels[LABEL.json] ?? '{}'));
    return { ...machine, tags: Object.assign({}, machine.tags, ...added) };
  });
}

export async function removeAddedTags(docker: Docker, id: string): Promise<void> {
  for (const { Name } of await volumesWith(docker, LABEL.machine, id))
    await docker
      .getVolume(Name)
      .remove()
      .catch((error: unknown) => (hasStatus(error, 404) ? undefined : Promise.reject(error)));
}
