/**
 * Encrypts the private keys of sites and of the ACME account. They are stored in belt's records, and their encryption
 * key in Docker's Swarm state. Tokens and read-only certificates can read neither, and a backup has both.
 */
import { createPublicKey, generateKeyPairSync, hash, X509Certificate } from 'node:crypto';
import type { EngineApi } from '../stacks/read-stack.ts';
import type { KeyPair } from '../../planning/domains/traefik.ts';
import type { RecordClient } from '../records/cluster-record.ts';
import type { Sealer } from '../../swarm-agent/store/sealer.ts';
import type { StoredCertificate } from '../../planning/domains/renewal.ts';
import { createSealer } from '../../swarm-agent/store/sealer.ts';
import { assert } from '../../errors.ts';
import { proxyKeysRecord } from './records.ts';
import { sharedKey } from '../stacks/objects.ts';

const KEY_CONFIG = 'belt-proxy-key';
const PURPOSE = 'site key';

export const newSiteKey = (): string =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();

/** RFC 7638. */
export function accountThumbprint(key: string): string {
  const { crv, kty, x, y } = createPublicKey(key).export({ format: 'jwk' });
  return hash('sha256', JSON.stringify({ crv, kty, x, y }), 'base64url');
}

export class KeyRing {
  readonly #sealer: Sealer;

  private constructor(sealer: Sealer) {
    this.#sealer = sealer;
  }

  /** Creates the encryption key if the swarm has none. */
  static async open(swarm: EngineApi): Promise<KeyRing> {
    return new KeyRing(createSealer(await sharedKey(swarm, KEY_CONFIG, true)));
  }

  encrypt({ chain, key }: KeyPair): StoredCertificate {
    const { validFrom, validTo } = new X509Certificate(chain);
    return {
      chain,
      key: this.#sealer.seal(PURPOSE, key),
      notBefore: Date.parse(validFrom),
      notAfter: Date.parse(validTo),
    };
  }

  /** Null after a restore without Docker's Swarm state, which had the encryption key. */
  decrypt(text: string | null | undefined): string | null {
    try {
      return text == null ? null : this.#sealer.open(PURPOSE, text as Parameters<Sealer['open']>[1]);
    } catch {
      return null;
    }
  }

  pairOf(stored: StoredCertificate | null | undefined): KeyPair | null {
    const key = this.decrypt(stored?.key);
    return stored == null || key === null ? null : { chain: stored.chain, key };
  }

  /** Returns the account's key, which it creates once, and the user's own certificate. */
  async keys(swarm: RecordClient, signal: AbortSignal): Promise<{ account: string; own: KeyPair | null }> {
    const stored = await proxyKeysRecord.merge(
      swarm,
      (keys) =>
        this.decrypt(keys.account) === null ? { ...keys, account: this.#sealer.seal(PURPOSE, newSiteKey()) } : keys,
      signal,
    );
    const account = this.decrypt(stored.account);
    assert(account !== null, 'the record has an account key that this ring can decrypt');
    return { account, own: this.pairOf(stored.own) };
  }
}

/** The names that the user's own certificate does not cover. */
export function uncoveredHosts(hosts: readonly string[], own: KeyPair | null): string[] {
  const certificate = own && new X509Certificate(own.chain);
  return hosts.filter((host) => certificate?.checkHost(host) === undefined);
}
