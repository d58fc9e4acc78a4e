/** Limits what a deploy token does with the cluster lease (swarm/records/lease.ts). Times are the leader's. Pure. */
import * as v from 'valibot';

/**
 * Tokens together hold the lease for at most `holdMs`, and must then leave it available for `pauseMs`. An unreleased
 * lease becomes available after `expiresMs`.
 */
export const TOKEN_LEASE = { holdMs: 30 * 60_000, pauseMs: 60_000, expiresMs: 90_000 } as const;

const short = v.pipe(v.string(), v.maxLength(256));
const Wanted = v.object({
  hostname: short,
  pid: v.number(),
  startTime: short,
  computer: short,
  since: short,
  free: v.boolean(),
});
const Stored = v.object({
  who: v.string(),
  free: v.boolean(),
  renewedAt: v.optional(v.number()),
  /** Since when only tokens have held it. An operator's write drops this key. */
  tokensSince: v.optional(v.number()),
});

/** The text to store when token `who` writes `wanted` over `stored`, or why it may not. */
export function tokenLease(
  who: string,
  wanted: string,
  stored: string | null,
  now: number,
): { readonly text: string } | { readonly denied: string } {
  const next = v.safeParse(v.pipe(v.string(), v.parseJson(), Wanted), wanted);
  const last = v.safeParse(v.pipe(v.string(), v.parseJson(), Stored), stored ?? '{"who":"","free":true}');
  if (!next.success || !last.success) return { denied: 'the lease record is invalid' };
  const { free, renewedAt = now, tokensSince } = last.output;
  const isOwn = !free && last.output.who === who;
  const availableMs = now - renewedAt - (free ? 0 : TOKEN_LEASE.expiresMs);
  if (!isOwn && (next.output.free || (!free && availableMs < 0)))
    return { denied: 'the token does not hold the lease' };
  const since = availableMs >= TOKEN_LEASE.pauseMs ? now : (tokensSince ?? now);
  if (!next.output.free && now - since >= TOKEN_LEASE.holdMs)
    return {
      denied: `deploy tokens have held the cluster lease for ${TOKEN_LEASE.holdMs / 60_000} minutes, and must leave it to others for a minute`,
    };
  return {
    text: JSON.stringify({
      ...next.output,
      who,
      folder: 'token',
      command: 'deploy',
      renewedAt: now,
      tokensSince: since,
    }),
  };
}

export function holdsLease(who: string, stored: string | null, now: number): boolean {
  const last = v.safeParse(v.pipe(v.string(), v.parseJson(), Stored), stored);
  return (
    last.success &&
    last.output.who === who &&
    !last.output.free &&
    now - (last.output.renewedAt ?? 0) < TOKEN_LEASE.expiresMs
  );
}
