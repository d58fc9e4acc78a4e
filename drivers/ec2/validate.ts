/** Validates the options, locally and against EC2. */
import { isRegionFailure } from '../../src/provision/outages.ts';
import type { BeltError } from '../../src/errors.ts';
import { type Problem, problemOf } from '../../src/provision/driver.ts';
import { firewallProblems } from '../../src/provision/firewall.ts';
import { requireApiReachable } from '../../src/provision/api-reachability.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import { deniedRegions, disabledRegion } from './account-limits.ts';
import { findImage } from './image.ts';
import type { Ec2Options } from './options.ts';
import type { Regions } from './regions.ts';
import { RULE_LIMITS } from './rules.ts';
import type { Ec2Region } from './api.ts';
import { DENIED_BY_ORGANIZATION } from './errors.ts';

export function optionProblems(options: Ec2Options): Problem[] {
  const { access_key_id: id, secret_access_key: secret } = options;
  const problems: Problem[] = options.firewall ? [...firewallProblems(options, RULE_LIMITS)] : [];
  if (!options.firewall && options.security_groups.length === 0)
    problems.push({
      key: 'security_groups',
      message: "security_groups is required when belt's firewall is disabled",
      hint: 'Set security_groups to a list of security group IDs.',
    });
  if ((id === undefined) !== (secret === undefined))
    problems.push({
      key: id === undefined ? 'access_key_id' : 'secret_access_key',
      message: 'An access key requires both access_key_id and secret_access_key',
      hint: askFor(id === undefined ? 'AWS_ACCESS_KEY_ID' : 'AWS_SECRET_ACCESS_KEY'),
    });
  return problems;
}

/**
 * Checks the credentials and the image in each `requested` region, because AMIs are regional. If none of them answers,
 * `defaultRegion` tells invalid credentials from an unknown region.
 */
export async function cloudProblems(
  regions: Regions,
  defaultRegion: string,
  image: string | undefined,
  requested: readonly string[],
  signal: AbortSignal,
): Promise<Problem[]> {
  const check = async (region: Ec2Region): Promise<unknown[]> => {
    await requireApiReachable(`EC2 in ${region.name}`, region.url, process.env, signal);
    return [await findImage(region.look(), requested.includes(region.name) ? image : undefined, signal)];
  };
  const { found, down } = await regions.ask(requested, check);

  const denied = requested.filter((name) => down.get(name)?.reason === DENIED_BY_ORGANIZATION);
  if (denied.length > 0) return [problemOf(await deniedRegions(regions, denied, signal), () => 'region')];

  const asksDefault = found.length === 0 && !requested.includes(defaultRegion);
  const error = (asksDefault ? (await regions.ask([defaultRegion], check)).down : down).get(defaultRegion);
  const disabled = error?.reason === 'AuthFailure' ? await disabledRegion(regions, defaultRegion, signal) : null;
  if (disabled !== null) return [problemOf(disabled, () => 'region')];
  if (error !== undefined && !(found.length > 0 && isRegionFailure(error))) return [problemOf(error, keyOf)];

  // An unavailable region fails its own machines later. An unknown region is reported with the valid ones.
  return [...down]
    .filter(([, error]) => keyOf(error) === 'image')
    .map(([name, error]) => ({ ...problemOf(error, keyOf), message: `${name}: ${error.message}` }));
}

/** Returns the configuration key responsible for a failed image lookup, or null. */
function keyOf({ code, reason, slip }: BeltError): string | null {
  if (slip !== undefined || reason?.startsWith('InvalidAMIID.') === true) return 'image';
  return code === 'driver_auth' || code === 'config' ? 'access_key_id' : null;
}
