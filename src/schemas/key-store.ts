/** What a cluster's store says about its members, in the store itself and in a folder's `store.json`. */
import * as v from 'valibot';

const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

/** A removal that has not finished. Each list has the IDs of keys that the former members know. */
export const Removal = v.object({
  names: v.array(v.string()),
  /** The members' age public keys. */
  keys: v.array(v.string()),
  /** The names of the certificates to revoke. */
  certificates: v.array(v.string()),
  backup: v.array(v.string()),
  ssh: v.array(v.string()),
  ca: v.array(v.string()),
});
export type Removal = v.InferOutput<typeof Removal>;

export const STORE_HEADER = {
  revision: Count,
  /** Grows only when the keys or the members change. */
  keyRevision: Count,
  /** The public key that signs the revisions. It changes when an operator leaves. */
  signer: v.string(),
  members: v.record(v.string(), v.object({ key: v.string(), role: v.picklist(['operator', 'reader']) })),
  removal: v.nullable(Removal),
} as const;
