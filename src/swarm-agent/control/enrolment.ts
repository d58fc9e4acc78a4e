/**
 * How nodes get in and stay in: the join, the renewal of certificates, the keys of a manager and its entry into Raft.
 */
import { X509Certificate } from 'node:crypto';

import { loadAuthority, signKey, type Authority, type IssuedCertificate } from '../../certs/authority.ts';
import { keyOfCsr } from '../../certs/csr.ts';
import { factsOf, signedByOne } from '../../certs/identity.ts';
import { caDigest, formatToken, newSecret, parseToken, sameSecret } from '../../certs/join-token.ts';
import type { CertifiedLocation } from '../../certs/location-extension.ts';
import { BeltError, cmd } from '../../errors.ts';
import { revokedText, signAsCa, type SignaturePurpose } from '../protocol/ca-signature.ts';
import { nodeIdOf } from '../identity/certificates.ts';
import { REVOKED_MAX } from '../identity/identity.ts';
import type { Clock } from '../../concurrency/clock.ts';
import type { CallResult } from '../protocol/calls.ts';
import { nodeCertificate } from '../store/changes.ts';
import type { Change, NewNode } from '../store/commands.ts';
import type { AuthorityRecord, NodeRecord, TokenRecord } from '../store/records.ts';
import type { Sealer } from '../store/sealer.ts';
import type { CallerIdentity } from '../rpc/authorize.ts';
import { requireHostPort } from '../../net/addresses.ts';
import type { Write } from './cluster-calls.ts';
import type { RaftGroup } from '../member/group.ts';
import { decideWrite } from './decide-write.ts';
import { machineCertificateChanges, verifiedJoiner } from './joiner.ts';
import type { Memberships } from './memberships.ts';
import { Renewals } from './renewals.ts';
import { revokedNews } from './view.ts';
import { ifUnchanged, writeUntilAccepted } from './write-for-node.ts';
import { revokedNode } from '../../schemas/revoked.ts';
import type { JoinReply, JoinRequest, Membership, NodeRole, RevokedWord } from '../../schemas/shapes.ts';
import type { PendingCertificates } from './pending-certificates.ts';

/** What the sealed secrets of the state are bound to. */
export const AUTHORITY_PURPOSE = 'authority';
const tokenPurpose = (role: NodeRole): string => `token/${role}`;
/** Gives the role another join token. */
export const newToken = (sealer: Sealer, role: NodeRole): Change => ({
  type: 'token.rotate',
  role,
  secret: sealer.seal(tokenPurpose(role), newSecret()),
});

export interface EnrolmentOptions {
  readonly clock: Clock;
  readonly group: RaftGroup;
  readonly sealer: Sealer;
  readonly memberships: Pick<Memberships, 'now'>;
  readonly statusOf: (id: string) => 'ready' | 'down' | 'unknown';
  /** How long certificates of nodes live, ms. */
  readonly lifetimeMs: () => number;
  readonly pending: PendingCertificates;
}

export class Enrolment {
  readonly #options: EnrolmentOptions;
  readonly #renewals = new Renewals();
  /** Opened once, not for each of thousands that join. */
  readonly #secrets = new WeakMap<TokenRecord, string>();
  #ca: { readonly revision: number; readonly authority: Authority } | null = null;

  constructor(options: EnrolmentOptions) {
    this.#options = options;
  }

  /**
   * The answer to a join token: a role certificate, and the node in the state. A repeat with the same key and nonce is
   * the same node. Leader only.
   */
  async join(request: JoinRequest, write: Write): Promise<JoinReply> {
    const { group } = this.#options;
    const { id, already, certificate, change } = await decideWrite(group, () => this.#admitted(request));
    await (change === null ? group.read() : group.write(write.request, change, write.first));
    return { id, already, certificate, membership: this.#membership(id, 0), leader: group.id };
  }

  /** What is to be written for a joiner, if anything, and its certificate. Throws where it may not join. */
  #admitted(request: JoinRequest): { id: string; already: boolean; certificate: string; change: Change | null } {
    const { group, clock } = this.#options;
    const role = this.#roleOf(request.token);
    const cluster = this.#clusterId();
    const { tables } = group.state;
    const view = { cluster, tables, roots: this.#authority().roots, nowMs: clock.now() };
    const { key, digest, machine, place } = verifiedJoiner(request, view);
    const id = nodeIdOf(cluster, key, request.nonce);
    const before = tables.nodes.get(id);
    if (before === undefined && tables.revocations.has(revokedNode(id)))
      throw new BeltError('certificate', `Node ${id} was removed, so ${request.name} must join as a new node`);
    if (before !== undefined) {
      const { pem } = this.#certificateFor(before, key);
      return { id, already: true, certificate: pem, change: this.#recorded(new X509Certificate(pem)) };
    }
    const replaced = this.#replaced(request.name);
    const issued = this.#sign(key, role, id, request.name, request.address);
    const changes: Change[] = [
      ...replaced,
      { type: 'node.add', node: newNode(id, role, request, place, issued) },
      ...machineCertificateChanges(machine, id, digest),
    ];
    return { id, already: false, certificate: issued.certificate, change: { type: 'all', changes } };
  }

  /**
   * A certificate for the caller, of the role it shall have: a new one where it is due, else the last again. Needs the
   * keys and the state, no quorum. Throws `refused` where the caller asks too often.
   */
  renew(csr: string, caller: CallerIdentity): CallResult<'member.renew'> {
    const { group, pending } = this.#options;
    const key = keyOfCsr(csr);
    const node = group.state.tables.nodes.get(caller.name);
    if (node === undefined)
      throw new BeltError('certificate', `Node ${caller.name} is unknown to this manager`, { retryable: true });
    const { pem, isNew } = this.#certificateFor(node, key);
    if (isNew) pending.add(pem);
    return { certificate: pem, membership: this.#membership(node.id) };
  }

  /** A new certificate where one is due, else the last again. Throws `refused` where the node asks too often. */
  #certificateFor(node: NodeRecord, key: Buffer): { pem: string; isNew: boolean } {
    const { tables } = this.#options.group.state;
    const now = this.#options.clock.now();
    const root = this.#authority().roots[0]!;
    const again = this.#renewals.check(node, key, tables, root, now);
    if (again !== null) return { pem: again, isNew: false };
    const issued = this.#sign(key, node.role, node.id, node.name, node.address);
    this.#renewals.add(node.id, { ...issued, key, role: node.role, root, at: now }, tables);
    return { pem: issued.certificate, isNew: true };
  }

  /**
   * Writes down what {@link renew} of any manager has signed; of a node that was removed meanwhile it is revoked with
   * that already. Leader only.
   */
  async issued(certificate: string): Promise<{ changed: boolean }> {
    const { group } = this.#options;
    const decide = (): Change | null => this.#recorded(new X509Certificate(certificate));
    return { changed: await writeUntilAccepted(group, () => decideWrite(group, decide)) };
  }

  /** What is to be written of a node's certificate; null where the state has it, or it is none of this cluster's. */
  #recorded(x509: X509Certificate): Change | null {
    const { tables } = this.#options.group.state;
    const { serial, fingerprint, role, name, notAfter } = factsOf(x509);
    const known = tables.certificates.has(serial);
    if (known || (role !== 'manager' && role !== 'worker') || !signedByOne(x509, this.#authority().roots)) return null;
    const node = tables.nodes.get(name);
    // With its node all that it was ever given is revoked, this one included.
    if (node === undefined)
      return tables.revocations.has(revokedNode(name)) ? null : { type: 'node.revoke', node: name };
    // Signed just before a new root or another role took over: worth listing, but the node still has to come for the
    // one it shall have.
    const isCurrent = node.role === role && signedByOne(x509, this.#authority().roots.slice(0, 1));
    // `node.certificate` records the role that the node has when the entry is applied.
    return isCurrent
      ? ifUnchanged(node, [{ type: 'node.certificate', node: node.id, certificate: { serial, fingerprint, notAfter } }])
      : {
          type: 'certificate.issued',
          certificate: { serial, name, role, fingerprint, issuedAt: x509.validFromDate.getTime(), notAfter },
        };
  }

  /** One step of a manager's way into Raft; the reconciler does the next when it has caught up. Leader only. */
  async enter(address: string, caller: CallerIdentity): Promise<{ voter: boolean; epoch: number }> {
    const { group } = this.#options;
    await group.read();
    const node = group.state.tables.nodes.get(caller.name);
    if (node?.role !== 'manager')
      throw new BeltError('forbidden', `Node ${caller.name} is not recorded as a manager`, {
        hint: cmd`belt swarm promote`,
      });
    const member = group.status().membership.members.find(({ id }) => id === caller.name);
    if (member === undefined) await group.change({ kind: 'add', id: caller.name, address });
    else if (member.address !== address) await group.change({ kind: 'address', id: caller.name, address });
    return { voter: member?.voter ?? false, epoch: group.epoch };
  }

  /** The join token of a role, for the root that signs now. */
  token(role: NodeRole): string {
    const record = this.#options.group.state.tables.tokens.get(role);
    if (record === undefined)
      throw new BeltError('failed', `The cluster has no ${role} token`, {
        hint: cmd`belt swarm token ${role} --rotate`,
      });
    return formatToken({
      caDigest: caDigest(this.#authority().roots[0]!),
      secret: this.#secretOf(record),
    });
  }

  #secretOf(record: TokenRecord): string {
    const secret = this.#secrets.get(record) ?? this.#options.sealer.open(tokenPurpose(record.role), record.secret);
    this.#secrets.set(record, secret);
    return secret;
  }

  /** The old certificates of a manager that is a worker now, once it has shown its new one. */
  async forgetManagerCertificates(id: string): Promise<void> {
    const { group, clock } = this.#options;
    await writeUntilAccepted(group, () => {
      const { tables } = group.state;
      const node = tables.nodes.get(id);
      if (node?.role !== 'worker') return null;
      const changes = tables
        .certificatesOf(id)
        .filter((one) => one.role === 'manager' && one.revokedAt === null && one.notAfter > clock.now())
        .map(({ serial, notAfter }): Change => ({ type: 'certificate.revoke', serial, notAfter }));
      // After a new promotion, the node may receive one of these certificates again.
      return changes.length === 0 ? null : ifUnchanged(node, changes);
    });
  }

  /** The CA's signature over `text`, base64 (protocol/ca-signature.ts). */
  sayAsCa(purpose: SignaturePurpose, text: string): string {
    return signAsCa(this.#signer().key, purpose, text);
  }

  /** For machines that no manager tells: brought by operators, believed by the signature. */
  revokedWord(): RevokedWord {
    const { group, clock } = this.#options;
    const { entries } = revokedNews(group.state, 0, clock.now(), Infinity);
    const text = revokedText(this.#clusterId(), entries.slice(-REVOKED_MAX));
    return { text, word: this.sayAsCa('revoked', text) };
  }

  #roleOf(token: string): NodeRole {
    const { caDigest: digest, secret } = parseToken(token);
    const refuse = (why: string): BeltError =>
      new BeltError('bad_token', why, {
        hint: { commands: [cmd`belt swarm token worker`, cmd`belt swarm token manager`] },
      });
    if (digest !== caDigest(this.#authority().roots[0]!))
      throw refuse('The join token is for another cluster, or was issued before the CA was rotated');
    let role: NodeRole | null = null;
    for (const record of this.#options.group.state.tables.tokens.values())
      if (sameSecret(secret, this.#secretOf(record))) role = record.role;
    if (role === null) throw refuse('The join token is invalid or was rotated');
    return role;
  }

  /**
   * Of a machine that was made anew under its old name: the dead node gives way. A living one, or a manager that
   * counts, does not.
   */
  #replaced(name: string): Change[] {
    const { group, statusOf } = this.#options;
    const namesake = group.state.node(name);
    if (namesake === undefined) return [];
    const inRaft = group.status().membership.members.some(({ id }) => id === namesake.id);
    if (!inRaft && statusOf(namesake.id) === 'down') return [{ type: 'node.remove', node: namesake.id }];
    throw new BeltError(
      'refused',
      `${name} is already a node of this cluster (${namesake.id}) ${inRaft ? 'and a Raft member' : 'and may still be running'}`,
      {
        machine: name,
        hint: { commands: [cmd`belt swarm leave ${name}`], text: 'Remove the node, then join it again.' },
      },
    );
  }

  #sign(publicKey: Buffer, role: NodeRole, id: string, name: string, address: string): IssuedCertificate {
    const { clock, lifetimeMs } = this.#options;
    const identity = { cluster: this.#clusterId(), role, name: id };
    const hosts = [name, requireHostPort(address).host];
    return signKey(this.#signer(), publicKey, identity, { hosts, nowMs: clock.now(), lifetimeMs: lifetimeMs() });
  }

  /** The CA that signs now; its key is opened and parsed once for each change. */
  #signer(): Authority {
    const { revision, roots, key } = this.#authority();
    if (this.#ca?.revision !== revision)
      this.#ca = { revision, authority: loadAuthority(roots[0]!, this.#options.sealer.open(AUTHORITY_PURPOSE, key)) };
    return this.#ca.authority;
  }

  #authority(): AuthorityRecord {
    const { authority } = this.#options.group.state.tables;
    if (authority === null) throw new BeltError('no_quorum', 'This manager has not caught up yet', { retryable: true });
    return authority;
  }

  #clusterId(): string {
    return this.#options.group.state.tables.cluster?.id ?? '';
  }

  #membership(id: string, after?: number): Membership {
    const membership = this.#options.memberships.now().of(id, after);
    if (membership === null)
      throw new BeltError('certificate', `Node ${id} is unknown to this manager`, { retryable: true });
    return membership;
  }
}

function newNode(
  id: string,
  role: NodeRole,
  request: JoinRequest,
  place: CertifiedLocation,
  issued: IssuedCertificate,
): NewNode {
  const { name, address, engine, agentVersion } = request;
  const certificate = nodeCertificate(issued);
  return { id, name, role, address, ...place, engine, dockerId: null, agentVersion, certificate };
}
