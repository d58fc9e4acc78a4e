/** Membership deltas, so that thousands of nodes are not sent the managers and roots again on every join. Pure. */
import * as v from 'valibot';

import { Membership } from '../../schemas/shapes.ts';

const Changes = v.partial(Membership);

/** Returns the fields of `next` to send to a node that already has `before`. */
export function changesOf(before: Membership, next: Membership): Partial<Membership> {
  const isSame = (key: string, one: unknown, other: unknown): boolean =>
    one === other || (key === 'managers' && JSON.stringify(one) === JSON.stringify(other));
  const was = new Map<string, unknown>(Object.entries(before));
  const changed = Object.entries(next).filter(([key, value]) =>
    key === 'revoked' ? next.revoked.upTo !== before.revoked.upTo : !isSame(key, was.get(key), value),
  );
  return Object.fromEntries(changed);
}

/** Applies `changes`, or returns null if they do not fit. Revocations are not repeated; unchanged parts are shared. */
export function withChanges(before: Membership, changes: Readonly<Record<string, unknown>>): Membership | null {
  const { upTo } = before.revoked;
  const outcome = v.safeParse(Changes, changes);
  if (!outcome.success) return null;
  // A field parsed from JSON is either absent or has a value. It is never `undefined`.
  const received = outcome.output as Partial<Membership>;
  return { ...before, revoked: { after: upTo, upTo, entries: [] }, ...received };
}
