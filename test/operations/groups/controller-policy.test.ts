/** The controller's cloud permissions and backup warning. */
import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { staleBackup } from '../../../src/operations/backup-schedules/stale-backup.ts';
import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';

/** What AWS also checks when it receives a call. */
const DEPENDENT_ACTIONS = {
  'ec2:RunInstances': ['ec2:CreateTags', 'iam:CreateServiceLinkedRole', 'iam:PassRole'],
  'elasticloadbalancing:CreateLoadBalancer': [
    ...['AccountAttributes', 'Addresses', 'InternetGateways', 'SecurityGroups', 'Subnets', 'Vpcs'].map(
      (what) => `ec2:Describe${what}`,
    ),
    'elasticloadbalancing:AddTags',
    'iam:CreateServiceLinkedRole',
  ],
  'elasticloadbalancing:CreateTargetGroup': ['ec2:DescribeInternetGateways', 'ec2:DescribeVpcs'],
  'elasticloadbalancing:RegisterTargets': ['ec2:DescribeInstances', 'ec2:DescribeInternetGateways'],
};

test('the EC2 policy matches the driver’s calls, except for deleting a load balancer', () => {
  const calls = globSync('drivers/ec2/*.ts')
    .flatMap((file) => {
      const service = file.endsWith('/nlb.ts') ? 'elasticloadbalancing' : 'ec2';
      return [...readFileSync(file, 'utf8').matchAll(/sdk\.(\w+)Command\(/gi)].map(([, name]) => `${service}:${name}`);
    })
    .filter((call) => call !== 'elasticloadbalancing:DeleteLoadBalancer');
  const { Statement } = JSON.parse(controllerPolicy('ec2') ?? '') as { Statement: { Action: string | string[] }[] };
  const allowed = new Set(Statement.flatMap(({ Action }) => Action));
  expect([...allowed].toSorted()).toEqual(
    [...new Set(calls.flatMap((call) => [call, ...(DEPENDENT_ACTIONS[call] ?? [])]))].toSorted(),
  );
});

test.each(['azure', 'digitalocean', 'hetzner', 'openstack'])('%s has a policy', (driver) => {
  expect(() => JSON.parse(controllerPolicy(driver) ?? '') as unknown).not.toThrow();
});

test('warns if there is no backup from the last week', () => {
  const day = 86_400_000;
  expect([staleBackup(null, 0), staleBackup(0, 6.9 * day), staleBackup(0, 7.5 * day)]).toEqual([
    'The cluster has no backup',
    null,
    'The last backup is 7 days old',
  ]);
});
