/**
 * The `Driver` of hosts that exist already: `create` adopts them, `destroy` forgets them, nothing is ever done to the
 * hosts themselves.
 */
import { BeltError, type Outcome, cmd, type HintInput } from '../../src/errors.ts';
import type { ClusterName, ClusterTag, Machine, MachineType, OrderedMachine } from '../../src/machines/machine.ts';
import type {
  Created,
  CreateOrder,
  Driver,
  HostAccess,
  PowerAction,
  Problem,
  WayTo,
} from '../../src/provision/driver.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import { done } from '../../src/machines/outcome.ts';
import { type Claim, Claims } from './claims.ts';
import { isIpv4, parseAddress } from '../../src/net/addresses.ts';
import { ANYWHERE, manualPowerHint, fits, noFreeHostError, regionOf } from './match-hosts.ts';
import { type Greeting, greet, isRunning, type Listener } from './greeting.ts';
import { addressesOf, ANY_TYPE, machineOf, typeName } from './machine.ts';
import { findHost, HostsByAddress, type HostAddress } from './resolve-hosts.ts';
import { claimsFolder, type GenericOptions, hostId, type HostOptions, SSH_PORT } from './options.ts';

export interface GenericPorts {
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly now?: () => number;
  /** How the host of a machine is dialed; left out: this computer reaches all of them. */
  readonly wayTo?: WayTo;
  readonly hasLogin?: HostAccess['hasLogin'];
  readonly currentMachines?: HostAccess['currentMachines'];
}

/** The block, and what the cluster has recorded of its hosts. */
export type GenericDriverOptions = GenericOptions & { readonly recorded?: readonly Machine[] | undefined };

/** Makes the driver; no host is looked at before the first method is called. */
export function createDriver(options: GenericDriverOptions, ports: GenericPorts = {}): Driver {
  return new GenericDriver(options, ports);
}

class GenericDriver implements Driver {
  readonly name = 'generic';
  readonly abilities = { userData: false, resize: false, pause: false, destroys: false, givesAddress: null } as const;
  readonly #options: GenericDriverOptions;
  readonly #claims: Claims;
  readonly #now: () => number;
  readonly #wayTo: WayTo;
  readonly #hasLogin: GenericPorts['hasLogin'];
  readonly #currentMachines: GenericPorts['currentMachines'];
  /** Ids of hosts that were given back since the record was read. */
  readonly #released = new Set<string>();

  constructor(options: GenericDriverOptions, ports: GenericPorts) {
    this.#options = options;
    this.#claims = new Claims(claimsFolder(options, ports.env ?? process.env));
    this.#now = ports.now ?? Date.now;
    this.#wayTo = ports.wayTo ?? (() => Promise.resolve(null));
    this.#hasLogin = ports.hasLogin;
    this.#currentMachines = ports.currentMachines;
  }

  async validate(): Promise<Problem[]> {
    if (this.#options.hosts.length > 0) return [];
    return [
      {
        key: 'hosts',
        message: 'No hosts are configured',
        hint: {
          commands: [cmd`belt cluster update hosts=203.0.113.5,203.0.113.6`],
          text: 'Specify the addresses of your hosts.',
        },
      },
    ];
  }

  async types(): Promise<MachineType[]> {
    const sizes = [...new Set(this.#options.hosts.flatMap((host) => host.memory_mb ?? []))].sort((a, b) => a - b);
    const known = sizes.map((memoryMb) => ({
      name: typeName(memoryMb),
      memoryMb,
      vcpus: 0,
      pricePerHour: null,
      regions: this.#regionsWith(memoryMb),
    }));
    return this.#options.hosts.some((host) => host.memory_mb === undefined)
      ? [...known, { name: ANY_TYPE, memoryMb: 0, vcpus: 0, pricePerHour: null, regions: null }]
      : known;
  }

  #regionsWith(memoryMb: number): string[] {
    return [
      ANYWHERE,
      ...new Set(this.#options.hosts.filter((host) => (host.memory_mb ?? 0) >= memoryMb).map(regionOf)),
    ];
  }

  async *create(order: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const claims = await this.#claims.all();
    const mine = new Map(
      [...claims.values()].filter((claim) => claim.clusterId === order.clusterId).map((claim) => [claim.name, claim]),
    );
    const missing: OrderedMachine[] = [];
    for (const wanted of order.machines) {
      const claim = mine.get(wanted.name);
      // A host of ours greeted when it was adopted; what it does now is the list's to say.
      if (claim === undefined) missing.push(wanted);
      else yield await this.#find(claim, 'new');
    }
    const met = new HostsByAddress(this.#wayTo);
    if (missing.length > 0) await met.register(claims, this.#options.concurrency);
    const nameless = this.#options.hosts.filter(({ name }) => name === undefined);
    const passed = await this.#claims.ofOthers(nameless.map(hostId), order.clusterId);
    // The smallest that are large enough go first, as a cloud's size would.
    const free = nameless
      .filter((host) => !claims.has(hostId(host)))
      .sort((a, b) => (a.memory_mb ?? 0) - (b.memory_mb ?? 0));
    yield* fanOut(missing, this.#options.concurrency, async (wanted) => {
      const host = this.#options.hosts.find(({ name }) => name === wanted.name);
      return [
        host === undefined
          ? await this.#adoptAny(order, wanted, free, { passed, met }, signal)
          : await this.#adoptNamed(order, wanted, host, met, signal),
      ];
    });
  }

  async #adoptNamed(
    order: CreateOrder,
    wanted: OrderedMachine,
    host: HostOptions,
    met: HostsByAddress,
    signal: AbortSignal,
  ): Promise<Created> {
    const fail = (code: 'driver' | 'driver_unavailable', why: string, hint: string): Created => ({
      failed: wanted.name,
      error: new BeltError(code, why, { machine: wanted.name, hint }),
    });
    if (!fits(host, order, wanted))
      return fail(
        'driver',
        `${hostId(host)} (region ${regionOf(host)}, ${host.memory_mb ?? 'unknown'} MB) does not match the requested region or size`,
        "Omit --region, or use the size 'any'.",
      );
    const greeting = await this.#greet(wanted.name, host, signal);
    if (!greeting.isUp)
      return fail(
        'driver_unavailable',
        `${hostId(host)} ${greeting.why}`,
        'Power on the host, or correct its address in generic.hosts.',
      );
    const clash = await met.conflictOf(hostId(host), wanted.name);
    if (clash !== null) return fail('driver', clash.reason, clash.hint);
    return (
      (await this.#claim(order, wanted, host)) ??
      fail(
        'driver',
        (await this.#claims.ofOthers([hostId(host)], order.clusterId))[0] ??
          `${hostId(host)} is already a machine with another name`,
        'Remove that machine first with belt rm.',
      )
    );
  }

  /** The next free host that is as asked and greets; a silent one is passed over and told of when none is left. */
  async #adoptAny(
    order: CreateOrder,
    wanted: OrderedMachine,
    free: HostOptions[],
    { passed, met }: { readonly passed: string[]; readonly met: HostsByAddress },
    signal: AbortSignal,
  ): Promise<Created> {
    for (;;) {
      const at = free.findIndex((host) => fits(host, order, wanted));
      const host = at === -1 ? undefined : free.splice(at, 1)[0];
      if (host === undefined) break;
      const greeting = await this.#greet(wanted.name, host, signal);
      if (!greeting.isUp) passed.push(`${hostId(host)} ${greeting.why}`);
      const clash = greeting.isUp ? await met.conflictOf(hostId(host), wanted.name) : null;
      if (clash?.isSame === false) passed.push(clash.reason);
      const adopted = greeting.isUp && clash === null ? await this.#claim(order, wanted, host) : null;
      if (adopted !== null) return adopted;
    }
    return { failed: wanted.name, error: noFreeHostError(wanted.name, passed) };
  }

  async #claim(order: CreateOrder, wanted: OrderedMachine, host: HostOptions): Promise<Machine | null> {
    const claim: Claim = {
      name: wanted.name,
      cluster: order.cluster,
      clusterId: order.clusterId,
      order: order.id,
      ...this.#described(host),
      tags: { ...order.tags },
      claimedAt: new Date(this.#now()).toISOString(),
    };
    return (await this.#claims.take(hostId(host), claim)) ? this.#find(claim, 'active') : null;
  }

  #described(
    host: HostOptions,
  ): Pick<Claim, 'address' | 'port' | 'user' | 'region' | 'privateAddress' | 'network' | 'memoryMb'> {
    return {
      address: host.address,
      port: host.port ?? SSH_PORT,
      user: host.user ?? this.#options.ssh_user,
      region: regionOf(host),
      privateAddress: host.private_address ?? null,
      network: host.network ?? this.#options.network,
      memoryMb: host.memory_mb ?? null,
    };
  }

  /** Waits for the SSH greeting of the host that is, or becomes, the machine `name`. */
  async #greet(name: string, host: Pick<HostOptions, 'address' | 'port'>, signal: AbortSignal): Promise<Greeting> {
    const listener = await this.#listenerOf(name, host);
    return listener === null ? { isUp: true } : greet(listener, this.#options.timeout * 1000, signal);
  }

  /** Null if the command has a login there. Another connection would count against the host's rate limit. */
  async #listenerOf(name: string, { address, port }: Pick<HostOptions, 'address' | 'port'>): Promise<Listener | null> {
    const through = await this.#wayTo(name);
    return (await this.#hasLogin?.(hostId({ address, port }))) ? null : { address, port: port ?? SSH_PORT, through };
  }

  /** Another instance or command may have released a host. Claiming it again would undo its removal. */
  #stillRecorded(): Machine[] {
    const kept = (this.#options.recorded ?? []).filter(({ id }) => !this.#released.has(id));
    if (kept.length === 0 || this.#currentMachines === undefined) return kept;

    const current = this.#currentMachines();
    return kept.filter(({ id, name }) => current[name]?.id === id);
  }

  async list(cluster: ClusterTag | ClusterName, signal: AbortSignal): Promise<Machine[]> {
    const { network } = this.#options;
    const ours = this.#stillRecorded();
    const inherited =
      cluster.clusterId === null ? [] : await this.#claims.takeRecorded(ours, cluster, network, this.#now());
    const isWanted = (claim: Claim): boolean =>
      cluster.clusterId === null ? claim.cluster === cluster.cluster : claim.clusterId === cluster.clusterId;
    const claims = [...(await this.#claims.all()).values(), ...inherited].filter(isWanted);
    const machines: Machine[] = [];
    const look = async (claim: Claim): Promise<Machine[]> => {
      const host = this.#hostOf(hostId(claim), claim.name);
      // The list may have been corrected since; a host that left it is known as it was.
      const current = host === undefined ? claim : { ...claim, ...this.#described(host) };
      const listener = await this.#listenerOf(claim.name, current);
      const isUp = listener === null || (await isRunning(listener, this.#options.timeout * 1000, signal));
      return [await this.#find(current, isUp ? 'active' : 'off', hostId(claim))];
    };
    for await (const machine of fanOut(claims, this.#options.concurrency, look)) machines.push(machine);
    return machines;
  }

  asListed(machine: Machine): Machine {
    const host = this.#hostOf(machine.id, machine.name);
    if (host === undefined) return machine;
    const { address, port, user, privateAddress, network } = this.#described(host);
    const isIpv6 = !isIpv4(address) && parseAddress(address) !== null;
    // Where a name leads is asked of DNS when the hosts are looked at.
    const dialed = isIpv4(address) ? address : isIpv6 ? null : (machine.publicIpv4 ?? machine.privateIpv4);
    return {
      ...machine,
      ...addressesOf(dialed, privateAddress),
      ...(isIpv6 ? { hostName: address } : {}),
      sshPort: port,
      sshUser: user,
      network: `generic:${network}`,
    };
  }

  /** The host as it is listed now: by where it listened when it was adopted, else by its machine's name. */
  #hostOf(id: string, name: string): HostOptions | undefined {
    const { hosts, recorded = [] } = this.#options;
    const listed = hosts.find((host) => hostId(host) === id);
    if (listed !== undefined) return listed;

    // After another folder has replaced a server, this folder's entry with that name still describes the former one.
    const isPredecessor = (host: HostOptions): boolean =>
      recorded.some((machine) => machine.name === name && machine.id === hostId(host));
    return hosts.find((host) => host.name === name && !isPredecessor(host));
  }

  /** Nothing but to see that a host is on already: one that is silent may be on, too. */
  async power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]> {
    const claims = await this.#claims.all();
    const look = async (id: string): Promise<Outcome[]> => {
      const claim = action === 'start' ? claims.get(id) : undefined;
      if (claim && (await this.#greet(claim.name, this.#hostOf(id, claim.name) ?? claim, signal)).isUp)
        return [done(id, 'already active')];
      return [
        failed(id, `Cannot ${action} a host that belt did not create`, manualPowerHint(action, claims.get(id)?.name)),
      ];
    };
    const outcomes: Outcome[] = [];
    for await (const outcome of fanOut(ids, this.#options.concurrency, look)) outcomes.push(outcome);
    return outcomes;
  }

  async resize(ids: readonly string[]): Promise<Outcome[]> {
    return ids.map((id) => failed(id, 'Cannot resize a host that belt did not create', 'Add a larger host instead.'));
  }

  async destroy(ids: readonly string[]): Promise<Outcome[]> {
    const claims = await this.#claims.all();
    const outcomes: Outcome[] = [];
    for (const id of ids) {
      const claim = claims.get(id);
      const record = this.#options.recorded?.find((one) => one.id === id);
      // Old files may record a host that another cluster has now.
      const isOurs = claim !== undefined && claim.clusterId === (record?.tags['belt.cluster-id'] ?? claim.clusterId);
      if (isOurs) await this.#claims.release(id);
      this.#released.add(id);
      outcomes.push(done(id, isOurs ? 'removed from the cluster; the host keeps running' : 'already gone'));
    }
    return outcomes;
  }

  /** `id`: where the host listened when it was adopted, which stays its name for the cluster. */
  async #find(claim: Claim, status: Machine['status'], id: string = hostId(claim)): Promise<Machine> {
    const where = (await findHost(claim.address)) ?? this.#lastSeen(id);
    return machineOf(claim, status, id, where, this.#hostOf(id, claim.name)?.host_key);
  }

  /** Where a host was whose name is not known now: clouds would let it in no more if it were nowhere. */
  #lastSeen(id: string): HostAddress {
    const record = this.#options.recorded?.find((one) => one.id === id);
    return { publicIpv4: record?.publicIpv4 ?? record?.privateIpv4 ?? null, hostName: record?.hostName };
  }
}

function failed(id: string, why: string, hint: HintInput): Outcome {
  return { name: id, ok: false, error: new BeltError('driver', why, { hint }) };
}
