/** The lab's machines: the docker driver's containers, without a Docker network. */
import type Docker from 'dockerode';

import { hasStatus } from '../../drivers/docker/engine-errors.ts';
import { containerSpec, type HostFacts, TYPES } from '../../drivers/docker/machine.ts';
import { cloudInitBoot } from './cloud-init.ts';
import type { MachineBackend } from './lab.ts';
import { type Namespace, processNamespace } from './namespaces.ts';
import { nameservers } from './rules.ts';
import { LabDisks } from './disks.ts';

/** The settings that a cloud passes to a machine's first boot. */
export interface FirstBoot {
  readonly user: string;
  /** Public keys that may log in. */
  readonly authorizedKeys: readonly string[];
  /** The private host key from user data, or null if the machine generates one. */
  readonly hostKey: string | null;
  readonly userData?: string;
  /** The ID of the snapshot that the disk is copied from. */
  readonly snapshot?: string | undefined;
}

const LABEL = 'belt.lab';
const name = (machine: string): string => `belt-lab-${machine}`;
export { name as containerName };

const SNAPSHOTS = 'belt-lab-snapshot';
/** Repeats the first boot on a copied disk. Like a cloud, it leaves the machine ID and all other files alone. */
const NEW_INSTANCE = `[ -e "/etc/lab-instance-$0" ] || { rm /etc/lab-machine; touch "/etc/lab-instance-$0"; }
exec /usr/local/sbin/lab-boot`;

/** systemd's container ends with SIGHUP, or with this code of its own, when the guest reboots. */
const REBOOT_CODES = [129, 133];

/** Seconds that a clean stop may take before the power is cut. */
const STOP_SECONDS = 20;

/** Machines with systemd, sshd and Docker Engine. */
export class Machines implements MachineBackend {
  readonly disks: LabDisks;
  readonly #docker: Docker;
  readonly #image: string;
  readonly #facts: HostFacts;
  readonly #hasCloudInit: boolean;

  /** Without cloud-init in the image, machines only get the keys in their user data. */
  constructor(docker: Docker, image: string, facts: HostFacts, { hasCloudInit = false } = {}) {
    this.#hasCloudInit = hasCloudInit;
    this.#docker = docker;
    this.#image = image;
    this.disks = new LabDisks(image);
    this.#facts = facts;
  }

  /** Creates and starts a machine without a network link. Returns its network namespace. */
  async create(machine: string, hostname: string, boot: FirstBoot): Promise<Namespace> {
    const { user, authorizedKeys, hostKey, snapshot } = boot;
    const order = {
      cluster: 'lab',
      clusterId: 'lab',
      id: 'lab',
      machines: [],
      type: '2gb',
      memoryMb: null,
      image: null,
      sshPublicKeys: [],
      userData: null,
      tags: {},
      spot: false,
    };
    const [type] = TYPES.filter(({ name: size }) => size === order.type);
    if (type === undefined) throw new Error(`the docker driver has no size ${order.type}`);
    const placed = { name: machine, region: 'lab', zone: null };
    const placement = { machine: placed, address: '', type, imageTag: this.#image, network: 'none' };
    const { NetworkingConfig: _, ...spec } = containerSpec(order, placement, this.#facts);
    const container = await this.#docker.createContainer({
      ...spec,
      name: name(machine),
      Hostname: hostname,
      Cmd: ['/usr/local/sbin/lab-boot'],
      ...(snapshot && { Image: `${SNAPSHOTS}:${snapshot}`, Cmd: ['/bin/sh', '-c', NEW_INSTANCE, machine] }),
      Env: ['container=docker', `LOGIN=${user}`, `LOGINS=${authorizedKeys.join('\n')}`, `HOST_KEY=${hostKey ?? ''}`],
      ...(this.#hasCloudInit && cloudInitBoot(machine, hostname, boot)),
      Labels: { [LABEL]: machine },
      // A cloud's DNS resolves its machines' host names, but the lab's DNS resolves only internet names.
      HostConfig: {
        ...spec.HostConfig,
        NetworkMode: 'none',
        Dns: nameservers(),
        ExtraHosts: [`${hostname}:127.0.1.1`],
      },
    });
    await container.start();
    return this.#namespace(container);
  }

  async #namespace(container: Docker.Container): Promise<Namespace> {
    return processNamespace((await container.inspect()).State.Pid);
  }

  /** Starts a stopped machine. Returns its new namespace. */
  async start(machine: string): Promise<Namespace> {
    const container = this.#docker.getContainer(name(machine));
    await container.start();
    return this.#namespace(container);
  }

  /** Resolves when the machine has stopped, with whether its guest has asked for a reboot. */
  async rebooted(machine: string): Promise<boolean> {
    const { StatusCode } = await this.#docker.getContainer(name(machine)).wait();
    return REBOOT_CODES.includes(StatusCode);
  }

  /** Stops a machine gracefully or by cutting its power. */
  async stop(machine: string, isClean: boolean): Promise<void> {
    const container = this.#docker.getContainer(name(machine));
    if (isClean) await container.stop({ t: STOP_SECONDS });
    else await container.kill({ signal: 'SIGKILL' });
  }

  async snapshot(machine: string, id: string): Promise<void> {
    await this.#docker.getContainer(name(machine)).commit({ repo: SNAPSHOTS, tag: id });
  }

  async remove(machine: string): Promise<void> {
    await removeContainer(this.#docker, name(machine));
  }
}

async function removeContainer(docker: Docker, id: string): Promise<void> {
  await docker
    .getContainer(id)
    .remove({ force: true, v: true })
    .catch((error: unknown) => {
      if (!hasStatus(error, 404) && !hasStatus(error, 409)) throw error;
    });
}

/** Removes every machine that a lab has left in this engine. */
export async function clearMachines(docker: Docker): Promise<void> {
  const found = await docker.listContainers({ all: true, filters: { label: [LABEL] } });
  await Promise.all(found.map(({ Id }) => removeContainer(docker, Id)));
  for (const { Name } of (await docker.listVolumes({ filters: { label: [LABEL] } })).Volumes ?? [])
    await docker.getVolume(Name).remove();
  for (const { Id } of await docker.listImages({ filters: { reference: [SNAPSHOTS] } }))
    await docker.getImage(Id).remove({ force: true });
}
