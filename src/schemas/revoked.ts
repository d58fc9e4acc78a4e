/** The revocation deltas that members exchange. Each entry has an expiry time. */
import * as v from 'valibot';

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** A serial number (lowercase hex) or `node:ID`, and the entry's expiry in ms since 1970. */
export const Revoked = v.tuple([v.pipe(v.string(), v.regex(/^(node:)?[0-9a-f]{1,40}$/)), count]);
export type Revoked = v.InferOutput<typeof Revoked>;

/** The revocations between two revisions of the state. From revision 0, the complete list. */
export const RevocationDelta = v.object({ after: count, upTo: count, entries: v.array(Revoked) });
export type RevocationDelta = v.InferOutput<typeof RevocationDelta>;

/** The entry that revokes all certificates of a node. */
export const revokedNode = (id: string): string => `node:${id}`;

/** Whether a certificate is revoked, individually or with its node. `list` is keyed by serial or `node:ID`. */
export function isRevoked(
  list: Pick<ReadonlySet<string>, 'has'>,
  { serial, role, name }: { readonly serial: string; readonly role: string; readonly name: string },
): boolean {
  return list.has(serial) || ((role === 'manager' || role === 'worker') && list.has(revokedNode(name)));
}
