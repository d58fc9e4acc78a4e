/** What the cluster's CA signs during a bootstrap. */
import { X509Certificate } from 'node:crypto';

import { signCsr, signKey, type Authority } from '../certs/authority.ts';
import type { Role } from '../certs/profiles.ts';
import type { Machine } from '../machines/machine.ts';
import type { SignedIdentity } from './recorded-identity.ts';

/** Signs for the cluster: a request's key, or the key of a certificate that the CA gave before. Returns PEM. */
export interface Signer {
  /** A machine certificate for the key of a request. */
  signRequest(csr: string, machine: Machine): string;
  /** That identity, for the key of a certificate. */
  signAgain(certificate: string, identity: SignedIdentity, machine: Machine): string;
}

/**
 * Signs with the cluster's CA. `lifetimeMs`: of nodes' certificates, instead of the role's own; no agent renews a bare
 * machine's, so that keeps its own.
 */
export function authoritySigner(authority: Authority, now: () => number, lifetimeMs?: number): Signer {
  const options = (machine: Machine, role: Role) => ({
    hosts: [machine.name, machine.publicIpv4, machine.hostName ?? null, machine.privateIpv4].filter(
      (host) => host !== null,
    ),
    nowMs: now(),
    ...(role === 'machine' ? { place: machine } : {}),
    ...(lifetimeMs === undefined || role === 'machine' ? {} : { lifetimeMs }),
  });
  return {
    signRequest: (csr, machine) =>
      signCsr(
        authority,
        csr,
        { cluster: authority.cluster, role: 'machine', name: machine.name },
        options(machine, 'machine'),
      ).certificate,
    signAgain: (pem, { role, name }, machine) =>
      signKey(
        authority,
        new X509Certificate(pem).publicKey.export({ type: 'spki', format: 'der' }),
        { cluster: authority.cluster, role, name },
        options(machine, role),
      ).certificate,
  };
}
