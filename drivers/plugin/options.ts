/** The configuration block of a driver plugin. It is the same for all, so reading a file never runs a plugin. */
import * as v from 'valibot';

import { durationMs } from '../../src/input/duration.ts';
import { isSecretKey } from '../../src/input/secrets.ts';
import { hasEffect, IMAGE_EFFECT } from '../../src/machines/option-effects.ts';
import { SshUser } from '../../src/machines/user-option.ts';

const Scalar = v.union([v.string(), v.number(), v.boolean()]);
const TIMEOUT_MAX_MS = 3_600_000;

export const PluginOptions = v.strictObject({
  /** Default: the first region that the plugin describes. */
  region: v.optional(v.pipe(v.string(), v.regex(/^[A-Za-z0-9][\w.-]*$/, 'must be a region such as fra1'))),
  image: v.optional(v.pipe(v.string(), v.nonEmpty('must not be empty'), hasEffect(IMAGE_EFFECT))),
  /** Default: the user that the plugin reports for each machine, or root. */
  ssh_user: v.optional(SshUser),
  /** How long one call of the plugin may take. */
  timeout: v.optional(
    v.pipe(
      v.string(),
      v.check(
        (text) => durationMs(text) > 0 && durationMs(text) <= TIMEOUT_MAX_MS,
        'must be a duration such as 30s or 5m, up to 1h',
      ),
    ),
    '5m',
  ),
  /** Passed to the plugin unchanged. belt cannot know which of them redirect credentials, so it asks about all. */
  options: v.optional(
    v.pipe(
      v.record(v.string(), v.union([Scalar, v.array(Scalar)], 'must be a string, number, boolean or list')),
      v.check(
        (options) => !Object.keys(options).some(isSecretKey),
        'must not contain secrets. A plugin reads its credentials from environment variables.',
      ),
      hasEffect({ first: 'ask', does: 'configures a plugin that uses your credentials with' }),
    ),
  ),
});
export type PluginOptions = v.InferOutput<typeof PluginOptions>;
