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
import { removeWhenUnused } from './ensure.ts';
import { reconcileGroup, differenceOf, requireGroup, ownGroups } from './groups.ts';
import {
  isMachinePort,
  ownFloatingIps,
  ownNetworks,
  ownPorts,
  ownRouters,
  foreignPorts,
  removeRouter,
} from './network.ts';
import { ownKeyPairs, ownServerGroups } from './nova-resources.ts';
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
        cloud.queryRegions(await cloud.regionNames(signal), (region) =>
          findIn(region.failFast(), clusterId, options, signal),
        ),
      ),
    mend({ clusterId }, resources, signal): Promise<Outcome[]> {
      return mendEach(resources, async ({ kind, id, state, region: name }) => {
        const region = cloud.region(name ?? regionOfId(id ?? ''));
        const resourceId = withinRegion(id ?? '');
        if (state !== 'unused') {
          const group = await requireGroup(region, clusterId, 'base', signal);
          await reconcileGroup(region, group, baseRulesOf(options, group.id), signal);
        } else if (kind === 'router') await removeRouter(region, resourceId, signal);
        else {
          const [service, path] = PATHS[kind as Kind];
          await removeWhenUnused(region, service, path + encodeURIComponent(resourceId), signal);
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
  const toResource = resourceFactory(region.name);
  const networks = await ownNetworks(region, clusterId, signal);
  const unattached = await unattachedResources(region, clusterId, { servers, network: networks[0] }, signal);
  const groups = await ownGroups(region, clusterId, signal);
  if (servers.length > 0)
    return options.firewall
      ? [...unattached, ...securityGroupFindings(region, clusterId, groups, options)]
      : unattached;
  const why = 'not used by any machine';
  const networkResources =
    (await foreignPorts(region, clusterId, signal)).length > 0
      ? []
      : [
          ...(await ownRouters(region, clusterId, signal)).map((one) => toResource('router', one, why)),
          ...networks.map((one) => toResource('network', one, why)),
        ];
  return [
    ...unattached,
    ...networkResources,
    ...groups.map((one) => toResource('security group', one, why)),
    ...(await ownServerGroups(region, clusterId, signal)).map((one) => toResource('server group', one, why)),
    ...(await ownKeyPairs(region, clusterId, signal)).map((name) => toResource('key pair', { id: name, name }, why)),
  ];
}

type ResourceFactory = (kind: Kind, resource: { readonly id: string; readonly name: string }, why: string) => CloudPart;

const resourceFactory =
  (region: string): ResourceFactory =>
  (kind, { id, name }, why) => ({ kind, name, id: `${region}/${id}`, region, state: 'unused', why });

interface ObservedResources {
  readonly servers: readonly { readonly id: string }[];
  readonly network: { readonly id: string } | undefined;
}

/** Finds unattached addresses and ports. */
async function unattachedResources(
  region: OpenStackRegion,
  clusterId: string,
  { servers, network }: ObservedResources,
  signal: AbortSignal,
): Promise<CloudPart[]> {
  const toResource = resourceFactory(region.name);
  const serverIds = new Set(servers.map(({ id }) => id));
  const ports = await ownPorts(region, clusterId, signal);
  const free = ports.filter(({ device_id: id }) => !serverIds.has(id ?? ''));
  const used = new Set(ports.filter((port) => !free.includes(port)).map(({ id }) => id));
  const floating = (await ownFloatingIps(region, clusterId, signal)).filter(({ port_id: id }) => !used.has(id ?? ''));
  const inside =
    network === undefined ? [] : await region.all('neutron', '/ports', Port, signal, { network_id: network.id });
  const known = new Set(ports.map(({ id }) => id));
  const foreign = inside.filter((port) => !known.has(port.id) && isMachinePort(port) && !BALANCER_PORT.test(port.name));
  return [
    ...floating.map(({ id, floating_ip_address: name }) =>
      toResource('floating IP', { id, name }, 'not used by any machine'),
    ),
    ...free.map((port) => toResource('port', port, 'not used by any machine')),
    ...foreign.map(
      (port): CloudPart => ({
        ...toResource(
          'port',
          { id: port.id, name: port.name || port.id },
          "added to the cluster's network outside belt",
        ),
        state: 'altered',
      }),
    ),
  ];
}

/** Finds problems in the firewall rules of existing machines. */
function securityGroupFindings(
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
