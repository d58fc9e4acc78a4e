/** The region to use when neither the configuration nor a variable names one. */
import { homedir } from 'node:os';
import path from 'node:path';

import { BeltError, cmd } from '../../src/errors.ts';
import type { OptionContext } from '../../src/provision/driver.ts';
import type { Ec2Options } from './options.ts';

/** The tag that records the driver's region at the time a machine was created. */
export const DEFAULT_REGION_TAG = 'belt.default-region';
const REGION = /^[a-z]{2}(-[a-z]+)+-\d$/;

/** A cluster keeps its region, because another default would make `belt apply` replace its machines. */
export async function withRegion(options: Ec2Options, context: OptionContext): Promise<Ec2Options> {
  if (context.isSet('region')) return options;
  const { regions } = options;
  const region = keptRegion(context, options.region) ?? (await profileRegion(context.env));
  // `regions` lists where the cluster may be, so a profile's region outside it does not apply.
  return region === undefined || regions?.includes(region) === false ? options : { ...options, region };
}

function keptRegion({ machines, orderedRegions }: OptionContext, fallback: string): string | undefined {
  const all = machines().toSorted((a, b) => (a.createdAt ?? '').localeCompare(b.createdAt ?? ''));
  const tagged = all[0]?.tags[DEFAULT_REGION_TAG] ?? '';
  if (REGION.test(tagged)) return tagged;
  // Versions that wrote no tag used the fallback unless a flag or variable named a region.
  const used = [...all.map(({ region }) => region), ...orderedRegions()];
  return used.includes(fallback) ? fallback : used[0];
}

/** The region of the active profile in the AWS CLI's files. The credentials file wins, as it does for the CLI. */
async function profileRegion(env: OptionContext['env']): Promise<string | undefined> {
  const profile = env['AWS_PROFILE'] || 'default';
  const home = env['HOME'] || homedir();
  const fileOf = (variable: string, name: string): string =>
    (env[variable] || path.join(home, '.aws', name)).replace(/^~(?=\/)/, home);

  const { parseKnownFiles } = await import('@smithy/core/config');
  const profiles = await parseKnownFiles({
    filepath: fileOf('AWS_SHARED_CREDENTIALS_FILE', 'credentials'),
    configFilepath: fileOf('AWS_CONFIG_FILE', 'config'),
    ignoreCache: true,
  });

  const region = profiles[profile]?.['region'];
  if (region === undefined || REGION.test(region)) return region;
  throw new BeltError('config', `The AWS profile ${profile} has an invalid region`, { hint: cmd`aws configure list` });
}
