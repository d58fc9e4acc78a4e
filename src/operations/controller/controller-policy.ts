/** The minimum cloud permissions that the controller requires. */
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { readTemplate } from '../../files/template.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type Declared, findUpward, onDeclared, readDeclared } from '../declaration/declared.ts';
import { inForce, type Settings } from '../../config/settings.ts';
import { CLOUD_DRIVERS } from '../../../drivers/registry.ts';

const ROUTE_53 = {
  Sid: 'MaintainRecords',
  Effect: 'Allow',
  Action: ['ChangeResourceRecordSets', 'GetChange', 'ListHostedZonesByName', 'ListResourceRecordSets'].map(
    (action) => `route53:${action}`,
  ),
  Resource: '*',
};

/** The policy in the cloud's own JSON format, or null if the driver has no cloud. */
export function controllerPolicy(driver: string): string | null {
  return CLOUD_DRIVERS.includes(driver) ? readTemplate(`keeper/policy-${driver}.json`) : null;
}

function configuredPolicy(
  settings: Settings,
  driver: string,
  { usesRoute53 }: { usesRoute53: boolean },
): string | null {
  const policy = controllerPolicy(driver);
  const keys = driver === 'ec2' ? ['instance_profile', 'manager_instance_profile'] : [];
  const profiles = keys.flatMap((key) => inForce(settings, driver, key)?.value ?? []).map(String);
  if (policy === null || profiles.length === 0) return policy;

  // The IAM console gives a profile the name of its role.
  const roles = profiles.map((profile) => `arn:*:iam::*:role/${profile.replace(/^.*:instance-profile\//, '')}`);
  const named = policy.replace('"arn:*:iam::*:role/belt-*"', JSON.stringify(roles.length === 1 ? roles[0] : roles));
  if (!usesRoute53 || inForce(settings, driver, 'manager_instance_profile') === undefined) return named;

  // With a role of their own, the managers also use it for the DNS records.
  const parsed = JSON.parse(named) as { Statement: object[] };
  return JSON.stringify({ ...parsed, Statement: [...parsed.Statement, ROUTE_53] }, null, 2);
}

/** The cluster file. Null if there is no file, or it is unfinished or for another cluster. */
async function clusterFile(ws: Workspace): Promise<Declared | null> {
  if (findUpward(ws.ports.cwd) === null) return null;
  return readDeclared(ws, undefined).catch((error: unknown) =>
    isBeltError(error, 'config') || isBeltError(error, 'usage') ? null : Promise.reject(error),
  );
}

/**
 * The policy for the declared cluster's cloud. For several clouds, an object with one policy per driver, unless
 * `--driver` selects one. Throws `failed` if the cluster has no cloud.
 */
export async function policyInUse(ws: Workspace): Promise<string> {
  const file = await clusterFile(ws);
  const declared = file?.ws ?? onDeclared(ws, true);
  const dns = file?.sections.dns;
  const usesRoute53 = typeof dns === 'object' && dns.provider === 'route53';

  const settings = await declared.settings();
  const { driver } = settings;
  const drivers = ws.choice.driver === undefined ? (declared.choice.drivers ?? [driver]) : [driver];
  const policies = drivers.flatMap((name) => {
    const policy = configuredPolicy(settings, name, { usesRoute53 });
    return policy === null ? [] : [{ name, policy }];
  });
  if (policies.length > 1)
    return JSON.stringify(Object.fromEntries(policies.map(({ name, policy }) => [name, JSON.parse(policy)])), null, 2);
  if (policies[0] !== undefined) return policies[0].policy;
  const message = `Driver ${driver} does not use a cloud, so it has no access policy`;
  throw new BeltError('failed', message, { hint: { commands: [cmd`belt -d ec2 controller policy`], verbatim: true } });
}
