/** The calls that an agent answers itself, with or without quorum. Part of the table in `calls.ts`. */
import * as v from 'valibot';

import { Packed, RestoreParams } from './backup.ts';
import { changedReply, emptyObject, type CallSpec } from './call-spec.ts';
import {
  Address,
  Count,
  Epoch,
  StatedFacts,
  Health,
  LastKnown,
  NodeRole,
  Id,
  RaftView,
  RevokedWord,
  Time,
} from '../../schemas/shapes.ts';
import { EngineFacts } from '../../schemas/engine-facts.ts';

const Block = v.pipe(v.string(), v.maxLength(64));

export const NODE_CALLS = {
  'node.facts': {
    plane: 'node',
    roles: ['operator', 'reader', 'manager'],
    write: false,
    params: emptyObject,
    result: StatedFacts,
    does: 'get information about the machine and its agent',
  },
  /** `state` adds a hash of the manager's state, for drills. It blocks the manager, so never call it on a timer. */
  'node.health': {
    plane: 'node',
    roles: ['operator', 'reader', 'manager', 'deployer'],
    write: false,
    params: v.object({ state: v.optional(v.boolean(), false) }),
    result: Health,
    does: "get the agent's health and its view of Raft",
  },
  'node.metrics': {
    plane: 'node',
    roles: ['operator', 'reader'],
    write: false,
    params: emptyObject,
    result: v.object({ text: v.string() }),
    does: 'get metrics in the Prometheus text format',
  },
  'node.logs': {
    plane: 'node',
    roles: ['operator', 'reader'],
    write: false,
    params: v.object({ lines: v.optional(v.pipe(Count, v.maxValue(10_000)), 100) }),
    result: v.object({ lines: v.array(v.string()) }),
    does: "get the last lines of the agent's log",
  },
  'node.cluster': {
    plane: 'node',
    roles: ['operator', 'reader', 'deployer'],
    write: false,
    params: emptyObject,
    result: LastKnown,
    does: "get this node's last known cluster state",
  },
  /** Takes up to 10 s if the engine hangs. `facts` is null on a machine without an engine. */
  'node.engine': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: v.object({ facts: v.nullable(EngineFacts) }),
    does: "get the state of the machine's Docker Engine",
  },
  'node.reload': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: changedReply,
    does: 'reload the key, certificate and configuration',
  },
  /** For plain machines, which get no updates from managers. A node receives revocations with its membership. */
  'node.revoked': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: RevokedWord,
    result: changedReply,
    does: 'accept a revocation list signed by the CA',
  },
  'node.renew': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: v.object({ notAfter: Time }),
    does: 'renew the certificate now',
  },
  /** Creates the first manager, with the CA key that `belt-agent install-ca` installed over SSH. Idempotent. */
  'node.init': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    /** `pools` overrides Docker's address pools for overlay networks. `mesh` is the mesh's block, if there is one. */
    params: v.object({ pools: v.optional(v.pipe(v.array(Block), v.maxLength(8)), []), mesh: v.optional(Block) }),
    result: v.object({ id: Id, already: v.boolean() }),
    does: 'become the first manager of the cluster',
  },
  'node.join': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({
      managers: v.pipe(v.array(Address), v.minLength(1), v.maxLength(64)),
      token: v.pipe(v.string(), v.maxLength(256)),
      /** The cluster's node of this name, or null. An agent with another ID and no manager leaves first. */
      listed: v.optional(v.nullable(Id)),
    }),
    /** Returned once the node is a member: a worker has a session, and a manager is a voter. */
    result: v.object({ id: Id, role: NodeRole, already: v.boolean() }),
    does: 'join the cluster through these managers, in the role of the token',
  },
  /** Discards the Raft state of a stale or damaged manager, which rejoins as a learner with the same ID. */
  'node.rejoin': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({
      managers: v.pipe(v.array(Address), v.minLength(1), v.maxLength(64)),
      /** The address of the only remaining Swarm manager, to which a worker's engine is redirected. */
      engine: v.optional(v.pipe(v.string(), v.ipv4())),
      /** Makes a worker leave a leader that is still running. */
      force: v.optional(v.boolean(), false),
    }),
    result: v.object({ id: Id, role: NodeRole }),
    does: 'rejoin a rebuilt cluster with the same identity',
  },
  /** Follows `nodes.remove`. Wipes the node's role certificate, Raft files and keys, leaving a plain machine. */
  'node.leave': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({
      /** The machine's new certificate. Default: the certificate from bootstrap, even if that one is revoked. */
      certificate: v.optional(v.pipe(v.string(), v.maxLength(16_384))),
      /** Makes a worker refuse while its leader is running. */
      ifLeaderLost: v.optional(v.boolean(), false),
    }),
    result: changedReply,
    does: 'delete the cluster membership',
  },
  /**
   * Rebuilds with this manager as the only voter, keeping everything it has applied and logged. `epoch` is one more
   * than `node.health` reported, which makes a retry a no-op. `force` ignores any newer epoch it has seen.
   */
  'node.reform': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({ epoch: Epoch, force: v.optional(v.boolean(), false) }),
    result: v.object({ changed: v.boolean(), raft: RaftView }),
    does: 'become the only manager and keep the state',
  },
  /** Works without quorum too, but this manager's state may then lack the latest acknowledged writes. */
  'node.backup': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: v.object({ backup: v.string() }),
    does: "export this manager's cluster state, without secrets",
  },
  /** Runs the checks of `node.restore` and changes nothing. Called before a restore creates anything. */
  'node.restorable': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({ backup: Packed }),
    result: emptyObject,
    does: 'check that a restore from this backup can start or resume here',
  },
  /** As `node.init`, for a cluster whose managers are all gone. */
  'node.restore': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: RestoreParams,
    result: v.object({ id: Id, already: v.boolean() }),
    does: 'become the first manager of a cluster restored from a backup',
  },
} as const satisfies Record<string, CallSpec>;
