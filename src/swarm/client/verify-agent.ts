/** Checks that the other end of a TLS connection is the agent that was asked for. */
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

import { keyDigest, outOfTime } from '../../certs/identity.ts';
import { type Identity, isCallersOwn } from '../../certs/profiles.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Command } from '../../hint.ts';

/** What a certificate says its holder is (docs/internals/authorization.md). */
export interface CertificateIdentity extends Identity {
  /** Lower-case hex. */
  readonly serial: string;
  /** The certificate as DER. A parsed certificate takes too much memory to keep for thousands of machines. */
  readonly der?: Buffer;
}

/** Where an agent is, and who it must turn out to be. */
export interface AgentEndpoint {
  /** The machine's name: must stand among the names of the agent's certificate. */
  readonly machine: string;
  /** Accept any agent of the cluster. `machine` is then used only in messages. */
  readonly anyMachine?: boolean | undefined;
  /** `host:port`. */
  readonly address: string;
  /** Where known: the node id that a node's certificate must carry. */
  readonly nodeId?: string | undefined;
  /** The role its certificate must have, where only that one will do. */
  readonly role?: 'manager' | undefined;
  /** Its certificate may be revoked: for a node that was taken out while it was off, and is only told to forget. */
  readonly mayBeRevoked?: boolean | undefined;
  /** SHA-256 (hex) of the public key seen before: with it an expired server certificate is still accepted. */
  readonly pinnedKey?: string | undefined;
}

export interface AgentChecks {
  /** Reads the identity out of a certificate (src/certs); throws `BeltError('certificate')`. */
  readonly identify: (certificate: X509Certificate) => CertificateIdentity;
  /** Whether the operator's side knows the serial number (lower-case hex) as revoked. Default: none is. */
  readonly isRevoked?: ((serial: string) => boolean) | undefined;
}

function refusal(agent: AgentEndpoint, why: string, hint = cmd`belt certs renew ${agent.machine}`): BeltError {
  return new BeltError('certificate', `${agent.machine} (${agent.address}): ${why}`, {
    machine: agent.machine,
    hint,
  });
}

/** Why who answers, with a certificate of the cluster, is not who is asked; null where it is. */
export function misfitOf(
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

/** Who the other end of a TLS connection is. Throws `BeltError('certificate')` where it is not the agent asked for. */
export function judgeAgent(
  socket: TLSSocket,
  agent: AgentEndpoint,
  clusterId: string,
  { identify, isRevoked = () => false }: AgentChecks,
): CertificateIdentity {
  const identity = verifyAgent(socket, agent, clusterId, identify);
  const misfit = misfitOf(identity, agent, isRevoked);
  if (misfit !== null) throw refusal(agent, misfit);
  return identity;
}

function verifyAgent(
  socket: TLSSocket,
  agent: AgentEndpoint,
  clusterId: string,
  identify: AgentChecks['identify'],
): CertificateIdentity {
  const refuse = (why: string, hint?: Command): BeltError => refusal(agent, why, hint);
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) throw refuse('the agent presented no certificate');
  if (!socket.authorized) {
    const verdict = String(socket.authorizationError);
    if (verdict === 'CERT_NOT_YET_VALID')
      throw refuse(
        `the agent's certificate ${outOfTime(certificate, Date.now()) ?? 'is not valid yet'}`,
        cmd`belt ssh ${agent.machine} date -u`,
      );
    if (verdict !== 'CERT_HAS_EXPIRED')
      throw refuse(`the agent's certificate was not issued by this cluster's CA (${verdict})`);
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
