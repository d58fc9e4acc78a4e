/** Parses an SSH server's banner, version and algorithms (RFC 4253, 4.2 and 7.1) to explain a failure. Pure. */

/** Algorithms by purpose, in the sender's order of preference. */
export interface Offers {
  readonly kex: readonly string[];
  readonly hostKey: readonly string[];
  readonly cipher: readonly string[];
  readonly mac: readonly string[];
}

export interface Opening {
  /** Lines before the version, such as the server's reason for rejecting this client. */
  readonly lines: readonly string[];
  /** `SSH-2.0-…`. Null if the server sent no version. */
  readonly version: string | null;
  /** Null if the algorithm offer is missing or incomplete. */
  readonly offers: Offers | null;
}

/** The maximum number of bytes recorded. A version and the longest offers in use take 4 KB. */
export const OPENING_MAX = 16_384;

const KEXINIT = 20;
const COOKIE_BYTES = 16;

/** Reads the first bytes that a server sent. */
export function readOpening(bytes: Buffer): Opening {
  const text = bytes.toString('latin1');
  const at = /(^|\n)SSH-[^\n]*\n/.exec(text);
  const before = at === null ? text : text.slice(0, at.index + (at[1]?.length ?? 0));
  const lines = before.split(/\r?\n/).filter((line) => line.trim() !== '');
  if (at === null) return { lines, version: null, offers: null };
  const end = at.index + at[0].length;
  return { lines, version: at[0].trim(), offers: readOffers(bytes.subarray(end)) };
}

/** The name lists of a key exchange packet. */
function readOffers(packet: Buffer): Offers | null {
  if (packet.length < 6 + COOKIE_BYTES || packet[5] !== KEXINIT) return null;
  const lists: string[][] = [];
  let at = 6 + COOKIE_BYTES;
  while (lists.length < 6) {
    if (at + 4 > packet.length) return null;
    const length = packet.readUInt32BE(at);
    if (at + 4 + length > packet.length) return null;
    lists.push(
      packet
        .subarray(at + 4, at + 4 + length)
        .toString('latin1')
        .split(','),
    );
    at += 4 + length;
  }
  const [kex = [], hostKey = [], cipher = [], , mac = []] = lists;
  return { kex, hostKey, cipher, mac };
}

/** The name of each kind of algorithm in messages. */
const PURPOSES = { kex: 'key exchange', hostKey: 'host key', cipher: 'cipher', mac: 'MAC' } as const;

/** Authenticated ciphers, for which no MAC is negotiated. */
const AEAD_CIPHERS = /gcm@openssh\.com$|^chacha20-poly1305/;

export interface Mismatch {
  /** `key exchange`, `host key`, `cipher` or `MAC`. */
  readonly purpose: string;
  readonly theirs: readonly string[];
  readonly ours: readonly string[];
}

/** Returns the first kind for which client and server share no algorithm, or null if negotiation can succeed. */
export function mismatch(theirs: Offers, ours: Offers): Mismatch | null {
  const chosen = ours.cipher.find((name) => theirs.cipher.includes(name));
  for (const kind of ['kex', 'hostKey', 'cipher', 'mac'] as const) {
    if (kind === 'mac' && chosen !== undefined && AEAD_CIPHERS.test(chosen)) continue;
    if (!ours[kind].some((name) => theirs[kind].includes(name)))
      return { purpose: PURPOSES[kind], theirs: theirs[kind], ours: ours[kind] };
  }
  return null;
}

/** What OpenSSH sends in place of its version while it turns connections away. The line does not say for how long. */
export const isBusyLine = (line: string): boolean => /^(Not allowed at this time|Exceeded MaxStartups)/.test(line);
