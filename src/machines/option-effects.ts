/** Marks keys that are dangerous in another user's file. `src/config/consent.ts` finds them for a prompt or warning. */
import * as v from 'valibot';

export interface OptionEffect {
  /** `ask` requires confirmation before a value from a file is used. `tell` warns once before it is used. */
  readonly first: 'ask' | 'tell';
  /** The effect, as a phrase that is followed by the value, such as `sends your credentials to`. */
  readonly does: string;
  /** Formats the value for display. Defaults to its text. */
  readonly show?: (value: unknown) => string;
}

/** Attaches an effect to a schema. Must be the last action of a `v.pipe`. */
export function hasEffect<T>(effect: OptionEffect): v.MetadataAction<T, { readonly effect: OptionEffect }> {
  return v.metadata({ effect });
}

/** Returns a schema's effect, unwrapping `v.optional`. Returns null for a harmless key. */
export function effectOf(schema: v.GenericSchema): OptionEffect | null {
  let inner = schema;
  while ('wrapped' in inner) inner = inner.wrapped as v.GenericSchema;
  return (v.getMetadata(inner)['effect'] as OptionEffect | undefined) ?? null;
}

/** A URL that credentials are sent to. Every driver's endpoint is one of these. */
export const Destination = v.pipe(
  v.string(),
  v.url('must be a URL such as https://cloud.example'),
  v.check(isConfidential, 'must be an https:// URL without a user name (http:// is only allowed for localhost)'),
  hasEffect({ first: 'ask', does: 'sends your credentials to' }),
);

/** A file of CA certificates (PEM) that are trusted for a {@link Destination}. */
export const CertificatesFile = v.pipe(
  v.string(),
  v.minLength(1),
  hasEffect({ first: 'ask', does: 'sends your credentials to any server with a certificate from' }),
);

/** Whether traffic to the URL is protected from eavesdropping, because it uses HTTPS or a loopback address. */
export function isConfidential(text: string): boolean {
  // URL parsers drop newlines and rewrite backslashes and non-ASCII letters, which could disguise the real URL.
  if (!/^[\x21-\x7e]+$/.test(text) || text.includes('\\') || !URL.canParse(text)) return false;
  const { protocol, hostname, username, password } = new URL(text);
  if (username !== '' || password !== '') return false;
  return protocol === 'https:' || (protocol === 'http:' && /^(localhost|127(\.\d{1,3}){3}|\[::1\])$/.test(hostname));
}

/** The effect of an image key. An image's creator effectively has root access to every machine that uses it. */
export const IMAGE_EFFECT: OptionEffect = { first: 'tell', does: 'creates machines from the image' };

/** The effect of a key that selects the cloud account. The account's owner can read the machines' disks. */
export const selectsAccount = hasEffect<string>({ first: 'tell', does: 'creates machines in the account' });
