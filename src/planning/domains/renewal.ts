/** Decides when a certificate is ordered, within the limits of Let's Encrypt. Times are in ms since 1970. Pure. */
import * as v from 'valibot';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const WEEK = 168 * HOUR;
/** The pause after each consecutive failure. Let's Encrypt allows five failures an hour for a name. */
const PAUSES = [MINUTE, 5 * MINUTE, 15 * MINUTE, HOUR, HOUR, 3 * HOUR];
/** The same for a name that belt could not confirm. A day's pause keeps Let's Encrypt from suspending the name. */
const UNCONFIRMED_PAUSES = [2, 10, 30, 30, 60, 60, 180, 180, 360, 360, 720, 1440].map((minutes) => minutes * MINUTE);
/** Orders for unconfirmed names leave room for the one after the record is right. */
const FAILURES_PER_HOUR = { confirmed: 4, unconfirmed: 3 } as const;
const ISSUED_PER_WEEK = 5;
/** Let's Encrypt allows 300 in this period. */
const ACCOUNT_ORDERS = { most: 250, unconfirmed: 100, periodMs: 3 * HOUR } as const;
/** How far a CA's clock may be ahead of belt's. */
export const CLOCK_SKEW_MS = 5 * MINUTE;

export const StoredCertificate = v.object({
  chain: v.string(),
  /** Encrypted. */
  key: v.string(),
  notBefore: v.number(),
  notAfter: v.number(),
});
export type StoredCertificate = v.InferOutput<typeof StoredCertificate>;

export const CertificateEntry = v.object({
  version: v.literal(1),
  host: v.string(),
  issued: v.nullable(v.object({ ...StoredCertificate.entries, server: v.string() })),
  /** The ACME server that the remaining keys refer to. */
  server: v.string(),
  orderedAt: v.array(v.number()),
  issuedAt: v.array(v.number()),
  failures: v.number(),
  retryAt: v.number(),
  error: v.nullable(v.string()),
  /** belt's check failed before the last order, so `retryAt` applies only until that check passes. */
  isUnconfirmed: v.optional(v.boolean()),
  /** The server has asked for no orders before this time. */
  limitedUntil: v.optional(v.number()),
});
export type CertificateEntry = v.InferOutput<typeof CertificateEntry>;

type Lifetime = Pick<StoredCertificate, 'notBefore' | 'notAfter'>;
export const usedShare = ({ notBefore, notAfter }: Lifetime, now: number): number =>
  (now - notBefore) / (notAfter - notBefore);

/** A name keeps its certificate after a change of the server, until the new server has issued one. */
export function certificateEntry(entries: readonly CertificateEntry[], host: string, server: string): CertificateEntry {
  const stored = entries.find((entry) => entry.host === host);
  if (stored?.server === server) return stored;
  const issued = stored?.issued ?? null;
  return { version: 1, host, issued, server, orderedAt: [], issuedAt: [], failures: 0, retryAt: 0, error: null };
}

/** Whether belt's own check has seen that the name leads to the proxy. The CA decides in either case. */
export type Certainty = 'confirmed' | 'unconfirmed';

/** The CA may pick any address of a name, so one that leads elsewhere leaves the name unconfirmed. */
export const certaintyOf = (reach: string | undefined): Certainty => (reach === 'ours' ? 'confirmed' : 'unconfirmed');

/** The earliest time at which the CA's limits for the name admit an order. */
export function admittedAt(entry: CertificateEntry, certainty: Certainty = 'confirmed'): number {
  const { orderedAt, issuedAt, limitedUntil = 0 } = entry;
  const isFailure = (at: number, index: number): boolean =>
    !issuedAt.some((issued) => issued >= at && issued < (orderedAt[index + 1] ?? Number.POSITIVE_INFINITY));

  const oldestIssue = issuedAt.at(-ISSUED_PER_WEEK) ?? -WEEK;
  const oldestFailure = orderedAt.filter(isFailure).at(-FAILURES_PER_HOUR[certainty]) ?? -HOUR;
  return Math.max(limitedUntil, oldestIssue + WEEK, oldestFailure + HOUR);
}

export function isOrderDue(entry: CertificateEntry, now: number, certainty: Certainty = 'confirmed'): boolean {
  const { issued, server, retryAt, isUnconfirmed } = entry;
  const isPaused = now < retryAt && !(isUnconfirmed && certainty === 'confirmed');
  if (isPaused || now < admittedAt(entry, certainty)) return false;
  return issued === null || issued.server !== server || usedShare(issued, now) >= 2 / 3;
}

export function ordersLeft(
  entries: readonly CertificateEntry[],
  now: number,
  certainty: Certainty = 'confirmed',
): number {
  const recent = entries.flatMap(({ orderedAt }) => orderedAt).filter((at) => at > now - ACCOUNT_ORDERS.periodMs);
  return Math.max(0, (certainty === 'confirmed' ? ACCOUNT_ORDERS.most : ACCOUNT_ORDERS.unconfirmed) - recent.length);
}

export interface OrderFacts {
  readonly entries: readonly CertificateEntry[];
  readonly reachOf: (host: string) => string | undefined;
  /** Whether belt writes the name's record. */
  readonly isManaged: (host: string) => boolean;
  readonly now: number;
}

export interface OrderPlan {
  readonly orders: readonly { readonly entry: CertificateEntry; readonly certainty: Certainty }[];
  /** New names whose record is probably about to be created, with the time of their first unconfirmed order. */
  readonly postponed: readonly CertificateEntry[];
}

/** Confirmed names come first. A failed check only slows a name's orders down. */
export function planOrders(due: readonly CertificateEntry[], facts: OrderFacts): OrderPlan {
  const { entries, reachOf, isManaged, now } = facts;
  const isConfirmed = ({ host }: CertificateEntry): boolean => certaintyOf(reachOf(host)) === 'confirmed';
  const firstWaitMs = ({ host, issued, orderedAt, isUnconfirmed }: CertificateEntry): number => {
    if (issued !== null || orderedAt.length > 0 || isUnconfirmed) return 0;
    if (reachOf(host) === 'missing') return 15 * MINUTE;
    return isManaged(host) ? MINUTE / 2 : 0;
  };

  const confirmed = due.filter(isConfirmed).slice(0, ordersLeft(entries, now));
  const others = due.filter((entry) => !isConfirmed(entry) && isOrderDue(entry, now, 'unconfirmed'));
  const unconfirmed = others
    .filter((entry) => firstWaitMs(entry) === 0)
    .slice(0, Math.max(0, ordersLeft(entries, now, 'unconfirmed') - confirmed.length));
  return {
    orders: [
      ...confirmed.map((entry) => ({ entry, certainty: 'confirmed' as const })),
      ...unconfirmed.map((entry) => ({ entry, certainty: 'unconfirmed' as const })),
    ],
    postponed: others
      .filter((entry) => firstWaitMs(entry) > 0)
      .map((entry) => ({ ...entry, isUnconfirmed: true, retryAt: now + firstWaitMs(entry) })),
  };
}

/** An order counts as failed from its start, so that a controller that keeps crashing stays within the limits too. */
export function withOrderBegun(
  entry: CertificateEntry,
  now: number,
  certainty: Certainty = 'confirmed',
): CertificateEntry {
  const isUnconfirmed = certainty === 'unconfirmed';
  const pauses = isUnconfirmed ? UNCONFIRMED_PAUSES : PAUSES;
  const failures = entry.isUnconfirmed && !isUnconfirmed ? 0 : entry.failures;
  return {
    ...entry,
    orderedAt: [...entry.orderedAt.filter((at) => at > now - ACCOUNT_ORDERS.periodMs), now],
    failures: failures + 1,
    retryAt: now + (pauses[Math.min(failures, pauses.length - 1)] ?? HOUR),
    isUnconfirmed,
  };
}

export const withIssued = (entry: CertificateEntry, issued: StoredCertificate, now: number): CertificateEntry => ({
  ...entry,
  issued: { ...issued, server: entry.server },
  issuedAt: [...entry.issuedAt.filter((at) => at > now - WEEK), now],
  failures: 0,
  retryAt: 0,
  error: null,
});

export const withOrderFailed = (entry: CertificateEntry, error: string, limitedUntil: number): CertificateEntry => ({
  ...entry,
  error: error.slice(0, 300),
  retryAt: Math.max(entry.retryAt, limitedUntil),
  limitedUntil,
});

/** A name without a route keeps its valid certificate, because its stack may be deployed again. */
export const isObsolete = ({ issued, orderedAt, retryAt }: CertificateEntry, now: number): boolean =>
  now > Math.max(issued?.notAfter ?? 0, retryAt, ...orderedAt.map((at) => at + WEEK));
