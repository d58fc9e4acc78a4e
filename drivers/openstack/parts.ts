/**
 * Finds a cluster's orphaned or misconfigured resources: floating IPs and ports without a server, which cost money and
 * quota, and all other resources once no machine is left.
 */
import type { Outcome } from '../../src/errors.ts';
import { baseRulesOf } from '../../src/provision/firewall.ts';
import { type CloudPart, mendEach, partName, type Parts, partsFound, ruleFindings } from '../../src/provision/parts.ts';
import { regionOfId, withinRegion } from '../../src/machines/regional-id.ts';
import { Port } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { Cloud, type OpenStackPorts, serversIn } from './cloud.ts';
import { removeHeld } from './ensure.ts';
import { completeGroup, differenceOf, requireGroup, ownGroups } from './groups.ts';
import {
  isMachines,
  ownFloatingIps,
  ownNetworks,
  ownPorts,
  ownRouters,
  portsOfOthers,
  removeRouter,
} from './network.ts';
import { ownKeyPairs, ownServerGroups } from './nova-parts.ts';
import type { OpenStackOptions } from './options.ts';
import { clusterTag } from './tags.ts';

/** The API path of each resource kind, in deletion order. Routers are removed separately. */
const PATHS = {
  'floating IP': ['neutron', '/floatingips/'],
  port: ['neutron', '/ports/'],
  router: ['neutron', '/routers/'],
  network: ['neutron', '/networks/'],
  'security group': ['neutron', '/security-groups/'],
  'server group': ['nova', '/os-server-groups/'],
  'key pair': ['nova', '/os-keypairs/'],
} as const;
type Kind = keyof typeof PATHS;

/** The names of the ports that Octavia creates. */
const BALANCER_PORT = /^(octavia|ovn)-lb-/;

export function createParts(options: OpenStackOptions, ports: OpenStackPorts = {}): Parts {
  const cloud = new Cloud(options, ports);
  return {
    find: ({ clusterId }, signal) =>
      partsFound(async () =>
        cloud.ask(await cloud.searched(signal), (region) => findIn(region.look(), clusterId, options, signal)),
      ),
    mend({ clusterId }, parts, signal): Promise<Outcome[]> {
      return mendEach(parts, async ({ kind, id, state, region: name }) => {
        const region = cloud.region(name ?? regionOfId(id ?? ''));
        const own = withinRegion(id ?? '');
        if (state !== 'unused') {
          const group = await requireGroup(region, clusterId, 'base', signal);
          await completeGroup(region, group, baseRulesOf(options, group.id), signal);
        } else if (kind === 'router') await removeRouter(region, own, signal);
        else {
          const [service, path] = PATHS[kind as Kind];
          await removeHeld(region, service, path + encodeURIComponent(own), signal);
        }
      });
    },
  };
}

/** Finds the affected resources in one region. Like machine ids, their ids have the form `region/id`. */
async function findIn(
  region: OpenStackRegion,
  clusterId: string,
  options: OpenStackOptions,
  signal: AbortSignal,
): Promise<CloudPart[]> {
  const servers = await serversIn(region, clusterTag(clusterId), signal);
  const part = partIn(region.name);
  const networks = await ownNetworks(region, clusterId, signal);
  const loose = await unattachedResources(region, clusterId, { servers, network: networks[0] }, signal);
  const groups = await ownGroups(region, clusterId, signal);
  if (servers.length > 0)
    return options.firewall ? [...loose, ...groupParts(region, clusterId, groups, options)] : loose;
  const why = 'not used by any machine';
  const networkResources =
    (await portsOfOthers(region, clusterId, signal)).length > 0
      ? []
      : [
          ...(await ownRouters(region, clusterId, signal)).map((one) => part('router', one, why)),
          ...networks.map((one) => part('network', one, why)),
        ];
  return [
    ...loose,
    ...networkResources,
    ...groups.map((one) => part('security group', one, why)),
    ...(await ownServerGroups(region, clusterId, signal)).map((one) => part('server group', one, why)),
    ...(await ownKeyPairs(region, clusterId, signal)).map((name) => part('key pair', { id: name, name }, why)),
  ];
}

type ResourceFactory = (kind: Kind, resource: { readonly id: string; readonly name: string }, why: string) => CloudPart;

const partIn =
  (region: string): ResourceFactory =>
  (kind, { id, name }, why) => ({ kind, name, id: `${region}/${id}`, region, state: 'unused', why });

interface Seen {
  readonly servers: readonly { readonly id: string }[];
  readonly network: { readonly id: string } | undefined;
}

/** Finds unattached addresses and ports. */
async function unattachedResources(
  region: OpenStackRegion,
  clusterId: string,
  { servers, network }: Seen,
  signal: AbortSignal,
): Promise<CloudPart[]> {
  const part = partIn(region.name);
  const serverIds = new Set(servers.map(({ id }) => id));
  const ports = await ownPorts(region, clusterId, signal);
  const free = ports.filter(({ device_id: id }) => !serverIds.has(id ?? ''));
  const used = new Set(ports.filter((port) => !free.includes(port)).map(({ id }) => id));
  const floating = (await ownFloatingIps(region, clusterId, signal)).filter(({ port_id: id }) => !used.has(id ?? ''));
  const inside =
    network === undefined ? [] : await region.all('neutron', '/ports', Port, signal, { network_id: network.id });
  const known = new Set(ports.map(({ id }) => id));
  const foreign = inside.filter((port) => !known.has(port.id) && isMachines(port) && !BALANCER_PORT.test(port.name));
  return [
    ...floating.map(({ id, floating_ip_address: name }) =>
      part('floating IP', { id, name }, 'not used by any machine'),
    ),
    ...free.map((port) => part('port', port, 'not used by any machine')),
    ...foreign.map(
      (port): CloudPart => ({
        ...part('port', { id: port.id, name: port.name || port.id }, "added to the cluster's network outside belt"),
        state: 'altered',
      }),
    ),
  ];
}

/** Finds problems in the firewall rules of existing machines. */
function groupParts(
  region: OpenStackRegion,
  clusterId: string,
  groups: Awaited<ReturnType<typeof ownGroups>>,
  options: OpenStackOptions,
): CloudPart[] {
  const resource = { kind: 'security group', name: partName(clusterId), region: region.name } as const;
  const base = groups.find(({ name }) => name === resource.name);
  if (base === undefined)
    return [{ ...resource, id: null, state: 'missing', why: "new machines' ports would all be closed" }];
  const findings = ruleFindings(differenceOf(base, baseRulesOf(options, base.id)));
  return findings.map((finding) => ({ ...resource, id: `${region.name}/${base.id}`, ...finding }));
}
