/** The configuration key `notify`. */
import * as v from 'valibot';

const NOT_A_URL = 'must be an http or https URL';
export const SecretUrl = v.pipe(
  v.string(NOT_A_URL),
  v.check((text) => /^https?:\/\/\S+$/.test(text) && URL.canParse(text), NOT_A_URL),
);

export const Notify = v.strictObject(
  {
    webhook: v.optional(SecretUrl),
    format: v.optional(v.picklist(['json', 'slack'], 'must be json or slack')),
    heartbeat: v.optional(SecretUrl),
  },
  'must be a mapping with the keys webhook, format and heartbeat',
);
export type Notify = v.InferOutput<typeof Notify>;
