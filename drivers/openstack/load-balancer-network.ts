/** The Neutron resources of one load balancer: its floating IP, and the security group that admits it to its members. */
import { eachOf } from '../../src/concurrency/fan-out.ts';
import { type BalancerSettings, memberPorts } from '../../src/planning/load-balancers/model.ts';
import type { Rule } from '../../src/planning/network/rules.ts';
import { partName } from '../../src/provision/parts.ts';
import { groupsOf } from '../../src/provision/rule-groups.ts';
import { FloatingIp, Subnet } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensure, removeWhenUnused } from './ensure.ts';
import { reconcileGroup, ensureNamedGroup, ownGroups } from './groups.ts';
import { machineId } from './machine.ts';
import { ownPorts } from './network.ts';
import { type LoadBalancer, OVN } from './octavia-model.ts';
import { ownerDescription } from './tags.ts';

/** The name of a balancer and of its security group. */
export const balancerName = (clusterId: string, name: string): string => `${partName(clusterId)}-lb-${name}`;

export class BalancerNetwork {
  readonly #region: OpenStackRegion;
  readonly #clusterId: string;
  readonly #groupName: string;
  /** Differs from the mark of machines' addresses, which are deleted with the last machine. */
  readonly #mark: string;
  readonly #signal: AbortSignal;

  constructor(region: OpenStackRegion, clusterId: string, name: string, signal: AbortSignal) {
    this.#region = region;
    this.#clusterId = clusterId;
    this.#groupName = balancerName(clusterId, name);
    this.#mark = `${ownerDescription(clusterId)}:lb:${name}`;
    this.#signal = signal;
  }

  async floatingIp(): Promise<FloatingIp | undefined> {
    return (
      await this.#region.all('neutron', '/floatingips', FloatingIp, this.#signal, { description: this.#mark })
    )[0];
  }

  /** Creates the floating IP, or moves it from a failed balancer. */
  async attachAddress({ vip_port_id: port_id }: LoadBalancer, external: string): Promise<void> {
    const body = { floating_network_id: external, port_id, description: this.#mark };
    const wanted = { service: 'neutron', path: '/floatingips', key: 'floatingip', schema: FloatingIp, body } as const;
    const address = await ensure(this.#region, { ...wanted, find: () => this.floatingIp() }, this.#signal);
    if (address.port_id !== port_id) await this.#put(`/floatingips/${address.id}`, { floatingip: { port_id } });
  }

  /** Opens the ports on exactly these machines. A proxy connects from its subnet, and OVN keeps the client's address. */
  async admit(balancer: LoadBalancer, settings: BalancerSettings, machines: readonly string[]): Promise<void> {
    const query = { id: balancer.vip_subnet_id ?? '' };
    const blocks =
      balancer.provider === OVN
        ? [{ cidr: '0.0.0.0/0' }]
        : await this.#region.all('neutron', '/subnets', Subnet, this.#signal, query);
    const sources = blocks.map(({ cidr }) => ({ kind: 'block', cidr }) as const);
    const rule = { to: 'labelled', set: 'services', protocol: 'tcp', sources, why: 'load balancer' } as const;
    const rules = memberPorts(settings).map((port): Rule => ({ ...rule, first: port, last: port }));
    const group = await ensureNamedGroup(this.#region, this.#clusterId, this.#groupName, this.#signal);
    await reconcileGroup(this.#region, group, { rules, members: group.id, keepNetworks: false }, this.#signal);
    await this.#assign(group.id, new Set(machines));
  }

  async remove(): Promise<void> {
    for (const { id, name } of await ownGroups(this.#region, this.#clusterId, this.#signal)) {
      if (name !== this.#groupName) continue;
      await this.#assign(id, new Set());
      await removeWhenUnused(this.#region, 'neutron', `/security-groups/${id}`, this.#signal);
    }
    const address = await this.floatingIp();
    if (address !== undefined) await this.#region.remove('neutron', `/floatingips/${address.id}`, this.#signal);
  }

  async #assign(group: string, machines: ReadonlySet<string>): Promise<void> {
    await eachOf(await ownPorts(this.#region, this.#clusterId, this.#signal), async (port) => {
      const holder = { machine: machineId(this.#region.name, port.device_id ?? ''), groups: port.security_groups };
      const security_groups = groupsOf(holder, new Map([[group, machines]]));
      if (security_groups !== null) await this.#put(`/ports/${port.id}`, { port: { security_groups } });
    });
  }

  async #put(path: string, body: object): Promise<void> {
    await this.#region.call('neutron', 'PUT', path, { body }, this.#signal);
  }
}
