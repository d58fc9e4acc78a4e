/** Revocations by serial or by node. One entry covers all of a node's certificates, even unrecorded ones. */
import { LIFETIME_MS } from '../../certs/profiles.ts';
import { revokedNode } from '../protocol/revoked.ts';
import type { RevocationRecord } from './records.ts';
import type { Tables } from './tables.ts';

/** Writes down that `who` (a serial, or `revokedNode` of a node's id) counts no more, until `until`, ms since 1970. */
export function revokeUntil(tables: Tables, revision: number, who: string, until: number): void {
  const before = tables.revocations.get(who);
  if (before !== undefined && before.until >= until) return;
  tables.put(tables.revocations, who, { who, until, revision });
  tables.set('revokedAt', revision);
}

/** The node counts no more, until the last certificate that any manager may have signed for it has run out. */
export function revokeNode(tables: Tables, { index, at }: { index: number; at: number }, node: string): void {
  const own = tables.certificatesOf(node).map(({ notAfter }) => notAfter);
  revokeUntil(tables, index, revokedNode(node), Math.max(at + LIFETIME_MS.manager, ...own));
}

/** Most entries that are told at once: half a MiB. */
const PAGE = 8_000;

/** Entries in the order in which they came, and the revision up to which there are no others. */
export interface RevocationPage {
  readonly after: number;
  readonly upTo: number;
  readonly entries: readonly RevocationRecord[];
}

/** What was revoked after the revision `after` and has not run out at `now` (ms); of too many, the first. */
export function revokedAfter(tables: Tables, after: number, now: number, most = PAGE): RevocationPage {
  const { revocations, revokedAt } = tables;
  if (after >= revokedAt) return { after, upTo: after, entries: [] };
  const news = [...revocations.values()]
    .filter(({ revision, until }) => revision > after && until > now)
    .sort((a, b) => a.revision - b.revision || (a.who < b.who ? -1 : 1));
  const next = news[most]?.revision;
  if (next === undefined) return { after, upTo: revokedAt, entries: news };
  // What one write has revoked is told together: a revision says all or nothing.
  const whole = news.filter(({ revision }) => revision < next);
  const last = whole.at(-1);
  if (last !== undefined) return { after, upTo: last.revision, entries: whole };
  return { after, upTo: next, entries: news.filter(({ revision }) => revision === next) };
}
