/** The `digitalocean:` block of the configuration, checked before the first call. */
import * as v from 'valibot';

import { count } from '../../src/machines/count-option.ts';
import { FIREWALL_KEYS } from '../../src/machines/firewall-options.ts';
import { Destination, hasEffect, selectsAccount, IMAGE_EFFECT } from '../../src/machines/option-effects.ts';
import { SshUser } from '../../src/machines/user-option.ts';
import type { RecordedMachines } from '../../src/provision/few-machines.ts';

export const DigitalOceanOptions = v.strictObject({
  /** The account's token (`DIGITALOCEAN_ACCESS_TOKEN`). */
  token: v.optional(v.pipe(v.string(), v.minLength(1), selectsAccount)),
  region: v.optional(v.pipe(v.string(), v.regex(/^[a-z]{3}[0-9]?$/, 'must be a region such as sgp1')), 'nyc3'),
  image: v.optional(v.pipe(v.string(), v.minLength(1), hasEffect(IMAGE_EFFECT)), 'debian-13-x64'),
  ssh_user: v.optional(SshUser, 'root'),
  /** A key that is in the account already, by fingerprint or id, and may log in besides the cluster's own. */
  ssh_key_fingerprint: v.optional(
    v.pipe(
      v.string(),
      v.regex(
        /^(([0-9a-f]{2}:){15}[0-9a-f]{2}|\d{1,15})$/,
        'must be the MD5 fingerprint or ID of an SSH key in the account',
      ),
    ),
  ),
  ...FIREWALL_KEYS,
  /** False: no firewall of ours; the ports are the operator's own business. */
  firewall: v.optional(v.boolean(), true),
  monitoring: v.optional(v.boolean(), false),
  ipv6: v.optional(v.boolean(), false),
  /** False: private addresses only, for good; such machines are reached by `ssh_proxy`, and need a way out of yours. */
  public_addresses: v.optional(v.boolean(), true),
  /** Calls an hour and in any minute; what the API gives a token. */
  calls_per_hour: v.optional(count(1, 1_000_000), 5_000),
  calls_per_minute: v.optional(count(1, 100_000), 250),
  /** Calls under way at once. */
  concurrency: v.optional(count(1, 32), 8),
  api_url: v.optional(Destination, 'https://api.digitalocean.com/v2/'),
});
export type DigitalOceanOptions = v.InferOutput<typeof DigitalOceanOptions> & RecordedMachines;

/** Which environment variable gives which key, first found first. */
export const ENVIRONMENT = {
  token: ['DIGITALOCEAN_ACCESS_TOKEN', 'DIGITALOCEAN_TOKEN'],
  region: ['DIGITALOCEAN_REGION'],
  image: ['DIGITALOCEAN_IMAGE'],
  ssh_user: ['DIGITALOCEAN_SSH_USER'],
  ssh_key_fingerprint: ['DIGITALOCEAN_SSH_KEY_FINGERPRINT'],
  api_url: ['DIGITALOCEAN_API_URL'],
} as const satisfies Partial<Record<keyof DigitalOceanOptions, readonly string[]>>;
