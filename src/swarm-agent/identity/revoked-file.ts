/** `revoked.json` as text: the certificates and nodes that an agent rejects. */
import * as v from 'valibot';

import { refuseNewerFormat } from '../../files/format-version.ts';
import { Revoked } from '../../schemas/revoked.ts';

const VERSION = 2;

/**
 * Agents of 0.2.0 require a list of pairs, and do not start otherwise. They read this header as an expired revocation
 * of serial 0, which no certificate has, so an agent can be rolled back.
 */
const HEADER = ['0', 0, { version: VERSION }] as const;

/** Version 1 lists serial numbers without an expiry, so they are kept until no certificate can be valid any more. */
const BareSerial = v.pipe(
  Revoked.items[0],
  v.transform((serial): Revoked => [serial, Date.UTC(2100, 0)]),
);

const Entries = v.array(v.union([Revoked, BareSerial]));

export function encodeRevoked(entries: readonly Revoked[]): string {
  return `${JSON.stringify([HEADER, ...entries])}\n`;
}

/** The entries in the parsed content of `file`. Throws `state_newer`, or a `ValiError` for invalid content. */
export function decodeRevoked(value: unknown, file: string): Revoked[] {
  refuseNewerFormat(Array.isArray(value) ? value[0]?.[2] : value, VERSION, file);
  return v.parse(Entries, value).filter(([who]) => who !== HEADER[0]);
}
