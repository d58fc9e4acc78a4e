/** The calls that members of the cluster make to each other: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { Assignment, EngineReport } from './engine-report.ts';
import { changedReply, emptyObject, type CallSpec } from './call-spec.ts';
import { MeshUpdate, MeshReport } from './mesh-report.ts';
import { Address, Count, Epoch, Id, ManagerAddress, Membership, Pem, ShortText } from '../../schemas/shapes.ts';

export const MEMBER_CALLS = {
  /** Renews a node's certificate for its desired role. Any manager with the CA key answers, even without quorum. */
  'member.renew': {
    plane: 'node',
    roles: ['manager', 'worker'],
    write: false,
    params: v.object({ csr: Pem }),
    result: v.object({ certificate: Pem, membership: Membership }),
    does: "renew the caller's own certificate",
  },
  'member.membership': {
    plane: 'node',
    roles: ['manager', 'worker'],
    write: false,
    params: emptyObject,
    result: Membership,
    does: "get the caller's membership information",
  },
  /** Opens a worker's session: memberships down, heartbeats up. Managers other than the leader answer `leader`. */
  'member.session': {
    plane: 'cluster',
    roles: ['worker'],
    write: false,
    params: v.object({
      address: Address,
      agentVersion: ShortText,
      engine: v.picklist(['docker', 'none']),
      /** The epoch and revision of the last revocations that the worker received. */
      epoch: Epoch,
      revokedUpTo: Count,
      /** Workers always set it. Without it, a leader of 0.8.0 would send the whole membership after every change. */
      takesChanges: v.optional(v.boolean(), false),
    }),
    result: v.object({ leader: v.nullable(ManagerAddress) }),
    does: "open a worker's session to the leader",
  },
  /** The hex key that decrypts the state's secrets, including the CA key. Sent only between managers (mutual TLS). */
  'member.keys': {
    plane: 'node',
    roles: ['manager'],
    write: false,
    params: emptyObject,
    result: v.object({ sealKey: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)) }),
    does: 'get the encryption key for secrets, for a new manager',
  },
  /** Records a certificate that a manager signed on its own, possibly while there was no quorum. */
  'member.issued': {
    plane: 'cluster',
    roles: ['manager'],
    write: true,
    params: v.object({ certificate: Pem }),
    result: changedReply,
    does: 'record a renewed certificate',
  },
  /** A manager of this epoch asks to join Raft, first as a learner. It repeats the call until the answer is `voter`. */
  'member.enter': {
    plane: 'cluster',
    roles: ['manager'],
    write: true,
    params: v.object({ address: Address, epoch: v.optional(Epoch, 0) }),
    result: v.object({ voter: v.boolean(), epoch: Epoch }),
    does: 'add a manager to Raft',
  },
  'member.spot': {
    plane: 'cluster',
    roles: ['manager', 'worker'],
    write: true,
    params: v.object({ evicted: v.boolean() }),
    result: changedReply,
    does: "label the caller's own node as spot, and drain it before its eviction",
  },
  /** After a rebuild, the leader tells a manager that was offline to stop and rejoin these managers. */
  'member.recall': {
    plane: 'node',
    roles: ['manager'],
    write: false,
    vouched: true,
    params: v.object({
      epoch: Epoch,
      managers: v.pipe(v.array(Address), v.minLength(1), v.maxLength(64)),
      /** The CA's signature over both fields (protocol/ca-signature.ts), for recipients that do not know the caller. */
      word: v.optional(ShortText),
    }),
    result: changedReply,
    does: 'rejoin the managers of a newer epoch',
  },
  /** After a restore, the replaced machine knows none of the managers, so the CA signs for its node ID. */
  'member.fence': {
    plane: 'node',
    roles: ['manager'],
    write: false,
    vouched: true,
    params: v.object({ signature: ShortText }),
    result: changedReply,
    does: 'stop the tasks of a machine that a relocation has replaced',
  },
  /** Reports a node's engine status. The leader responds with an action: create, join or leave the swarm. */
  'engine.report': {
    plane: 'cluster',
    roles: ['manager', 'worker'],
    write: false,
    params: EngineReport,
    result: Assignment,
    does: "report the state of the caller's Docker Engine and get its assignment",
  },
  /** Reports the caller's mesh key. Returns the caller's address and the member changes that it lacks. */
  'mesh.report': {
    plane: 'cluster',
    roles: ['manager', 'worker'],
    write: false,
    params: MeshReport,
    result: MeshUpdate,
    does: "report the caller's mesh key and get its address and peers",
  },
  /** Forwards a cluster call to the leader, which checks the original caller's role again. */
  forward: {
    plane: 'cluster',
    roles: ['manager'],
    write: true,
    params: v.object({
      call: ShortText,
      params: v.unknown(),
      request: Id,
      caller: v.object({
        role: v.picklist(['operator', 'reader', 'deployer', 'manager', 'worker', 'none']),
        name: ShortText,
      }),
      /** The caller's source address, as seen by the forwarding manager. */
      from: v.optional(v.nullable(ShortText), null),
    }),
    result: v.unknown(),
    does: 'forward a call to the leader',
  },
} as const satisfies Record<string, CallSpec>;
