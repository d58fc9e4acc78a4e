/** Revocations by serial or by node. One entry covers all of a node's certificates, even unrecorded ones. */
import { LIFETIME_MS } from '../../certs/profiles.ts';
import { revokedNode } from '../../schemas/revoked.ts';
import type { RevocationRecord } from './records.ts';
import type { Tables } from './tables.ts';

/** Revokes `who` (a serial, or `revokedNode` of a node ID) until `until`, in ms since 1970. */
export function revokeUntil(tables: Tables, revision: number, who: string, until: number): void {
  const before = tables.revocations.get(who);
  if (before !== undefined && before.until >= until) return;
  tables.put(tables.revocations, who, { who, until, revision });
  tables.set('revokedAt', revision);
}

/** Revokes a node until every certificate that any manager may have signed for it has expired. */
export function revokeNode(tables: Tables, { index, at }: { index: number; at: number }, node: string): void {
  const own = tables.certificatesOf(node).map(({ notAfter }) => notAfter);
  revokeUntil(tables, index, revokedNode(node), Math.max(at + LIFETIME_MS.manager, ...own));
}

/** The maximum number of entries per page (half a MiB). */
const PAGE = 8_000;

/** Entries in revision order. The page is complete up to revision `upTo`. */
export interface RevocationPage {
  readonly after: number;
  readonly upTo: number;
  readonly entries: readonly RevocationRecord[];
}

/** Returns the first page of revocations after revision `after` that have not expired at `now` (ms). */
export function revokedAfter(tables: Tables, after: number, now: number, max = PAGE): RevocationPage {
  const { revocations, revokedAt } = tables;
  if (after >= revokedAt) return { after, upTo: after, entries: [] };
  const changed = [...revocations.values()]
    .filter(({ revision, until }) => revision > after && until > now)
    .sort((a, b) => a.revision - b.revision || (a.who < b.who ? -1 : 1));
  const next = changed[max]?.revision;
  if (next === undefined) return { after, upTo: revokedAt, entries: changed };
  // A page never splits the entries of one write, because a revision stands for all of them.
  const whole = changed.filter(({ revision }) => revision < next);
  const last = whole.at(-1);
  if (last !== undefined) return { after, upTo: last.revision, entries: whole };
  return { after, upTo: next, entries: changed.filter(({ revision }) => revision === next) };
}
