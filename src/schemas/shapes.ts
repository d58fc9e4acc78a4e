/**
 * The data that crosses the agent's API, as valibot schemas: checked where it arrives, typed where it is used. Objects
 * are open (an unknown key is dropped, not refused), so that two releases can run side by side.
 */
import * as v from 'valibot';

import { BackupStatus } from './backup-status.ts';
import { EngineSummary } from './engine-summary.ts';
import { EPOCH_MAX } from './plausible-epoch.ts';
import { RevocationDelta } from './revoked.ts';
import { NetworkStatus } from './mesh-phase.ts';
import { AgentProblem } from './agent-problem.ts';

/** The role of a node in the swarm. */
export const NodeRole = v.picklist(['manager', 'worker']);
export type NodeRole = v.InferOutput<typeof NodeRole>;
/** What a certificate of the cluster says its holder is; `machine` is a bootstrapped machine that is no node yet. */
export const CertificateRole = v.picklist(['operator', 'manager', 'worker', 'machine']);
/** Whether a node is given work; the words and the meaning are Docker's. */
export const Availability = v.picklist(['active', 'pause', 'drain']);
export type Availability = v.InferOutput<typeof Availability>;
export const EngineKind = v.picklist(['docker', 'none']);

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
/** How often a managers’ group was reformed. */
const epoch = v.pipe(count, v.maxValue(EPOCH_MAX));
/** Milliseconds as measured, with a fraction. */
const span = v.pipe(v.number(), v.minValue(0), v.maxValue(Number.MAX_SAFE_INTEGER));
/** A network's name: Azure's ids are paths. */
const longText = v.pipe(v.string(), v.maxLength(512));
const shortText = v.pipe(v.string(), v.maxLength(256));
/** ISO 8601, UTC. */
const time = v.pipe(v.string(), v.maxLength(40));
/** PEM text of one certificate, request or key; roots may be several in one text. */
const pem = v.pipe(v.string(), v.maxLength(32_768));

/** A machine name: what the ranges of the command line expand to. */
export const MachineName = v.pipe(
  v.string(),
  v.regex(/^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/i, 'must be a machine name'),
);
/** 32 lower-case hexadecimal digits. */
export const Id = v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/, 'must be an ID (32 hexadecimal digits)'));
/** A node by its machine name or by its id. */
export const NodeRef = MachineName;
/** `host:port` of an agent. */
export const Address = v.pipe(v.string(), v.regex(/^[^\s:]+:\d{1,5}$|^\[[0-9a-f:]+\]:\d{1,5}$/i, 'must be host:port'));
/** The most labels that a node can have. */
export const LABELS_MAX = 256;
/** As wide as the state's own limits, because labels that were set with docker are backed up and restored too. */
export const LabelKey = v.pipe(v.string(), v.regex(/^\P{Cc}{1,256}$/u, 'must be a label key'));
export const Labels = v.record(LabelKey, v.pipe(v.string(), v.maxLength(1024)));

/** A certificate signing request with the token that earns an answer. */
export const JoinRequest = v.object({
  token: v.pipe(v.string(), v.maxLength(256)),
  csr: v.pipe(v.string(), v.maxLength(4096)),
  /** The joiner's own until it is in: the node id is made of it and the key, so that a repeat is the same node. */
  nonce: Id,
  /** The certificate that bootstrap gave the joiner: name, address and place are the operator's word, not its own. */
  machine: v.pipe(v.string(), v.maxLength(8192)),
  name: MachineName,
  /** Where the joiner's own agent listens. */
  address: Address,
  agentVersion: shortText,
  engine: EngineKind,
});
export type JoinRequest = v.InferOutput<typeof JoinRequest>;

const managerEntries = { id: Id, name: MachineName, address: Address };
/** `near`: where members of its own network dial it. */
export const ManagerAddress = v.object({
  ...managerEntries,
  near: v.optional(v.nullable(v.object({ network: longText, address: Address })), null),
});
export type ManagerAddress = v.InferOutput<typeof ManagerAddress>;

/** What every member keeps of the cluster, and is told again whenever it changes. */
export const Membership = v.object({
  /** Grows with every change, so that an older one never replaces a newer. */
  version: count,
  managers: v.array(ManagerAddress),
  /** Roots to trust, PEM. */
  roots: pem,
  /** What is revoked and the node has not been told yet. */
  revoked: RevocationDelta,
  /** What this node shall be; where it differs from what it is, it fetches a certificate of that role. */
  role: NodeRole,
  /** Which root signs now, counted from 1: a certificate of an older generation is renewed soon. */
  generation: count,
  /** How many nodes there are: the more, the longer they wait before they all come back at once. */
  nodes: count,
  /** How often the managers' group was reformed (`node.reform`). */
  epoch,
  /** The revision of the mesh's members; not there: the cluster has no mesh. */
  mesh: v.optional(count),
});
export type Membership = v.InferOutput<typeof Membership>;

export const JoinReply = v.object({
  id: Id,
  already: v.boolean(),
  certificate: pem,
  membership: Membership,
  /** The manager that leads, where sessions are kept. */
  leader: v.optional(Id),
});
export type JoinReply = v.InferOutput<typeof JoinReply>;

export const StatedFacts = v.object({
  machine: MachineName,
  clusterId: shortText,
  nodeId: v.nullable(Id),
  role: v.picklist(['machine', 'worker', 'manager']),
  address: Address,
  datacenter: shortText,
  agentVersion: shortText,
  nodeVersion: shortText,
  hostname: shortText,
  os: shortText,
  kernel: shortText,
  arch: shortText,
  cpus: count,
  memoryMb: count,
  pid: count,
  startedAt: time,
  engine: EngineKind,
  engineVersion: v.nullable(shortText),
  certificate: v.object({ serial: shortText, role: CertificateRole, notBefore: time, notAfter: time }),
});
export type StatedFacts = v.InferOutput<typeof StatedFacts>;

/** How far a manager's log is, and what it takes on disk. */
const LogFigures = {
  /** How often the group was reformed; members of different epochs do not talk. */
  epoch,
  commitIndex: count,
  appliedIndex: count,
  lastIndex: count,
  logBytes: v.nullable(count),
  snapshotIndex: count,
  snapshotAgeMs: v.nullable(count),
};

/** This manager's own view of Raft; needs no quorum, so a rebuild can compare survivors by it. */
export const RaftView = v.object({
  state: v.picklist(['leader', 'follower', 'candidate', 'learner', 'stopped']),
  ...LogFigures,
  term: count,
  leader: v.nullable(Id),
  /** The term of the last entry; null from an agent that did not tell it yet. */
  lastTerm: v.optional(v.nullable(count), null),
  members: v.array(v.object({ ...managerEntries, voter: v.boolean(), datacenter: shortText })),
});
export type RaftView = v.InferOutput<typeof RaftView>;

/** Room for a node's state, bytes; `swarm`: Docker's own directory, `grown`: in a day, `snapshots`: in an hour. */
export const Storage = v.object({
  free: count,
  size: count,
  swarm: v.nullable(count),
  grown: count,
  snapshots: count,
  /** The bytes of container logs. Only measured on a disk that is almost full. */
  logs: v.optional(count),
  inodes: v.optional(v.object({ free: count, total: count })),
  isReadOnly: v.optional(v.boolean()),
});

export const Health = v.object({
  machine: MachineName,
  nodeId: v.nullable(Id),
  role: v.picklist(['machine', 'worker', 'manager']),
  /** Manager: its Raft; null on every other node. */
  raft: v.nullable(RaftView),
  /** Worker: the manager it holds a session to, null while it has none. */
  session: v.nullable(v.object({ manager: Id, sinceMs: count })),
  /**
   * The newest epoch of the managers' group that this node has heard of; Raft's own is older on a stale manager.
   */
  epoch: v.optional(epoch, 0),
  certificateExpires: time,
  /** Manager, where it was asked for: the hash of its state and the Raft index it is of. */
  state: v.optional(v.nullable(v.object({ index: count, hash: shortText })), null),
  /** What is wrong, one sentence each; empty when all is well. */
  problems: v.array(v.string()),
  /** The same as data. */
  reported: v.optional(v.array(AgentProblem), []),
  /** The newest level of the cluster's commands that the agent's release understands. */
  level: v.optional(count, 1),
  /** Manager: the block of the mesh's addresses; null where the cluster has no mesh. */
  mesh: v.optional(v.nullable(shortText), null),
  /** Null before the agent has looked. */
  storage: v.optional(v.nullable(Storage), null),
  /** Whether daemon.json lets container logs grow without a limit. Missing without an engine. */
  hasUnboundedLogs: v.optional(v.boolean()),
  /** This agent's version, or on a manager the oldest one of any node. Agents up to 0.8.0 do not send it. */
  oldestAgent: v.optional(shortText),
});
export type Health = v.InferOutput<typeof Health>;

/** A row of `belt swarm nodes`; the field names are a contract with scripts. */
export const NodeRow = v.object({
  name: MachineName,
  id: Id,
  dockerId: v.nullable(shortText),
  role: NodeRole,
  status: v.picklist(['ready', 'down', 'unknown']),
  availability: Availability,
  managerStatus: v.nullable(v.picklist(['leader', 'reachable', 'unreachable'])),
  datacenter: shortText,
  labels: v.record(v.string(), v.string()),
  engine: EngineKind,
  agentVersion: shortText,
  address: Address,
  joinedAt: time,
  /** Null on a node whose role and certificate agree; else the role it is on the way to. */
  becoming: v.nullable(NodeRole),
  /** How long the leader has not heard of it, ms at least: a new leader counts from its election. Null: not known. */
  silentMs: v.optional(v.nullable(span)),
  /** What Docker uses, where that is an address of the mesh. */
  nodeAddress: v.optional(v.nullable(shortText), null),
});
export type NodeRow = v.InferOutput<typeof NodeRow>;

export const ManagerRow = v.object({
  ...managerEntries,
  datacenter: shortText,
  status: v.picklist(['leader', 'reachable', 'unreachable']),
  /** A learner is still catching up and does not count. */
  voter: v.boolean(),
  matchIndex: v.nullable(count),
  /** Entries behind the leader's log. */
  lag: v.nullable(count),
  rttMs: v.nullable(span),
  lastContactMs: v.nullable(span),
});
export type ManagerRow = v.InferOutput<typeof ManagerRow>;

export const SwarmStatus = v.object({
  clusterId: shortText,
  leader: v.nullable(MachineName),
  term: count,
  managers: v.array(ManagerRow),
  workers: v.object({ ready: count, total: count }),
  quorum: count,
  reachable: count,
  tolerates: v.object({ nodes: count, datacenters: v.array(v.string()) }),
  warnings: v.array(v.string()),
  /** The same as data. */
  reported: v.optional(v.array(AgentProblem), []),
  /** Whether the engines' half of a rebuild is still to come by itself. */
  rebuilding: v.optional(v.boolean(), false),
  /** Whether Docker's swarm existed before belt. Missing after a restore. */
  adopted: v.optional(v.boolean()),
  network: v.optional(NetworkStatus, { kind: 'private', subnet: null }),
  /** Null unless a backup schedule of belt 0.8 or earlier is still stored. */
  backup: v.optional(v.nullable(BackupStatus), null),
  /** Null if no node has an engine. Missing if the leader has not seen Docker's list. */
  engines: v.optional(v.nullable(EngineSummary)),
  raft: v.object(LogFigures),
});
export type SwarmStatus = v.InferOutput<typeof SwarmStatus>;

/** The cluster as this node last knew it: no promise that it still is so. */
export const LastKnown = v.object({
  /** When this node was last sure of it (in contact with a leader), null if never. */
  asOf: v.nullable(time),
  nodes: v.array(NodeRow),
  managers: v.array(ManagerAddress),
});
export type LastKnown = v.InferOutput<typeof LastKnown>;

export const CertificateRow = v.object({
  serial: shortText,
  role: v.nullable(CertificateRole),
  /** Operator or machine name, or the node's; null where only the serial was ever known. */
  name: v.nullable(shortText),
  nodeId: v.nullable(Id),
  /** When the managers recorded it. Agents of belt 0.9 and earlier omit it. */
  issuedAt: v.optional(time),
  notAfter: time,
  revokedAt: v.nullable(time),
  /** The CA that signed it has been replaced: no node believes it any more. */
  caDropped: v.boolean(),
});
export type CertificateRow = v.InferOutput<typeof CertificateRow>;

/** What is revoked as the CA has signed for it (protocol/ca-signature.ts): it can be believed, whichever way it comes. */
export const RevokedWord = v.object({
  /** JSON: the cluster's id and the entries. */
  text: v.pipe(v.string(), v.maxLength(3_000_000)),
  /** The signature, base64. */
  word: shortText,
});
export type RevokedWord = v.InferOutput<typeof RevokedWord>;

export const TrustedRoots = v.object({
  roots: pem,
  /** Signature of the old root's key over the DER of the new root, base64; null when no rotation is under way. */
  endorsement: v.nullable(shortText),
});
export type TrustedRoots = v.InferOutput<typeof TrustedRoots>;

export const RotationStatus = v.object({
  phase: v.picklist(['none', 'trust', 'reissue', 'retire']),
  /** Nodes whose certificate the new root has signed, of all nodes. */
  renewed: count,
  total: count,
  /** Names of nodes that still hold a certificate of the old root. */
  waiting: v.array(MachineName),
  /** The CAs that the nodes trust, PEM. Agents of belt 0.9 and earlier omit it. */
  roots: v.optional(v.array(pem)),
});
export type RotationStatus = v.InferOutput<typeof RotationStatus>;

export { count as Count, epoch as Epoch, pem as Pem, shortText as ShortText, time as Time };
