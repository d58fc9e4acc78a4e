/**
 * Who this agent is: its key and certificate, the roots it trusts, the serials it refuses, and what it last knew of the
 * cluster.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';

import { factsOf, splitPem } from '../../certs/identity.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { CheckedParams } from '../protocol/calls.ts';
import type { MovedManager } from '../protocol/network-calls.ts';
import type { ManagerAddress, Membership } from '../../schemas/shapes.ts';
import { isPlausibleEpoch } from '../../schemas/plausible-epoch.ts';
import { digestOf } from '../protocol/membership-digest.ts';
import { isRevoked, type Revoked } from '../../schemas/revoked.ts';
import type { Credentials, PeerIdentity, PeerRole } from '../transport/tls-identity.ts';
import type { AgentConfig } from './config.ts';
import { type Endpoints, endpointsOf, withEndpoints, withOwnEndpoint } from './endpoints.ts';
import { type AgentFiles, readText, writeText, type NodeFile } from './files.ts';
import { isCallersOwn } from '../../certs/profiles.ts';

/** The certificate in use, read once. */
export interface OwnCertificate {
  readonly pem: string;
  readonly role: PeerRole;
  /** Node id, or the machine's name before it is a node. */
  readonly name: string;
  readonly serial: string;
  /** ms since 1970. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** Revocations that a machine keeps: as many as the CA signs for at once. */
export const REVOKED_MAX = 50_000;

/** Key, certificate or address (`credentials`), the roots alone, or what is revoked. */
type Changed = 'credentials' | 'roots' | 'revoked';

export class AgentIdentity {
  readonly files: AgentFiles;
  #config: AgentConfig;
  #endpoints: Endpoints | null;
  readonly #changed: Array<(what: Changed) => void> = [];
  #key: string;
  #certificate: OwnCertificate;
  #roots: readonly string[];
  readonly #now: () => number;
  /** Until when each entry matters, ms since 1970. */
  #revoked: ReadonlyMap<string, number>;
  #node: NodeFile | null;

  /**
   * Reads everything. `now`: ms since 1970. Throws `BeltError`: `no_agent`, `config`, `state_damaged`, `certificate`.
   */
  constructor(files: AgentFiles, now: () => number) {
    this.files = files;
    this.#now = now;
    this.#endpoints = files.endpoints();
    this.#config = withOwnEndpoint(files.config(), this.#endpoints);
    const { key, cert, roots } = files.credentials();
    this.#key = key;
    this.#certificate = this.#read(cert);
    this.#roots = splitPem(roots);
    this.#revoked = new Map(files.revoked());
    this.#node = files.node();
  }

  get config(): AgentConfig {
    return this.#config;
  }
  get key(): string {
    return this.#key;
  }
  get certificate(): OwnCertificate {
    return this.#certificate;
  }
  get roots(): readonly string[] {
    return this.#roots;
  }
  get node(): NodeFile | null {
    return this.#node;
  }
  get managers(): readonly MovedManager[] {
    return withEndpoints(this.#node?.membership.managers ?? [], this.#endpoints);
  }
  /** The manager at the address that an operator told last, where that replaces this one. */
  whereIs(manager: ManagerAddress): ManagerAddress {
    return withEndpoints([manager], this.#endpoints)[0] ?? manager;
  }
  get role(): 'machine' | 'worker' | 'manager' {
    const { role } = this.#certificate;
    return this.#node === null || isCallersOwn(role) ? 'machine' : role;
  }
  /** What counts no more, to be asked with `isRevoked`. */
  get revoked(): Pick<ReadonlySet<string>, 'has'> {
    return this.#revoked;
  }
  /** The same, each with the time until which it matters. */
  get revocations(): readonly Revoked[] {
    return [...this.#revoked];
  }
  /** The revision up to which managers of that epoch have told this node what is revoked. */
  revokedUpTo(epoch: number): number {
    const { membership } = this.#node ?? {};
    return membership?.epoch === epoch ? membership.revoked.upTo : 0;
  }

  /** What TLS shows and trusts; the roots follow the certificate, so that a joiner sees the one its token names. */
  credentials(): Credentials {
    return {
      key: this.#key,
      cert: [this.#certificate.pem.trim(), ...this.#roots.map((root) => root.trim())].join('\n'),
      ca: this.#roots,
    };
  }

  onChange(handler: (what: Changed) => void): void {
    this.#changed.push(handler);
  }

  /** Judges another's certificate beyond what TLS does. Throws `BeltError('certificate')`. */
  readonly identify = (certificate: X509Certificate): PeerIdentity => {
    const read = factsOf(certificate);
    if (read.cluster !== this.config.clusterId)
      throw new BeltError(
        'certificate',
        `The certificate of ${read.role} ${read.name} belongs to another cluster (${read.cluster})`,
      );
    if (isRevoked(this.#revoked, read))
      throw new BeltError('certificate', `The certificate ${read.serial} of ${read.role} ${read.name} is revoked`, {
        hint: 'Get a new certificate with belt certs renew (machines) or belt certs operator.',
      });
    return { cluster: read.cluster, role: read.role, name: read.name, serial: read.serial };
  };

  /** Reads key, certificate and configuration anew: after bootstrap has brought others. */
  reload(): void {
    this.#config = withOwnEndpoint(this.files.config(), this.#endpoints);
    const { key, cert, roots } = this.files.credentials();
    this.#certificate = this.#read(cert);
    this.#key = key;
    this.#roots = splitPem(roots);
    this.#tell('credentials');
  }

  /** Takes addresses that an operator tells, durably. True where one is news. */
  move(told: CheckedParams<'node.endpoints'>): boolean {
    const config = this.files.config();
    const endpoints = endpointsOf(told, config, this.#node?.membership.managers ?? []);
    if (JSON.stringify(endpoints) === JSON.stringify(this.#endpoints)) return false;
    this.files.saveEndpoints(endpoints);
    this.#endpoints = endpoints;
    this.#config = withOwnEndpoint(config, endpoints);
    this.#tell('credentials');
    return true;
  }

  /**
   * Takes a certificate for the key we hold, with what the cluster says of us. Durable when it returns. The certificate
   * is written last, as it is what makes the role: after a crash in between the old role stands, and whatever led here
   * is done again.
   */
  become(certificate: string, membership: Membership): void {
    const read = this.#read(certificate);
    if (read.role !== 'manager' && read.role !== 'worker')
      throw new BeltError('certificate', `Expected a manager or worker certificate, but received role ${read.role}`);
    const { paths } = this.files;
    if (this.#certificate.role === 'machine') writeText(paths.machineCert, this.#certificate.pem);
    const news = this.#takeRevoked(membership.revoked.entries);
    const known = this.#withoutNews(membership);
    this.#saveNode({ version: 1, id: read.name, membership: known, generation: membership.generation }, true);
    writeText(paths.roots, membership.roots);
    this.#roots = splitPem(membership.roots);
    writeText(paths.cert, certificate);
    this.#certificate = read;
    this.files.remove(paths.join);
    this.#tell('credentials');
    if (news) this.#tell('revoked');
  }

  /** Takes news of the cluster, of older ones the revocations alone. True when something changed. */
  learn(told: Membership): boolean {
    const node = this.#node;
    if (node === null || told.epoch < node.membership.epoch) return false;
    if (!isPlausibleEpoch(node.membership.epoch, told.epoch)) return false;
    // Before it is written down up to where they are known.
    if (this.#takeRevoked(told.revoked.entries)) this.#tell('revoked');
    const isOlder = told.epoch === node.membership.epoch && told.version < node.membership.version;
    const membership = { ...(isOlder ? node.membership : told), revoked: this.#withoutNews(told).revoked };
    if (isLasting(node.membership, membership)) {
      this.#node = { ...node, membership };
      return membership.mesh !== node.membership.mesh;
    }
    this.#saveNode({ ...node, membership }, false);
    if (membership.roots !== node.membership.roots) {
      writeText(this.files.paths.roots, membership.roots);
      this.#roots = splitPem(membership.roots);
      this.#tell('roots');
    }
    return true;
  }

  /** Refuses these too. True where one is news. */
  refuse(entries: readonly Revoked[]): boolean {
    const changed = this.#takeRevoked(entries);
    if (changed) this.#tell('revoked');
    return changed;
  }

  /** Trusts these roots (PEM) from now on. */
  trust(roots: readonly string[]): void {
    writeText(this.files.paths.roots, roots.join(''));
    this.#roots = roots;
    this.#tell('roots');
  }

  /** Forgets the membership: a machine by the certificate given, where that is one for our key, else by bootstrap's. */
  leave(given?: string): void {
    const { paths } = this.files;
    const isOurs = given !== undefined && this.#read(given).role === 'machine' && isFor(this.#key, given);
    const machine = isOurs ? given : readText(paths.machineCert);
    if (machine === null)
      throw new BeltError('no_agent', `${paths.machineCert} is missing`, {
        hint: cmd`belt bootstrap ${this.config.machine}`,
      });
    writeText(paths.cert, machine);
    for (const path of [paths.node, paths.join]) this.files.remove(path);
    this.#node = null;
    this.#certificate = this.#read(machine);
    this.#tell('credentials');
  }

  #read(pem: string): OwnCertificate {
    const x509 = new X509Certificate(pem);
    const { cluster, role, name, serial } = factsOf(x509);
    if (cluster !== this.config.clusterId)
      throw new BeltError(
        'certificate',
        `The agent's certificate belongs to cluster ${cluster}, but its configuration is for cluster ${this.config.clusterId}`,
      );
    return { pem, role, name, serial, notBefore: x509.validFromDate.getTime(), notAfter: x509.validToDate.getTime() };
  }

  #saveNode(node: NodeFile, synced: boolean): void {
    this.files.saveNode(node, { synced });
    this.#node = node;
  }

  /** What was revoked stays so until it has run out: no list takes anything back. */
  #takeRevoked(entries: readonly Revoked[]): boolean {
    const news = entries.filter(([who, until]) => (this.#revoked.get(who) ?? 0) < until);
    if (news.length === 0) return false;
    const now = this.#now();
    const all = [...new Map([...this.#revoked, ...news])].filter(([, until]) => until > now).slice(-REVOKED_MAX);
    this.files.saveRevoked(all);
    this.#revoked = new Map(all);
    return true;
  }

  /** What is kept of a membership: up to which revision its revocations are known, not they themselves. */
  #withoutNews(membership: Membership): Membership {
    const { after, upTo } = membership.revoked;
    const known = this.revokedUpTo(membership.epoch);
    return { ...membership, revoked: { after: 0, upTo: after <= known ? Math.max(known, upTo) : known, entries: [] } };
  }

  #tell(what: Changed): void {
    for (const handler of this.#changed) handler(what);
  }
}

const isFor = (key: string, certificate: string): boolean =>
  new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key));

/**
 * Whether nothing has changed that is worth a write to the disk. The revision of the mesh's members is not: each node
 * that joins changes it on thousands, and every start asks for them anew.
 */
function isLasting(before: Membership, now: Membership): boolean {
  // Lists are long, and mostly the same object: thousands hear several times a second.
  const isShared = before.managers === now.managers && before.roots === now.roots;
  const textOf = ({ role, generation, mesh, ...common }: Membership): string =>
    `${role} ${generation} ${mesh !== undefined} ${digestOf(isShared ? { ...common, managers: [], roots: '' } : common)}`;
  return textOf(before) === textOf(now);
}
