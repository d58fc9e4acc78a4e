/** The security group and subnets of a Network Load Balancer, and the rules that admit it to the instances. */
import type * as Sdk from '@aws-sdk/client-ec2';

import type { Machine } from '../../src/machines/machine.ts';
import { type BalancerSettings, memberPorts } from '../../src/planning/load-balancers/model.ts';
import type { Rule } from '../../src/planning/network/rules.ts';
import type { Ec2Region } from './api.ts';
import { revokeRules } from './groups.ts';
import { BALANCER_RULE_DESCRIPTION } from './rules.ts';

/** The rules of the balancer's own group. */
export const publicRules = ({ ports }: BalancerSettings): Rule[] =>
  ports.map((port) => ({
    to: 'members',
    set: 'services',
    protocol: 'tcp',
    first: port,
    last: port,
    sources: [{ kind: 'block', cidr: '0.0.0.0/0' }],
    why: 'load balancer',
  }));

/** The ports that the instances' group opens to the balancer's group. */
export function admittedPorts(base: Sdk.SecurityGroup, balancerGroup: string): number[] {
  return (base.IpPermissions ?? []).flatMap(({ FromPort, UserIdGroupPairs = [] }) =>
    UserIdGroupPairs.some(({ GroupId }) => GroupId === balancerGroup) ? (FromPort ?? []) : [],
  );
}

/** Opens the ports of `settings` to the balancer, and closes its other ones. Null closes all of them. */
export async function admitBalancer(
  region: Ec2Region,
  base: Sdk.SecurityGroup,
  balancerGroup: string,
  settings: BalancerSettings | null,
  signal: AbortSignal,
): Promise<void> {
  const [have, wanted] = [admittedPorts(base, balancerGroup), settings === null ? [] : memberPorts(settings)];
  const permission = (port: number): Sdk.IpPermission => ({
    IpProtocol: 'tcp',
    FromPort: port,
    ToPort: port,
    UserIdGroupPairs: [{ GroupId: balancerGroup, Description: BALANCER_RULE_DESCRIPTION }],
  });
  const IpPermissions = wanted.filter((port) => !have.includes(port)).map(permission);
  const command = new region.sdk.AuthorizeSecurityGroupIngressCommand({ GroupId: base.GroupId, IpPermissions });
  if (IpPermissions.length > 0) await region.callUnless(['InvalidPermission.Duplicate'], command, signal);
  await revokeRules(region, base, have.filter((port) => !wanted.includes(port)).map(permission), signal);
}

export const zonesOf = (machines: readonly Machine[]): string[] => [
  ...new Set(machines.flatMap(({ datacenter }) => datacenter.split('/')[1] ?? [])),
];

/** The subnet of each zone: the configured one, or else the VPC's default subnets. */
export async function subnetsByZone(
  region: Ec2Region,
  vpc: string,
  configured: string | undefined,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const command = new region.sdk.DescribeSubnetsCommand({ Filters: [{ Name: 'vpc-id', Values: [vpc] }] });
  const { Subnets = [] } = await region.describe<Sdk.DescribeSubnetsCommandOutput>(command, signal);
  const usable = Subnets.filter(({ SubnetId, DefaultForAz }) =>
    configured === undefined ? DefaultForAz === true : SubnetId === configured,
  );
  return new Map(usable.map(({ AvailabilityZone = '', SubnetId = '' }) => [AvailabilityZone, SubnetId]));
}
