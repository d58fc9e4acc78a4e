/** The text of a deploy token: a key and certificate, the CA, and where the managers are. */
import { deflateSync, inflateSync } from 'node:zlib';
import * as v from 'valibot';
import { readPem } from '../../certs/authority.ts';
import { type CertificateFacts, factsOf } from '../../certs/identity.ts';
import { BeltError, cmd } from '../../errors.ts';
import { CLUSTER_NAME } from '../../state/find-home.ts';

const PREFIX = 'belt1_';

const TokenValue = v.object({
  cluster: v.pipe(v.string(), v.regex(CLUSTER_NAME)),
  key: v.string(),
  certificate: v.string(),
  roots: v.string(),
  /** The address of each manager, by name. */
  managers: v.record(v.string(), v.string()),
});
type TokenValue = v.InferOutput<typeof TokenValue>;

/** One line of characters that CI systems can mask. */
export const encodeToken = (value: TokenValue): string =>
  PREFIX + deflateSync(JSON.stringify(value)).toString('base64url');

/** Throws `config`, and never quotes the text. */
export function decodeToken(given: string): TokenValue & { readonly facts: CertificateFacts } {
  try {
    const text = given.trim();
    const packed = Buffer.from(text.startsWith(PREFIX) ? text.slice(PREFIX.length) : '', 'base64url');
    const value = v.parse(TokenValue, JSON.parse(inflateSync(packed, { maxOutputLength: 1 << 20 }).toString()));
    return { ...value, facts: factsOf(readPem(value.certificate)) };
  } catch {
    throw new BeltError('config', 'BELT_TOKEN is not a deploy token, or it is truncated', {
      hint: cmd`belt stack token --help`,
    });
  }
}
