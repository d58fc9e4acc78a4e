/** The minimum cloud permissions that the controller requires. */
import { BeltError, cmd } from '../../errors.ts';
import { readTemplate } from '../../files/template.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { onDeclared } from './declared.ts';
import { inForce } from '../../config/settings.ts';

const CLOUDS = ['digitalocean', 'ec2', 'azure', 'openstack', 'hetzner'];

/** The policy in the cloud's own JSON format, or null if the driver has no cloud. */
export function controllerPolicy(driver: string): string | null {
  return CLOUDS.includes(driver) ? readTemplate(`keeper/policy-${driver}.json`) : null;
}

/** The policy for the declared cluster's driver. Throws `failed` if it has no cloud. */
export async function policyInUse(ws: Workspace): Promise<string> {
  const declared = onDeclared(ws, true);
  const settings = await declared.settings();
  const { driver } = settings;
  const policy = controllerPolicy(driver);
  const profile = driver === 'ec2' ? inForce(settings, driver, 'instance_profile')?.value : undefined;
  // The IAM console gives a profile the name of its role.
  if (policy !== null && typeof profile === 'string')
    return policy.replace('role/belt-*', `role/${profile.replace(/^.*:instance-profile\//, '')}`);
  if (policy !== null) return policy;
  const message = `Driver ${driver} does not use a cloud, so it has no access policy`;
  throw new BeltError('failed', message, { hint: { commands: [cmd`belt -d ec2 controller policy`], verbatim: true } });
}
