/**
 * Decides which requests the dashboard answers. Loopback alone is no protection from other users or web pages.
 *
 * The browser is started with a single-use code instead of the token, because other users can read its command line. A
 * content security policy allows only the page's own files.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';

/** Any port is accepted, because `ssh -L` can forward from another one. DNS rebinding requires a foreign name. */
const LOOPBACK_HOST = /^(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?$/;

/** Sent with every response. The page loads only its own files, and cannot be framed or write markup from strings. */
export const SECURITY_HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'cache-control': 'no-store',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
} as const;

/** Whether a request is addressed to loopback and does not come from another site's page. */
export function isSameOrigin({ host = '', origin }: IncomingHttpHeaders): boolean {
  return LOOPBACK_HOST.test(host) && (origin === undefined || origin === `http://${host}`);
}

export const randomToken = (): string => randomBytes(24).toString('base64url');

/** The token is a header and not a cookie, because all ports of a host share their cookies. */
export function hasToken({ authorization = '' }: IncomingHttpHeaders, token: string): boolean {
  const [given, expected] = [Buffer.from(authorization), Buffer.from(`Bearer ${token}`)];
  return given.length === expected.length && timingSafeEqual(given, expected);
}
