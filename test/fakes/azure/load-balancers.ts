/** Standard Load Balancers with pools of addresses. */
import { ArmError } from './state.ts';

export const BALANCER = 'Microsoft.Network/loadBalancers';

const poolOf = (balancer) => balancer?.body.properties.backendAddressPools[0].properties;
const addressOf = (sub, { properties }) =>
  sub.resources.get(properties.frontendIPConfigurations[0].properties.publicIPAddress.id.toLowerCase());

/** Validates a balancer's PUT, which ignores the addresses of its pool (Azure/azure-rest-api-specs#11234). */
export function settleBalancer(sub, id, body, before) {
  const { properties } = body;
  const address = addressOf(sub, body);
  const links = properties.loadBalancingRules.flatMap(({ properties: rule }) =>
    [rule.frontendIPConfiguration, rule.backendAddressPool, rule.probe].map((link) =>
      link.id.replace(id, '').split('/'),
    ),
  );
  if (address === undefined || !links.every(([, kind, name]) => properties[kind]?.some((one) => one.name === name)))
    throw new ArmError(400, 'InvalidResourceReference', 'A referenced resource was not found.');
  if (address.body.sku.name !== body.sku.name)
    throw new ArmError(400, 'PublicIPAndLBSkuDoNotMatch', 'The SKUs differ.');
  if (properties.probes.some((probe) => probe.properties.intervalInSeconds < 5))
    throw new ArmError(400, 'ProbeIntervalIsOutOfRange', 'The minimum interval is 5 seconds.');
  address.body.properties.ipConfiguration = { id: `${id}/frontendIPConfigurations/public` };
  properties.backendAddressPools[0].properties = poolOf(before) ?? { loadBalancerBackendAddresses: [] };
}

export function releaseAddress(sub, balancer) {
  delete addressOf(sub, balancer.body).body.properties.ipConfiguration;
}

export function putPool(sub, balancer, { properties: { loadBalancerBackendAddresses: entries } }) {
  if (new Set(entries.flatMap((one) => [one.name, one.properties.ipAddress])).size < 2 * entries.length)
    throw new ArmError(400, 'DuplicateBackendAddress', 'Names and addresses must be unique in a pool.');
  if (!entries.every(({ properties }) => sub.resources.has(properties.virtualNetwork.id.toLowerCase())))
    throw new ArmError(400, 'InvalidResourceReference', 'The virtual network was not found.');
  poolOf(balancer).loadBalancerBackendAddresses = entries;
}

/** Whether the region's security group allows TCP from one of the `tags` to an address. */
export function allows(sub, location, tags, address, port) {
  const group = sub
    .list(null, 'Microsoft.Network/networkSecurityGroups')
    .find(({ body }) => body.location === location);
  const has = (values, ...wanted) => values.flat().some((value) => value === '*' || wanted.includes(value));
  const first = group.body.properties.securityRules
    .map(({ properties }) => properties)
    .toSorted((a, b) => a.priority - b.priority)
    .find(
      (rule) =>
        has([rule.protocol], 'Tcp') &&
        has([rule.sourceAddressPrefix], ...tags) &&
        has([rule.destinationAddressPrefix, rule.destinationAddressPrefixes], address) &&
        has([rule.destinationPortRange, rule.destinationPortRanges], String(port)),
    );
  return first?.access === 'Allow';
}

/** The probes' address belongs to two service tags. */
export function probeResults(sub, balancer, unhealthy) {
  const { location, properties } = balancer.body;
  const { port } = properties.probes[0].properties;
  const passes = (address) =>
    !unhealthy.has(address) && allows(sub, location, ['AzureLoadBalancer', 'VirtualNetwork'], address, port);
  const addresses = poolOf(balancer).loadBalancerBackendAddresses.map((one) => one.properties.ipAddress);
  return {
    loadBalancerBackendAddresses: addresses.map((ipAddress) => ({
      ipAddress,
      state: passes(ipAddress) ? 'Up' : 'Down',
    })),
  };
}
