/** Proves an engine's Swarm node ID by signing the leader's challenge with the engine's Swarm key. Pure. */
import { createPrivateKey, sign, verify, X509Certificate } from 'node:crypto';

import { splitPem } from '../../certs/identity.ts';
import type { EngineProof } from '../protocol/engine-report.ts';

/** The claim that a belt node's engine has this Swarm node ID, addressed to the leader that issued the nonce. */
export interface NodeClaim {
  readonly cluster: string;
  readonly node: string;
  readonly dockerId: string;
  readonly nonce: string;
}

/** Returns the text to sign, which is bound to belt, the cluster, the node and the nonce. */
export function proofText({ cluster, node, dockerId, nonce }: NodeClaim): string {
  return `belt: this engine is mine\n${JSON.stringify([cluster, node, dockerId, nonce])}`;
}

/** Signs in base64, or returns null for an autolocked or invalid key. PEM parsers reject swarmkit's extra headers. */
export function signWithEngineKey(keyPem: string, text: string): string | null {
  const [, label = '', body = ''] =
    /-----BEGIN ((?:EC )?PRIVATE KEY)-----\r?\n([^-]*)-----END/.exec(withoutHeaders(keyPem)) ?? [];
  if (body === '') return null;
  try {
    const key = createPrivateKey(`-----BEGIN ${label}-----\n${body}-----END ${label}-----\n`);
    return sign('sha256', Buffer.from(text), key).toString('base64');
  } catch {
    return null;
  }
}

function withoutHeaders(pem: string): string {
  return pem.replaceAll(/^[A-Za-z][A-Za-z-]*:.*\r?\n/gm, '').replaceAll(/^\r?\n/gm, '');
}

export interface ProvenSwarm {
  readonly swarmId: string;
  /** Docker's root certificates (PEM). There are two during a rotation of Docker's CA. */
  readonly trustRoot: string;
}

/** The tolerated clock skew between machines, in ms. swarmkit backdates its certificates by the same amount. */
const CLOCK_SKEW_MS = 3_600_000;
const ROLES = ['swarm-manager', 'swarm-worker'];

/** Returns why the proof is invalid, or null if it is valid. */
export function proofProblem(
  { certificate, signature }: EngineProof,
  claim: NodeClaim,
  { swarmId, trustRoot }: ProvenSwarm,
  now: number,
): string | null {
  try {
    const [leaf, ...intermediates] = splitPem(certificate).map((pem) => new X509Certificate(pem));
    if (leaf === undefined) return 'it presented no certificate';
    const roots = splitPem(trustRoot).map((pem) => new X509Certificate(pem));
    const issues = (ca: X509Certificate, one: X509Certificate): boolean =>
      ca.ca && one.checkIssued(ca) && one.verify(ca.publicKey);
    const issuers = [...roots, ...intermediates.filter((ca) => roots.some((root) => issues(root, ca)))];
    if (leaf.ca || !issuers.some((ca) => issues(ca, leaf))) return "its certificate is not signed by this swarm's CA";
    if (leaf.validToDate.getTime() + CLOCK_SKEW_MS < now || leaf.validFromDate.getTime() - CLOCK_SKEW_MS > now)
      return 'its certificate is expired or not yet valid';
    const subjectField = (field: string): string => new RegExp(`^${field}=(.*)$`, 'm').exec(leaf.subject)?.[1] ?? '';
    if (subjectField('O') !== swarmId || !ROLES.includes(subjectField('OU')))
      return 'its certificate belongs to another swarm';
    if (subjectField('CN') !== claim.dockerId) return `its certificate belongs to ${subjectField('CN')}`;
    const bytes = Buffer.from(proofText(claim));
    return verify('sha256', bytes, leaf.publicKey, Buffer.from(signature, 'base64'))
      ? null
      : 'its signature is invalid';
  } catch {
    return 'its certificate is malformed';
  }
}
