/** What a cluster's store says about its members, in the store itself and in a folder's `store.json`. */
import * as v from 'valibot';

const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

/** A removal that has not finished. */
export const Removal = v.object({
  names: v.array(v.string()),
  /** The members' age public keys. */
  keys: v.array(v.string()),
  /** The names of the certificates to revoke. */
  certificates: v.array(v.string()),
  /** Whether the cluster's facts list the keys that they know as retired. */
  isRetired: v.optional(v.boolean(), false),
});
export type Removal = v.InferOutput<typeof Removal>;

/** A certificate that the store has handed out. `name` is the one in the certificate, and the times are ms since 1970. */
export const IssuedCertificate = v.object({
  serial: v.string(),
  name: v.string(),
  role: v.picklist(['operator', 'reader']),
  notBefore: v.number(),
  notAfter: v.number(),
  certificate: v.string(),
});
export type IssuedCertificate = v.InferOutput<typeof IssuedCertificate>;

/** A reader with a certificate that the store does not list, because belt 0.9 or a store that is lost has issued it. */
export const UnlistedReader = v.object({ name: v.string(), hasLeft: v.boolean() });
export type UnlistedReader = v.InferOutput<typeof UnlistedReader>;

export const STORE_HEADER = {
  revision: Count,
  /** Grows only when the keys or the members change. */
  keyRevision: Count,
  /** The public key that signs the revisions. It changes when an operator leaves. */
  signer: v.string(),
  members: v.record(v.string(), v.object({ key: v.string(), role: v.picklist(['operator', 'reader']) })),
  removal: v.nullable(Removal),
  issued: v.optional(v.array(IssuedCertificate), []),
  unlisted: v.optional(v.array(UnlistedReader), []),
  /** The former stores that are not marked as closed yet. */
  unclosed: v.optional(v.array(v.string()), []),
} as const;

/** The readers of a store whose list of certificates is not available. */
export function unlistedAmong(members: Readonly<Record<string, { readonly role: string }>>): UnlistedReader[] {
  return Object.entries(members).flatMap(([name, { role }]) =>
    role === 'reader' ? { name: `reader.${name}`, hasLeft: false } : [],
  );
}
