/** Shares TLS contexts between outgoing connections, because creating one takes a third as long as a handshake. */
import { createSecureContext, type SecureContext } from 'node:tls';

import { tlsSettings } from '../../certs/tls-settings.ts';

/** The client's credentials and trusted roots, in PEM. */
export interface DialCredentials {
  /** Null presents no client certificate. */
  readonly identity: { readonly key: string; readonly cert: string } | null;
  /** If empty, TLS trusts no certificate and its verification result is meaningless. */
  readonly roots: readonly string[];
}

export class DialContext {
  #cached: { readonly of: string; readonly context: SecureContext } | null = null;

  /** Returns a context. Reuses the previous one if the credentials and roots are unchanged. */
  of({ identity, roots }: DialCredentials): SecureContext {
    const of = [identity?.key, identity?.cert, ...roots].join('\n');
    if (this.#cached?.of === of) return this.#cached.context;
    const context = createSecureContext({ ...identity, ca: [...roots], ...tlsSettings() });
    this.#cached = { of, context };
    return context;
  }
}
