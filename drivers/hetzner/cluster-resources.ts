/** The cluster's other resources: which are unused or damaged, for `belt doctor`, and their removal. */
import { eachOf } from '../../src/concurrency/fan-out.ts';
import type { ClusterTag } from '../../src/machines/machine.ts';
import { baseRulesOf } from '../../src/provision/firewall.ts';
import {
  type CloudPart,
  mendEach,
  type Parts,
  partName,
  partsFound,
  ruleFindings,
  usedByOthers,
} from '../../src/provision/parts.ts';
import { Api, type ApiPorts } from './api.ts';
import { appliedTo, deleteFirewall, ensureBaseFirewall, filterable } from './firewalls.ts';
import type { HetznerOptions } from './options.ts';
import { LABELS, owned } from './resources.ts';
import { compareRules, firewallRules } from './rules.ts';
import { Firewall, Network, PlacementGroup, Resource, Server } from './schemas.ts';

/** The API's name of each kind. */
const KINDS = {
  firewall: 'firewall',
  network: 'network',
  'placement group': 'placement_group',
  'SSH key': 'ssh_key',
} as const;
type Kind = keyof typeof KINDS;

/** A resource of the cluster, and what uses it. */
interface Usage extends Resource {
  readonly kind: Kind;
  readonly servers: readonly number[];
  readonly otherUsers: readonly string[];
}

export function createParts(options: HetznerOptions, ports: ApiPorts = {}): Parts {
  return {
    find: (cluster, signal) =>
      partsFound(async () => ({
        found: await findParts(new Api(options, ports, signal).look(), cluster),
        down: new Map(),
      })),
    mend: (cluster, parts, signal) =>
      mendEach(parts, async ({ state, kind, id }) => {
        const api = new Api(options, ports, signal);
        if (state !== 'unused') await ensureBaseFirewall(api, cluster, await owned(api, 'server', Server, cluster));
        else
          for (const usage of await usages(api, cluster.clusterId))
            if (usage.kind === kind && String(usage.id) === id) await remove(api, usage);
      }),
  };
}

async function usages(api: Api, clusterId: string): Promise<Usage[]> {
  const cluster = { clusterId };
  const firewalls = (await owned(api, 'firewall', Firewall, cluster)).map((one): Usage => {
    const otherUsers = one.applied_to.some(({ server }) => server == null) ? ['a label selector'] : [];
    return { ...one, kind: 'firewall', servers: appliedTo(one), otherUsers };
  });
  const networks = (await owned(api, 'network', Network, cluster)).map((one): Usage => {
    const vswitch = one.subnets.some(({ type }) => type === 'vswitch') ? ['a vSwitch'] : [];
    return {
      ...one,
      kind: 'network',
      otherUsers: [...one.load_balancers.map((id) => `load balancer ${id}`), ...vswitch],
    };
  });
  const groups = await owned(api, 'placement_group', PlacementGroup, cluster);
  const keys = await owned(api, 'ssh_key', Resource, cluster);
  return [
    ...networks,
    ...groups.map((one): Usage => ({ ...one, kind: 'placement group', otherUsers: [] })),
    ...keys.map((one): Usage => ({ ...one, kind: 'SSH key', servers: [], otherUsers: [] })),
    ...firewalls,
  ];
}

/** Throws if anything uses the resource, because the API would delete a network and disconnect its servers. */
async function remove(api: Api, { kind, id, name, servers, otherUsers }: Usage): Promise<void> {
  const users = [...otherUsers];
  // Deleted servers are still counted for some seconds.
  for (const serverId of servers) {
    const server = await api.get('server', serverId, Server);
    if (server !== null) users.push(server.name);
  }
  if (users.length > 0) throw usedByOthers(`The ${kind} ${name}`, users);
  await (kind === 'firewall' ? deleteFirewall(api, id) : api.delete(KINDS[kind], id));
}

/** Removes the resources of a cluster that has no servers. Throws the first failure after trying all of them. */
export async function removeResources(api: Api, clusterId: string, deleted: ReadonlySet<string>): Promise<void> {
  const withoutDeleted = (usage: Usage): Usage => ({
    ...usage,
    servers: usage.servers.filter((id) => !deleted.has(String(id))),
  });
  await eachOf(await usages(api, clusterId), (usage) => remove(api, withoutDeleted(usage)), 1);
}

async function findParts(api: Api, cluster: ClusterTag): Promise<CloudPart[]> {
  const servers = await owned(api, 'server', Server, cluster);
  const unused = (await usages(api, cluster.clusterId))
    .filter((one) => one.servers.length + one.otherUsers.length === 0)
    .filter(({ kind }) => servers.length === 0 || kind === 'network')
    .map(({ kind, name, id }): CloudPart => {
      return { kind, name, id: String(id), region: null, state: 'unused', why: 'not used by any machine' };
    });
  return api.options.firewall && servers.length > 0
    ? [...unused, ...(await firewallParts(api, cluster, servers))]
    : unused;
}

async function firewallParts(api: Api, { clusterId }: ClusterTag, servers: readonly Server[]): Promise<CloudPart[]> {
  const firewalls = await api.list('firewall', Firewall);
  const part = ({ id, name }: Firewall) => ({ kind: 'firewall', name, id: String(id), region: null });
  const isOwn = ({ labels }: Firewall): boolean => labels[LABELS.clusterId] === clusterId;
  // The firewalls of a server add up, so whatever another one allows is open.
  const inUse = new Set(servers.flatMap(({ public_net }) => public_net.firewalls.map(({ id }) => id)));
  const added = firewalls
    .filter((one) => !isOwn(one) && inUse.has(one.id))
    .map((one): CloudPart => ({ ...part(one), state: 'altered', why: 'applied to the machines outside belt' }));
  const name = partName(clusterId);
  const base = firewalls.find((one) => isOwn(one) && one.name === name);
  const why = "the machines' ports are all open";
  if (base === undefined) return [{ kind: 'firewall', name, id: null, region: null, state: 'missing', why }, ...added];
  const applied = new Set(appliedTo(base));
  const open = filterable(servers).filter((id) => !applied.has(id)).length;
  const { rules, keepNetworks } = baseRulesOf(api.options);
  const findings = ruleFindings(
    compareRules(base.rules, firewallRules(rules), keepNetworks),
    open === 0 ? [] : [`is not applied to ${open} ${open === 1 ? 'machine' : 'machines'}`],
  );
  return [...findings.map((finding) => ({ ...part(base), ...finding })), ...added];
}
