/** Creates servers, one per request. The API accepts an order at once and can report "sold out" later, in an action. */
import { chunk } from 'es-toolkit/array';

import { fanOut } from '../../src/concurrency/fan-out.ts';
import { BeltError, cmd, failureIn } from '../../src/errors.ts';
import type { OrderedMachine } from '../../src/machines/machine.ts';
import { type Created, type CreateOrder, uniqueName, unmade } from '../../src/provision/driver.ts';
import { type Api, field, parse } from './api.ts';
import { actionError, hasReason, ignoring } from './errors.ts';
import { ensureBaseFirewall } from './firewalls.ts';
import { machineOf, networkOf, serverName } from './machine.ts';
import { assignNetworks, shortName } from './networks.ts';
import { assignGroups } from './placement.ts';
import { LABELS, labelsOf, withLabel } from './resources.ts';
import { type Action, type Network, Server, ServerType, Started } from './schemas.ts';
import { alternatives } from './server-types.ts';
import { ensureKey } from './ssh-key.ts';
import { nothingOrdered } from '../../src/provision/nothing-ordered.ts';

/** Servers that are ordered before their actions are awaited. */
const WAVE = 100;

/** What the servers of an order share. */
interface Setup {
  readonly networks: ReadonlyMap<string, Network>;
  readonly groups: ReadonlyMap<string, number>;
  readonly firewall: number | null;
  readonly keys: readonly string[];
}

interface Accepted {
  readonly machine: OrderedMachine;
  readonly server: Server;
  readonly actions: readonly Action[];
}

/** Orders the servers that are sold out again with each of `fallback_types`. */
export async function* createServers(api: Api, order: CreateOrder): AsyncIterable<Created> {
  let { machines } = order;
  const types = [...new Set([order.type, ...api.options.fallback_types])];
  for (const type of types) {
    const soldOut = new Set<string>();
    for await (const one of new Creation(api, { ...order, type, machines }).run())
      if ('failed' in one && one.error.code === 'driver_capacity' && type !== types.at(-1)) soldOut.add(one.failed);
      else yield one;
    machines = machines.filter(({ name }) => soldOut.has(name));
    if (machines.length === 0) return;
  }
}

class Creation {
  readonly #api: Api;
  readonly #order: CreateOrder;
  /** Errors that further requests would only repeat, by location. The empty key is for all locations. */
  readonly #exhausted = new Map<string, BeltError>();
  #types: Promise<ServerType[]> | undefined;

  constructor(api: Api, order: CreateOrder) {
    this.#api = api;
    this.#order = order;
  }

  async *run(): AsyncIterable<Created> {
    const servers = await withLabel(this.#api, 'server', Server, LABELS.order, this.#order.id).catch(nothingOrdered);
    const existing = new Map(servers.filter((one) => this.#isOwn(one)).map((one) => [one.labels[LABELS.name], one]));
    const resumed = this.#order.machines.flatMap((machine) => {
      const server = existing.get(machine.name);
      return server === undefined ? [] : [{ machine, server, actions: [] }];
    });
    yield* this.#finish(resumed);
    const missing = this.#order.machines.filter(({ name }) => !existing.has(name));
    if (missing.length === 0) return;
    // Requested addresses are claimed first, before the cloud can give them to other servers.
    const fixed = missing.filter(({ privateIpv4 }) => privateIpv4 !== undefined);
    const others = missing.filter(({ privateIpv4 }) => privateIpv4 === undefined);
    const setup = await this.#prepare([...fixed, ...others]).catch(nothingOrdered);
    for (const wave of [...chunk(fixed, WAVE), ...chunk(others, WAVE)]) yield* this.#createWave(wave, setup);
  }

  async #prepare(machines: readonly OrderedMachine[]): Promise<Setup> {
    const [api, order] = [this.#api, this.#order];
    // The other keys are in the user data.
    const [key] = order.sshPublicKeys;
    return {
      networks: await assignNetworks(api, order, machines),
      groups: await assignGroups(api, order, machines),
      firewall: api.options.firewall ? await ensureBaseFirewall(api, order) : null,
      keys: key === undefined ? [] : [await ensureKey(api, order, key)],
    };
  }

  async *#createWave(machines: readonly OrderedMachine[], setup: Setup): AsyncIterable<Created> {
    const accepted: Accepted[] = [];
    const request = async (machine: OrderedMachine): Promise<Created[]> => {
      const known = this.#exhausted.get('') ?? this.#exhausted.get(machine.region);
      if (known !== undefined) return [unmade(machine.name, known)];
      try {
        accepted.push(await this.#request(machine, setup));
        return [];
      } catch (error) {
        return [await this.#failure(machine, failureIn(error))];
      }
    };
    let actions: ReadonlyMap<number, Action>;
    try {
      yield* fanOut(machines, this.#api.options.concurrency, request);
      const settled = await this.#api.settle(accepted.flatMap((one) => one.actions));
      actions = new Map(settled.map((action) => [action.id, action]));
    } catch (error) {
      // These servers are billed, so they are recorded. One that awaits its address stays in the order.
      for (const { machine, server } of accepted) if (machine.privateIpv4 === undefined) yield this.#machineOf(server);
      throw error;
    }
    yield* this.#finish(
      accepted.map((one) => ({ ...one, actions: one.actions.flatMap(({ id }) => actions.get(id) ?? []) })),
    );
  }

  /** Orders one server. If a reply was lost, the repeated request is refused and the server is found by its name. */
  async #request(machine: OrderedMachine, setup: Setup): Promise<Accepted> {
    const body = this.#body(machine, setup);
    let isRepeated = false;
    try {
      return await this.#api.retrying(async (attempt) => {
        isRepeated = attempt > 1;
        const reply = await this.#api.once('POST', 'servers', body);
        return { machine, server: field(reply, 'server', Server), actions: parse(Started, reply, 'servers') };
      });
    } catch (thrown) {
      const error = failureIn(thrown);
      if (!isRepeated && !hasReason(error, 'uniqueness_error')) throw error;
      const named = await this.#api.list('server', Server, { name: body.name });
      const server = named.find((one) => one.name === body.name && this.#isOwn(one));
      if (server === undefined) throw error;
      return { machine, server, actions: [] };
    }
  }

  #body({ name, region, privateIpv4 }: OrderedMachine, { networks, groups, firewall, keys }: Setup) {
    const [order, { image, public_addresses: isPublic, ipv6 }] = [this.#order, this.#api.options];
    const network = networks.get(name) as Network;
    return {
      name: serverName(order, uniqueName(order, name)),
      server_type: order.type,
      image: order.image ?? image,
      location: region,
      labels: {
        ...order.tags,
        ...labelsOf(order),
        [LABELS.order]: order.id,
        [LABELS.name]: name,
        [LABELS.network]: `${shortName(order, network)}.${network.id}`,
      },
      ssh_keys: keys,
      user_data: order.userData ?? undefined,
      public_net: { enable_ipv4: isPublic, enable_ipv6: isPublic && ipv6 },
      // A firewall that selects servers by label would apply seconds after the server has started.
      firewalls: firewall !== null && isPublic ? [{ firewall }] : [],
      placement_group: groups.get(name),
      // Only `attach_to_network` takes an address, and the server must have it before it boots.
      networks: privateIpv4 === undefined ? [network.id] : [],
      start_after_create: privateIpv4 === undefined,
    };
  }

  /** Reports each server, and deletes those that could not be set up. */
  #finish(accepted: readonly Accepted[]): AsyncIterable<Created> {
    return fanOut(accepted, this.#api.options.concurrency, async ({ machine, server, actions }): Promise<Created[]> => {
      try {
        const error = actions.map(actionError).find((one) => one !== null);
        if (error !== undefined) throw error;
        if (machine.privateIpv4 !== undefined) await this.#startAt(server, machine.privateIpv4);
        return [this.#machineOf(server)];
      } catch (thrown) {
        const error = failureIn(thrown);
        await this.#api.delete('server', server.id);
        return [await this.#failure(machine, error)];
      }
    });
  }

  async #startAt(server: Server, ip: string): Promise<void> {
    const network = networkOf(server);
    if (network.ip === null)
      await this.#api
        .run('server', server.id, 'attach_to_network', { network: network.id, ip })
        .catch(ignoring('server_already_attached'));
    if (server.status !== 'running') await this.#api.run('server', server.id, 'poweron');
  }

  async #failure({ name, region }: OrderedMachine, cause: BeltError): Promise<Created> {
    const error = cause.code === 'driver_capacity' ? await this.#soldOut(region, cause) : cause;
    if (error.code === 'driver_capacity') this.#exhausted.set(region, error);
    if (error.code === 'driver_quota' || error.code === 'driver_auth') this.#exhausted.set('', error);
    return unmade(name, error);
  }

  async #soldOut(region: string, cause: BeltError): Promise<BeltError> {
    const { type } = this.#order;
    this.#types ??= this.#api
      .look()
      .list('server_type', ServerType)
      .catch(() => []);
    const choices = alternatives(await this.#types, type, region, this.#api.pace.now());
    const spread = hasReason(cause, 'placement_error') && this.#api.options.spread;
    return new BeltError('driver_capacity', `${cause.message} (${type} in ${region})`, {
      hint: {
        commands: [cmd`belt sizes --region ${region}`],
        text: `${choices ?? 'Try another location or size.'}${spread ? ' With hetzner.spread=false, more hosts qualify.' : ''}`,
      },
    });
  }

  #isOwn({ labels, status }: Server): boolean {
    const { id, clusterId } = this.#order;
    return labels[LABELS.order] === id && labels[LABELS.clusterId] === clusterId && status !== 'deleting';
  }

  #machineOf(server: Server): Created {
    return machineOf(server, this.#api.options.ssh_user, this.#api.pace.now());
  }
}
