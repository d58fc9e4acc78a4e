/** Shares TLS contexts between outgoing connections, because creating one takes a third as long as a handshake. */
import { createSecureContext, type SecureContext } from 'node:tls';

import { tlsTerms } from '../../certs/tls-terms.ts';

/** The client's credentials and trusted roots, in PEM. */
export interface Shown {
  /** Null presents no client certificate. */
  readonly identity: { readonly key: string; readonly cert: string } | null;
  /** If empty, TLS trusts no certificate and its verification result is meaningless. */
  readonly roots: readonly string[];
}

export class DialContext {
  #made: { readonly of: string; readonly context: SecureContext } | null = null;

  /** Returns a context. Reuses the previous one if the credentials and roots are unchanged. */
  of({ identity, roots }: Shown): SecureContext {
    const of = [identity?.key, identity?.cert, ...roots].join('\n');
    if (this.#made?.of === of) return this.#made.context;
    const context = createSecureContext({ ...identity, ca: [...roots], ...tlsTerms() });
    this.#made = { of, context };
    return context;
  }
}
