/** Finds secrets in a file's content. */
import { hash } from 'node:crypto';

/** No secret that {@link keyDigests} finds is longer. */
export const KEY_BYTES_MAX = 4200;

/** Most files have none of these, and the search for them is much faster than the expression. */
const MARKERS = ['KEY-', 'belt1_', 'BELT_INVITATION='];
const KEY =
  /KEY-----([\w\s+/=:,\\]{40,4096})-----END|(AGE-SECRET-KEY-1[0-9A-Z]{58}|belt1_[\w-]{40,4096}|BELT_INVITATION=[0-9a-f]{48})/g;

/** The digests of the keys, deploy tokens and invitations in `content`, even if they are indented or in a JSON string. */
export function keyDigests(content: Buffer): string[] {
  if (!MARKERS.some((marker) => content.includes(marker))) return [];
  return [...content.toString('latin1').matchAll(KEY)].map(([, pem, other = '']) =>
    hash('sha256', pem?.replace(/\\+[nr]|\s/g, '') ?? other),
  );
}
