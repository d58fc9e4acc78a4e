/**
 * Simulated clouds: bootable machines in private networks that treat packets as the real cloud would. The lab polls
 * each fake cloud's state and reconciles itself with it.
 */
import { isDeepStrictEqual } from 'node:util';

import type Docker from 'dockerode';

import { connect, hostFacts } from '../../drivers/docker/driver.ts';
import { OPTIONS } from '../e2e/stage.ts';
import { claim, release } from './claim.ts';
import { clearFabric, Fabric } from './fabric.ts';
import { labImage, withCloudInit } from './image.ts';
import { clearMachines, type FirstBoot, Machines } from './machines.ts';
import type { Namespace } from './namespaces.ts';
import type { Network, Wiring } from './model.ts';
import type { AttachedDisk, LabDisks } from './disks.ts';

/** A machine as its cloud describes it. */
export interface Host extends Wiring {
  readonly hostname: string;
  readonly isOn: boolean;
  readonly boot: FirstBoot;
}

/** A cloud's current state, which is the lab's desired state. */
export interface Cloud {
  networks(): readonly Network[];
  hosts(): readonly Host[];
  disks?(): readonly AttachedDisk[];
  snapshots?(): readonly { readonly id: string; readonly host: string }[];
}

/** The backend that runs machines: containers, or only network namespaces (`bare.ts`). */
export interface MachineBackend {
  /** Creates and starts a machine without a network link. Returns its network namespace. */
  create(machine: string, hostname: string, boot: FirstBoot): Promise<Namespace>;
  /** Starts a stopped machine. Returns its new namespace. */
  start(machine: string): Promise<Namespace>;
  stop(machine: string, isClean: boolean): Promise<void>;
  remove(machine: string): Promise<void>;
  rebooted?(machine: string): Promise<boolean>;
  readonly disks?: LabDisks;
  snapshot?(machine: string, id: string): Promise<void>;
}

/** The images that run their user data. */
export type CloudImage = 'plain' | 'cloud-init';

/** Polling interval for the clouds' state, in ms. */
const POLL_MS = 100;

export class Lab {
  readonly fabric = new Fabric();
  readonly #machines: MachineBackend;
  readonly #clouds: Cloud[] = [];
  readonly #networks = new Set<string>();
  readonly #current = new Map<string, { host: Host; namespace: Namespace | null }>();
  readonly #snapshots = new Map<string, Promise<void> | undefined>();
  readonly #work = new Map<string, Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #polling: Promise<void> = Promise.resolve();
  /** Errors that occurred during reconciliation. */
  readonly failures: Error[] = [];

  private constructor(machines: MachineBackend) {
    this.#machines = machines;
  }

  /**
   * Opens an empty lab after removing the leftovers of an earlier one. Throws if another lab is running. `machines`
   * defaults to containers with Docker Engine. `cloud-init` adds Debian's cloud-init to those, and `plain` selects stock
   * cloud images, which have cloud-init but no engine.
   */
  static async open(machines?: MachineBackend | CloudImage): Promise<Lab> {
    claim();
    await clearLab();
    const backend = typeof machines === 'object' ? machines : await containers(machines);
    const lab = new Lab(backend);
    await lab.fabric.open();
    lab.#schedulePoll();
    return lab;
  }

  /** Names of the existing networks. */
  get networks(): readonly string[] {
    return [...this.#networks];
  }

  /** The machines that the clouds bill. */
  hosts(): Host[] {
    return this.#clouds.flatMap((cloud) => cloud.hosts());
  }

  add(cloud: Cloud): void {
    this.#clouds.push(cloud);
  }

  #schedulePoll(): void {
    this.#timer = setTimeout(() => {
      this.#polling = this.#poll().then(
        () => this.#schedulePoll(),
        (error: unknown) => {
          this.#fail(error);
          this.#schedulePoll();
        },
      );
    }, POLL_MS);
  }

  #fail(error: unknown): void {
    console.error('Failed to reconcile the lab with its clouds:', error);
    this.failures.push(error instanceof Error ? error : new Error(String(error)));
  }

  async #poll(): Promise<void> {
    for (const network of this.#clouds.flatMap((cloud) => cloud.networks())) {
      if (this.#networks.has(network.name)) continue;
      this.#networks.add(network.name);
      await this.fabric.addNetwork(network);
    }
    // A disk is copied before its machine is removed, and before another one boots from the copy.
    for (const { id, host } of this.#clouds.flatMap((cloud) => cloud.snapshots?.() ?? [])) {
      if (!this.#snapshots.has(id))
        this.#snapshots.set(
          id,
          this.#machines.snapshot?.(host, id).catch((error) => this.#fail(error)),
        );
      await this.#snapshots.get(id);
    }
    const wanted = new Map(this.#clouds.flatMap((cloud) => cloud.hosts()).map((host) => [host.name, host]));
    for (const name of new Set([...wanted.keys(), ...this.#current.keys()])) {
      if (this.#work.has(name)) continue;
      const host = wanted.get(name);
      if (isDeepStrictEqual(host, this.#current.get(name)?.host)) continue;
      const work = (host === undefined ? this.#drop(name) : this.#reconcile(host))
        .catch((error: unknown) => this.#fail(error))
        .finally(() => this.#work.delete(name));
      this.#work.set(name, work);
    }
    // A machine that is shutting down still uses its disks.
    if (this.#work.size === 0)
      await this.#machines.disks?.reconcile(this.#clouds.flatMap((cloud) => cloud.disks?.() ?? []));
  }

  async #drop(name: string): Promise<void> {
    this.#current.delete(name);
    await this.#machines.remove(name);
    await this.fabric.unplug(name);
  }

  /** Reconciles one machine with its cloud's state. A failure is not retried until that state changes. */
  async #reconcile(host: Host): Promise<void> {
    const before = this.#current.get(host.name);
    this.#current.set(host.name, { host, namespace: before?.namespace ?? null });
    const isNew = before === undefined;
    if (!host.isOn) {
      if (before?.host.isOn !== true) return;
      this.#current.set(host.name, { host, namespace: null });
      await this.#machines.stop(host.name, true);
      return this.fabric.unplug(host.name);
    }
    if (isNew || !before.host.isOn) {
      const namespace = isNew
        ? await this.#machines.create(host.name, host.hostname, host.boot)
        : await this.#machines.start(host.name);
      this.#current.set(host.name, { host, namespace });
      void this.#followReboot(host.name, namespace);
      return this.fabric.plug(host, namespace);
    }
    const { inboundRules: _, ...wiring } = host;
    const { inboundRules: __, ...wired } = before.host;
    if (isDeepStrictEqual(wiring, wired)) return this.fabric.setInboundRules(host.name, host.inboundRules);
    return this.fabric.plug(host, before.namespace ?? '');
  }

  /** A container ends when its guest reboots. Recording the machine as off has the next poll start it again. */
  async #followReboot(name: string, namespace: Namespace): Promise<void> {
    if (!(await this.#machines.rebooted?.(name).catch(() => false))) return;

    await this.#work.get(name);
    const current = this.#current.get(name);
    if (current?.namespace === namespace)
      this.#current.set(name, { host: { ...current.host, isOn: false }, namespace: null });
  }

  /** Erases a machine's disk, as a rebuild in the cloud's console does. The machine keeps its ID and user data. */
  async rebuild(name: string): Promise<void> {
    const dropped = this.#drop(name).finally(() => this.#work.delete(name));
    this.#work.set(name, dropped);
    await dropped;
    await this.settled();
  }

  /** Resolves when the lab matches its clouds' state. */
  async settled(): Promise<void> {
    await this.#polling;
    await this.#poll();
    while (this.#work.size > 0) await Promise.all(this.#work.values());
  }

  /** Partitions networks from all others, but not from the operator. Without arguments, heals all partitions. */
  async partition(...networks: readonly string[]): Promise<void> {
    await this.fabric.partition(networks);
  }

  /** Disconnects a machine in both directions, or reconnects it. */
  async unplug(name: string, isUnplugged = true): Promise<void> {
    await this.fabric.isolateHost(name, isUnplugged);
  }

  /** Powers a machine off while `action` runs, without changing its cloud's state. */
  async whilePoweredOff(name: string, action: () => Promise<void>): Promise<void> {
    const current = this.#current.get(name);
    if (current === undefined) throw new Error(`the lab has no machine ${name}`);
    await this.#machines.stop(name, false);
    await this.fabric.unplug(name);
    await action();
    const namespace = await this.#machines.start(name);
    this.#current.set(name, { ...current, namespace });
    await this.fabric.plug(current.host, namespace);
  }

  /** Returns a machine's private network. */
  networkOf(name: string): string {
    const host = this.#current.get(name)?.host;
    if (host === undefined) throw new Error(`the lab has no machine ${name}`);
    return host.network;
  }

  /** Whether the machine's container has started. */
  isRunning(name: string): boolean {
    return (this.#current.get(name)?.namespace ?? null) !== null;
  }

  /** Returns a machine's namespace for probes. `name` is its name in the cloud or its SSH address. */
  namespaceOf(name: string): Namespace {
    const at = [...this.#current.values()].find(({ host }) => `${host.publicIpv4}:22` === name);
    const namespace = (this.#current.get(name) ?? at)?.namespace;
    if (namespace === undefined || namespace === null) throw new Error(`the lab has no running machine ${name}`);
    return namespace;
  }

  /** Removes everything. Rejects with the first reconciliation error, if any. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    await this.#polling;
    clearTimeout(this.#timer);
    await Promise.all(this.#work.values());
    await clearLab();
    release();
    if (this.failures[0] !== undefined) throw this.failures[0];
  }
}

async function containers(kind: CloudImage | undefined): Promise<Machines> {
  const docker = connect(OPTIONS);
  const signal = AbortSignal.timeout(600_000);
  const base = await labImage(docker, OPTIONS, kind === 'plain', signal);
  const image = kind === undefined ? base : await withCloudInit(docker, base);
  return new Machines(docker, image, await hostFacts(docker), { hasCloudInit: kind !== undefined });
}

/** Builds the image with the engine and the web server if it is missing. */
export const prepareImage = (): Promise<string> =>
  labImage(connect(OPTIONS), OPTIONS, false, AbortSignal.timeout(600_000));

/** Removes the leftovers of any lab from this host. Idempotent. */
export async function clearLab(docker: Docker = connect(OPTIONS)): Promise<void> {
  await clearMachines(docker);
  await clearFabric();
}
