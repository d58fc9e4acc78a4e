/**
 * A backup of the cluster plane: what the cluster knows of its nodes and certificates, and no secret. The CA's key is
 * the operator's own, and join tokens are made anew by a restore, so a thief who finds a backup can open nothing with
 * it.
 */
import * as v from 'valibot';

import { JournalEntry } from './journal-entry.ts';
import {
  Address,
  Availability,
  CertificateRole,
  Count,
  EngineKind,
  Epoch,
  Id,
  LabelKey,
  MachineName,
  NodeRole,
  Pem,
  ShortText,
  Time,
} from './shapes.ts';

/** Journal entries in a backup. */
export const JOURNAL_KEPT = 500;

const NullableText = v.nullable(ShortText);

export const BackupNode = v.object({
  id: Id,
  name: MachineName,
  role: NodeRole,
  availability: Availability,
  address: Address,
  publicIpv4: NullableText,
  privateIpv4: NullableText,
  /** Missing in backups of 0.1. */
  network: v.optional(v.nullable(v.pipe(v.string(), v.maxLength(512))), null),
  driver: NullableText,
  datacenter: NullableText,
  region: NullableText,
  size: NullableText,
  labels: v.record(LabelKey, v.pipe(v.string(), v.maxLength(1024))),
  engine: EngineKind,
  /** Its place in Docker's swarm, which a restore does not bring back. */
  dockerId: v.optional(NullableText, null),
  agentVersion: ShortText,
  certificate: v.nullable(v.object({ serial: ShortText, fingerprint: ShortText, notAfter: Count })),
  /** The digest of its machine's key and the serial of that one's certificate, which end with the node. */
  joinedWith: v.optional(v.object({ key: ShortText, serial: ShortText })),
});

/** Times of certificates are milliseconds since 1970. */
const BackupCertificate = v.object({
  serial: ShortText,
  name: NullableText,
  role: v.nullable(CertificateRole),
  fingerprint: NullableText,
  issuedAt: v.nullable(Count),
  notAfter: Count,
  revokedAt: v.nullable(Count),
});

export const Backup = v.object({
  clusterId: Id,
  clusterName: ShortText,
  /**
   * How often the managers were reformed, and the Raft index that the backup is of: of two backups the one with the
   * higher pair is the later.
   */
  epoch: Epoch,
  index: Count,
  takenAt: Time,
  /** The root that signs, PEM, counted from 1. */
  root: Pem,
  generation: Count,
  nodes: v.array(BackupNode),
  certificates: v.array(BackupCertificate),
  /** The mesh's block, and its addresses with the names that they belong to; null: the engines meet without one. */
  mesh: v.optional(v.nullable(v.object({ subnet: ShortText, kept: v.array(v.tuple([ShortText, MachineName])) })), null),
  /** What was chosen for overlay networks, should Docker's swarm be formed anew. */
  pools: v.optional(v.array(ShortText)),
  /** The newest journal entries, newest first. Missing in version 1. */
  journal: v.optional(v.pipe(v.array(JournalEntry), v.maxLength(JOURNAL_KEPT))),
});
export type Backup = v.InferOutput<typeof Backup>;
export type BackupNode = v.InferOutput<typeof BackupNode>;

const Name = v.pipe(v.string(), v.maxLength(256));
const Amount = v.pipe(v.number(), v.integer(), v.minValue(0));

/** The manager that Docker's Swarm state was copied from. The other nodes know that manager by its address. */
export const DockerFacts = v.object({
  machine: Name,
  /** The manager's id in Docker's swarm. */
  nodeId: Name,
  /** The address that it advertised, without a port. */
  address: v.pipe(v.string(), v.ip()),
  /** Whether Docker's autolock was enabled. If so, the directory is unusable without the unlock key. */
  locked: v.boolean(),
  /** How long its engine was frozen, ms. */
  frozenMs: Amount,
  /** The swarm's object counts. Null if the managers could not list the objects. */
  holds: v.nullable(v.object({ services: Amount, networks: Amount, configs: Amount, secrets: Amount })),
});
export type DockerFacts = v.InferOutput<typeof DockerFacts>;
