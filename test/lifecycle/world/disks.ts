/** Volumes, host paths and containers on one machine. */
import { IMAGES } from '../application.ts';
import { clock } from '../runtime/clock.ts';

/** The cloud disk with this key, if the machine has its device. */
export const deviceOn = ({ devices }, key) => (devices?.[key]?.appearsAt <= clock.now ? devices[key] : undefined);

function diskVolume(machine, key, definition) {
  const volume = {
    ...definition,
    key,
    get data() {
      return deviceOn(this.machine, key)?.data ?? null;
    },
    set data(data) {
      deviceOn(this.machine, key).data = data;
    },
  };
  return Object.defineProperty(volume, 'machine', { value: machine });
}

export function createVolume(machine, name, labels = {}, options = undefined) {
  const key = options?.device.split('/').at(-1);
  machine.volumes[name] ??=
    key === undefined
      ? { labels, data: null, bornAt: Math.floor(clock.now) }
      : diskVolume(machine, key, { labels, options });
  return machine.volumes[name];
}

export const lacksDevice = (machine, { mounts }) =>
  mounts.some(({ Name }) => machine.volumes[Name]?.key && !deviceOn(machine, machine.volumes[Name].key));

/** The volume or host directory behind a container's mount. */
export const storageOf = (machine, { Type, Name, Source }) =>
  Type === 'bind' ? machine.paths[Source] : machine.volumes[machine.volumes[Name].carriedTo ?? Name];
export const usersOf = (machine, volume) =>
  machine.containers.filter(({ mounts }) => mounts.some(({ Name, Source }) => (Name ?? Source) === volume));
/** All images have the same content. */
export const IMAGE_ID = `sha256:${'1'.repeat(64)}`;
export const imageOf = (reference) => IMAGES[reference.split('@')[0]];
export const mountpoint = (volume) => `/var/lib/docker/volumes/${volume}/_data`;

/** Creates a task's container and its missing volumes. Returns Docker's error if that fails. */
export function createContainer(world, machine, task, service) {
  const { Image, Mounts = [], Env = [], Labels } = task.Spec.ContainerSpec;
  if (imageOf(Image) === undefined) return `No such image: ${Image}`;
  const absent = Mounts.find(({ Type, Source }) => Type === 'bind' && !machine.paths[Source]);
  if (absent) return `invalid mount config for type "bind": bind source path does not exist: ${absent.Source}`;
  if (Mounts.some(({ Source }) => (machine.volumes[Source] ?? machine.paths[Source])?.lacksDirectory))
    return 'failed to mount local volume';
  const implicit = imageOf(Image).volumes.filter((target) => !Mounts.some(({ Target }) => Target === target));
  const mounts = [...Mounts, ...implicit.map((Target) => ({ Type: 'volume', Target }))].map(
    ({ Type, Source, Target: Destination, ReadOnly, VolumeOptions }) => {
      if (Type === 'bind') return { Type, Source, Destination, RW: !ReadOnly };
      const Name = Source || world.id(64);
      createVolume(
        machine,
        Name,
        Source ? VolumeOptions?.Labels : { ...VolumeOptions?.Labels, 'com.docker.volume.anonymous': '' },
        VolumeOptions?.DriverConfig?.Options,
      );
      const disk = deviceOn(machine, machine.volumes[Name].key);
      if (disk) disk.mountedAt = clock.now;
      return { Type, Name, Source: mountpoint(Name), Destination, Driver: 'local', RW: !ReadOnly, isOwn: !Source };
    },
  );
  const name = `${service.Spec.Name}.${task.Slot ?? task.NodeID}.${task.ID}`;
  if (service.Spec.Name === 'belt-proxy_traefik' && !machine.proxy) machine.hadProxyWithoutRoutes = true;
  machine.containers.unshift({
    id: world.id(64),
    name,
    task: task.ID,
    service: service.Spec.Name,
    image: Image,
    state: 'created',
    isJob: task.JobIteration !== undefined,
    env: Env,
    mounts,
    labels: {
      ...Labels,
      'com.docker.swarm.service.name': service.Spec.Name,
      'com.docker.swarm.service.id': service.ID,
      'com.docker.swarm.task.id': task.ID,
    },
  });
}

/** Swarm removes a container together with its anonymous volumes. */
export function removeContainer(machine, container, { withVolumes }) {
  machine.containers = machine.containers.filter((other) => other !== container);
  for (const { Name, isOwn } of container.mounts)
    if (withVolumes && isOwn && usersOf(machine, Name).length === 0) delete machine.volumes[Name];
}

export const volumeJson = (machine, Name) => ({
  Name,
  Driver: 'local',
  Mountpoint: mountpoint(Name),
  Scope: 'local',
  Labels: machine.volumes[Name].labels,
  Options: machine.volumes[Name].options ?? null,
});
export const volumeList = (machine) => ({
  Volumes: Object.keys(machine.volumes).map((name) => volumeJson(machine, name)),
  Warnings: null,
});
export const containerList = (machine) =>
  machine.containers.map(({ id, name, image, state, labels, mounts }) => ({
    Id: id,
    Names: [`/${name}`],
    Image: image,
    ImageID: IMAGE_ID,
    State: state,
    Labels: labels,
    Mounts: mounts,
  }));
