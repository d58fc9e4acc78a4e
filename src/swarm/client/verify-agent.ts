/** Checks that the other end of a TLS connection is the agent that was asked for. */
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

import { keyDigest, outOfTime } from '../../certs/identity.ts';
import { type Identity, isCallersOwn } from '../../certs/profiles.ts';
import {
  BeltError,
  type BeltErrorDetails,
  cmd,
  failureIn,
  MANAGER_OF_OTHER_CA,
  UNVERIFIED_PEER,
} from '../../errors.ts';
import { otherClusterHint } from '../../bootstrap/foreign-hints.ts';
import type { HintInput } from '../../hint.ts';

/** The identity in a certificate (src/swarm-agent/README.md). */
export interface CertificateIdentity extends Identity {
  /** Lower-case hex. */
  readonly serial: string;
  /** The certificate as DER. A parsed certificate takes too much memory to keep for thousands of machines. */
  readonly der?: Buffer;
}

/** An agent's address and expected identity. */
export interface AgentEndpoint {
  /** The machine's name, which the agent's certificate must include. */
  readonly machine: string;
  /** Accept any agent of the cluster. `machine` is then used only in messages. */
  readonly anyMachine?: boolean | undefined;
  /** `host:port`. */
  readonly address: string;
  /** The node ID that a node's certificate must have, if known. */
  readonly nodeId?: string | undefined;
  /** The role that the certificate must have, if any. */
  readonly role?: 'manager' | undefined;
  /** Accept a revoked certificate. Only used to reset a node that was removed while it was off. */
  readonly mayBeRevoked?: boolean | undefined;
  /** The SHA-256 (hex) of the pinned public key. An expired server certificate with this key is still accepted. */
  readonly pinnedKey?: string | undefined;
}

export interface AgentChecks {
  /** Reads the identity from a certificate. Throws `BeltError('certificate')`. */
  readonly identify: (certificate: X509Certificate) => CertificateIdentity;
  /** Whether the serial number (lower-case hex) is in the local revocation list. Defaults to false. */
  readonly isRevoked?: ((serial: string) => boolean) | undefined;
}

function refusal(agent: AgentEndpoint, problem: string, details: BeltErrorDetails = {}): BeltError {
  return new BeltError('certificate', `${agent.machine} (${agent.address}): ${problem}`, {
    ...details,
    machine: agent.machine,
    hint: details.hint ?? cmd`belt certs renew ${agent.machine}`,
  });
}

/** Returns why a certificate of this cluster does not match the expected agent, or null if it matches. */
export function identityMismatch(
  { role, name, serial }: CertificateIdentity,
  { nodeId, role: wanted, mayBeRevoked }: AgentEndpoint,
  isRevoked: (serial: string) => boolean,
): string | null {
  if (mayBeRevoked !== true && isRevoked(serial))
    return `the agent's certificate (${role}, serial ${serial}) is revoked`;
  if (wanted !== undefined && role !== wanted) return `the agent is a ${role}, not a ${wanted}`;
  if (role !== 'machine' && nodeId !== undefined && name !== nodeId) return `the agent is node ${name}, not ${nodeId}`;
  return null;
}

/** Returns the TLS peer's identity. Throws `BeltError('certificate')` if the peer is not the expected agent. */
export function verifyAgent(
  socket: TLSSocket,
  agent: AgentEndpoint,
  clusterId: string,
  { identify, isRevoked = () => false }: AgentChecks,
): CertificateIdentity {
  const identity = verifyCertificate(socket, agent, clusterId, identify);
  const mismatch = identityMismatch(identity, agent, isRevoked);
  if (mismatch !== null) throw refusal(agent, mismatch);
  return identity;
}

/** The identity that an unverified certificate names, or null. Use the claim only to refuse an action. */
function claimOf(certificate: X509Certificate, identify: AgentChecks['identify']): CertificateIdentity | null {
  try {
    return identify(certificate);
  } catch (error) {
    failureIn(error);
    return null;
  }
}

function verifyCertificate(
  socket: TLSSocket,
  agent: AgentEndpoint,
  clusterId: string,
  identify: AgentChecks['identify'],
): CertificateIdentity {
  const refuse = (problem: string, hint?: HintInput): BeltError =>
    refusal(agent, problem, { hint, reason: UNVERIFIED_PEER });
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) throw refuse('the agent presented no certificate');
  if (!socket.authorized) {
    const verdict = String(socket.authorizationError);
    if (verdict === 'CERT_NOT_YET_VALID')
      throw refuse(`the agent's certificate ${outOfTime(certificate, Date.now()) ?? 'is not valid yet'}`, {
        commands: [cmd`belt exec ${agent.machine} -- date -u`, cmd`belt certs renew ${agent.machine}`],
        text: "If this computer's clock is behind, correct it. Otherwise a wrong clock has dated the certificate, so renew it.",
      });
    if (verdict !== 'CERT_HAS_EXPIRED') {
      const problem = `the agent's certificate was not issued by this cluster's CA (${verdict})`;
      const claim = claimOf(certificate, identify);
      // A renewal cannot help a host that another cluster has taken over.
      if (claim !== null && claim.cluster !== clusterId)
        throw refuse(`${problem}. It belongs to another cluster.`, otherClusterHint(agent.machine, claim.role));
      if (claim?.role !== 'manager') throw refuse(problem);
      const advice =
        'If a colleague has rotated the CA, import a new export. With root on a manager, use belt swarm adopt.';
      throw refusal(agent, `${problem}. ${advice}`, { reason: MANAGER_OF_OTHER_CA, hint: cmd`belt cluster import` });
    }
    if (keyDigest(certificate) !== agent.pinnedKey)
      throw refuse(
        `the agent's certificate expired on ${certificate.validTo} and its key does not match the pinned key`,
      );
  }
  const identity = identify(certificate);
  if (identity.cluster !== clusterId) throw refuse(`the agent belongs to cluster ${identity.cluster}`);
  if (isCallersOwn(identity.role)) throw refuse('the agent presented an operator certificate');
  if (agent.anyMachine !== true && certificate.checkHost(agent.machine, { subject: 'never' }) === undefined)
    throw refuse("the agent's certificate is for another machine");
  return identity;
}
