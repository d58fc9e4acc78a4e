/** The `hetzner:` block of the configuration. */
import * as v from 'valibot';

import { count } from '../../src/machines/count-option.ts';
import { FIREWALL_KEYS } from '../../src/machines/firewall-options.ts';
import { Destination, hasEffect, selectsAccount, IMAGE_EFFECT } from '../../src/machines/option-effects.ts';
import { SshUser } from '../../src/machines/user-option.ts';
import type { RecordedMachines } from '../../src/provision/few-machines.ts';

export const DEFAULT_IMAGE = 'debian-13';

export const HetznerOptions = v.strictObject({
  /** A read and write token of the project (`HCLOUD_TOKEN`). */
  token: v.optional(v.pipe(v.string(), v.regex(/^[!-~]+$/, 'must not contain spaces or line breaks'), selectsAccount)),
  region: v.optional(v.pipe(v.string(), v.regex(/^[a-z]{3}[0-9]?$/, 'must be a location such as fsn1')), 'fsn1'),
  image: v.optional(v.pipe(v.string(), v.minLength(1), hasEffect(IMAGE_EFFECT)), DEFAULT_IMAGE),
  ssh_user: v.optional(SshUser, 'root'),
  ...FIREWALL_KEYS,
  firewall: v.optional(v.boolean(), true),
  /** Whether machines join spread placement groups. */
  spread: v.optional(v.boolean(), true),
  /** Server types to try, in order, when the requested one is sold out. */
  fallback_types: v.optional(v.array(v.pipe(v.string(), v.minLength(1))), []),
  ipv6: v.optional(v.boolean(), false),
  public_addresses: v.optional(v.boolean(), true),
  calls_per_hour: v.optional(count(1, 1_000_000), 3_600),
  concurrency: v.optional(count(1, 32), 8),
  api_url: v.optional(Destination, 'https://api.hetzner.cloud/v1'),
});
export type HetznerOptions = v.InferOutput<typeof HetznerOptions> & RecordedMachines;

/** The variables of Hetzner's own CLI. */
export const ENVIRONMENT = {
  token: ['HCLOUD_TOKEN'],
  api_url: ['HCLOUD_ENDPOINT'],
} as const satisfies Partial<Record<keyof HetznerOptions, readonly string[]>>;
