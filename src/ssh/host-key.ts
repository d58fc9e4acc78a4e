/**
 * Host keys: how they are written down, and whether one that a machine shows is acceptable. Pure. belt pins whole keys,
 * not fingerprints, so that a pin can be compared byte for byte and printed the way `ssh-keyscan` prints it.
 */
import { hash } from 'node:crypto';
import { BeltError, cmd } from '../errors.ts';

/** A host key as a machine showed it. */
export interface HostKey {
  /** `ssh-ed25519`, `ecdsa-sha2-nistp256`, `ssh-rsa` … */
  readonly type: string;
  /** One line as in `known_hosts` without the host: `ssh-ed25519 AAAA…`. This is what is pinned. */
  readonly openssh: string;
  /** `SHA256:…` without padding, as OpenSSH prints it. */
  readonly fingerprint: string;
}

/**
 * What is known of a machine's key before the first byte: the keys it may show (OpenSSH lines; a comment after the key
 * is ignored), or nothing yet, in which case the key seen is reported and the caller pins it.
 */
export type HostKeyPolicy = { readonly pinned: readonly string[] } | 'first-sight';

/** Reads the wire form of a public key (RFC 4253, 6.6: a string with the type, then the type's own fields). */
export function hostKeyOf(blob: Buffer): HostKey {
  const length = blob.length >= 4 ? blob.readUInt32BE(0) : 0;
  if (length === 0 || length > 64 || blob.length < 4 + length)
    throw new BeltError('unreachable', 'The host key is not a valid public key');
  const type = blob.subarray(4, 4 + length).toString('latin1');
  const digest = hash('sha256', blob, 'base64').replace(/=+$/, '');
  return { type, openssh: `${type} ${blob.toString('base64')}`, fingerprint: `SHA256:${digest}` };
}

/** Reads an OpenSSH public key line, with or without a comment. Throws `config` where it is none. */
export function parseHostKey(line: string): HostKey {
  const [type, base64] = line.trim().split(/\s+/);
  const blob = Buffer.from(base64 ?? '', 'base64');
  const key = blob.length > 4 ? tryHostKey(blob) : undefined;
  if (key === undefined || key.type !== type) {
    throw new BeltError('config', `Invalid OpenSSH public key: ${JSON.stringify(line.slice(0, 40))}`, {
      hint: "Use the format that ssh-keyscan prints, such as 'ssh-ed25519 AAAA...'.",
    });
  }
  return key;
}

/** Whether `seen` is among these OpenSSH lines, which may have comments. */
export const isPinned = (lines: readonly string[], seen: HostKey): boolean =>
  lines.some((line) => line.trim().split(/\s+/, 2).join(' ') === seen.openssh);

export class HostKeyChanged extends BeltError {
  readonly seen: HostKey;

  constructor(seen: HostKey, message: string, details: ConstructorParameters<typeof BeltError>[2]) {
    super('host_key_changed', message, details);
    this.seen = seen;
  }
}

/**
 * Throws `host_key_changed` when `seen` is none of the pinned keys. Says what was pinned, what was seen, and the way
 * out.
 */
export function checkHostKey(policy: HostKeyPolicy, seen: HostKey, machine: string): void {
  if (policy === 'first-sight') return;
  const pinned = policy.pinned.map(parseHostKey);
  if (pinned.some((key) => key.openssh === seen.openssh)) return;
  const known = pinned.map((key) => `${key.type} ${key.fingerprint}`).join(' or ') || 'none';
  throw new HostKeyChanged(
    seen,
    `The host key of ${machine} has changed: got ${seen.type} ${seen.fingerprint}, expected ${known}. ` +
      `This could be a man-in-the-middle attack. If ${machine} was rebuilt, accept the new key.`,
    { machine, hint: cmd`belt bootstrap --accept-new-host-key ${machine}` },
  );
}

/**
 * Algorithms to offer for the host key: those of the pinned types first, so that a server with several shows the pinned
 * one.
 */
export function hostKeyAlgorithms(policy: HostKeyPolicy): string[] {
  if (policy === 'first-sight') return [...ALGORITHMS.keys()];
  const types = new Set(policy.pinned.map((line) => parseHostKey(line).type));
  const entries = [...ALGORITHMS];
  return [...entries.filter(([, type]) => types.has(type)), ...entries.filter(([, type]) => !types.has(type))].map(
    ([name]) => name,
  );
}

/** Signature algorithm → key type, in the order of preference. SHA-1 signatures (`ssh-rsa`) are not offered. */
const ALGORITHMS: ReadonlyMap<string, string> = new Map([
  ['ssh-ed25519', 'ssh-ed25519'],
  ['ecdsa-sha2-nistp256', 'ecdsa-sha2-nistp256'],
  ['ecdsa-sha2-nistp384', 'ecdsa-sha2-nistp384'],
  ['ecdsa-sha2-nistp521', 'ecdsa-sha2-nistp521'],
  ['rsa-sha2-512', 'ssh-rsa'],
  ['rsa-sha2-256', 'ssh-rsa'],
]);

function tryHostKey(blob: Buffer): HostKey | undefined {
  try {
    return hostKeyOf(blob);
  } catch {
    return undefined;
  }
}

/** What is said where a host key is believed because it is the first. */
export function firstSight(machine: string, { type, fingerprint }: Pick<HostKey, 'type' | 'fingerprint'>): string {
  return `${machine}: pinned SSH host key ${type} ${fingerprint} on first connection. To verify it, run on the machine: ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`;
}

/** Checks the key that a server shows during a handshake, and keeps what came of it. */
export class HostKeyCheck {
  readonly #policy: HostKeyPolicy;
  readonly #name: string;
  readonly #revoked: readonly string[];
  seen: HostKey | undefined;
  refusal: unknown;

  constructor(policy: HostKeyPolicy, name: string, revoked: readonly string[] = []) {
    this.#revoked = revoked;
    this.#policy = policy;
    this.#name = name;
  }

  readonly verify = (blob: Buffer): boolean => {
    try {
      this.seen = hostKeyOf(blob);
      if (this.#revoked.includes(this.seen.openssh))
        throw new BeltError(
          'host_key_changed',
          `${this.#name} presents the revoked host key ${this.seen.fingerprint}`,
          {
            hint: 'Ask its administrator to replace the host key.',
          },
        );
      checkHostKey(this.#policy, this.seen, this.#name);
      return true;
    } catch (error) {
      this.refusal = error;
      return false;
    }
  };
}
