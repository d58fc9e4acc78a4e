/**
 * Every call an agent answers: the contract between agents and operators. The plane says what it leans on, `roles` is
 * the authorization table (checked in one place, rpc/authorize.ts; src/swarm-agent/README.md shows the same table and a test
 * compares them cell by cell).
 *
 * - `node`: answered by the agent that is asked, quorum or not.
 * - `cluster`: needs the managers' quorum. Any manager takes the call and passes it to the leader, one hop. A `write`
 * ends acknowledged (a
 *   result), refused (any error but the next) or unknown (`outcome_unknown`); a repeat with the same request id is
 * harmless.
 * - `join`: the one call without a client certificate (ALPN `belt-join/1`).
 */
import * as v from 'valibot';

import { BACKUP_CALLS } from './backup-calls.ts';
import { changedReply, emptyObject, type CallSpec } from './call-spec.ts';
import { CERTIFICATE_CALLS } from './certificate-calls.ts';
import { DATA_CALLS } from './data-calls.ts';
import { ENGINE_CALLS } from './engine-calls.ts';
import { JOURNAL_CALLS } from './journal-calls.ts';
import { MEMBER_CALLS } from './member-calls.ts';
import { METRICS_CALLS } from './metrics-calls.ts';
import { NETWORK_CALLS } from './network-calls.ts';
import { NODE_CALLS } from './node-calls.ts';
import {
  Availability,
  JoinReply,
  JoinRequest,
  LabelKey,
  Labels,
  NodeRef,
  NodeRole,
  NodeRow,
  SwarmStatus,
  TrustedRoots,
} from '../../schemas/shapes.ts';
import { PROXY_CALLS } from './proxy-calls.ts';
import { RELAY_CALLS } from './relay-calls.ts';
import { CONFLICT_CALLS } from './conflict-calls.ts';

export { CALLERS, type Caller, type Plane } from './call-spec.ts';

const oneNode = v.object({ node: NodeRef });

/** The table. `keys` and `forward` carry secrets or another caller's name, so that only managers may use them. */
export const CALLS = {
  ...NODE_CALLS,
  'cluster.nodes': {
    plane: 'cluster',
    roles: ['operator', 'reader', 'manager', 'deployer'],
    write: false,
    params: emptyObject,
    result: v.object({ nodes: v.array(NodeRow) }),
    does: 'list nodes',
  },
  'cluster.status': {
    plane: 'cluster',
    roles: ['operator', 'reader', 'manager'],
    write: false,
    params: emptyObject,
    result: SwarmStatus,
    does: 'get the leader, quorum, Raft statistics and warnings',
  },
  'token.show': {
    plane: 'cluster',
    roles: ['operator'],
    write: false,
    params: v.object({ role: NodeRole }),
    result: v.object({ token: v.string() }),
    does: 'get the join token for a role',
  },
  'token.rotate': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ role: NodeRole }),
    result: v.object({ token: v.string() }),
    does: 'rotate the join token for a role',
  },
  'nodes.label': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ node: NodeRef, set: v.optional(Labels, {}), unset: v.optional(v.array(LabelKey), []) }),
    result: changedReply,
    does: 'set and remove labels',
  },
  /** A label holds only the end of a longer name, which could be the end of another volume's. */
  'volumes.pin': {
    plane: 'cluster',
    roles: ['deployer'],
    write: true,
    params: v.object({
      node: NodeRef,
      volumes: v.pipe(v.array(v.pipe(v.string(), v.regex(/^(\/.{0,4095}|.{1,99})$/))), v.maxLength(64)),
    }),
    result: changedReply,
    does: 'pin volumes that have no node yet',
  },
  'nodes.availability': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ node: NodeRef, availability: Availability }),
    result: changedReply,
    does: 'set availability to active, pause or drain',
  },
  /**
   * Answers when the role is recorded; the node follows by itself. `cluster.nodes` shows `becoming` until it is done.
   */
  'nodes.promote': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: oneNode,
    result: changedReply,
    does: 'promote a worker to manager',
  },
  /** Refused (`refused`) where the managers left would have no reachable quorum, unless `force`. */
  'nodes.demote': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ node: NodeRef, force: v.optional(v.boolean(), false) }),
    result: changedReply,
    does: 'demote a manager to worker',
  },
  /** Ends when the manager leads, or another than the one that did. */
  'nodes.lead': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: oneNode,
    result: changedReply,
    does: 'transfer leadership',
  },
  /**
   * Takes the node out of Raft and of the node list and revokes its certificates. An absent node is `changed: false`. A
   * node that is `ready` is  refused unless `force` or `leaving` (its own `node.leave` follows).
   */
  'nodes.remove': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ node: NodeRef, leaving: v.optional(v.boolean(), false), force: v.optional(v.boolean(), false) }),
    result: changedReply,
    does: 'remove a node from the cluster',
  },
  ...JOURNAL_CALLS,
  ...ENGINE_CALLS,
  ...BACKUP_CALLS,
  ...NETWORK_CALLS,
  ...CERTIFICATE_CALLS,
  ...MEMBER_CALLS,
  ...DATA_CALLS,
  ...PROXY_CALLS,
  ...CONFLICT_CALLS,
  ...METRICS_CALLS,
  ...RELAY_CALLS,
  /**
   * For a node that was off while the CA was replaced: the roots, and the old one's signature over the new. Nothing
   * here is secret.
   */
  roots: {
    plane: 'join',
    roles: ['none'],
    write: false,
    params: emptyObject,
    result: TrustedRoots,
    does: 'get the trusted root certificates, with the new root endorsed by the old one',
  },
  join: {
    plane: 'join',
    roles: ['none'],
    write: true,
    params: JoinRequest,
    result: JoinReply,
    does: 'exchange a join token for a node certificate',
  },
} as const satisfies Record<string, CallSpec>;

export type CallName = keyof typeof CALLS;
export type CallParams<N extends CallName> = v.InferInput<(typeof CALLS)[N]['params']>;
export type CheckedParams<N extends CallName> = v.InferOutput<(typeof CALLS)[N]['params']>;
export type CallResult<N extends CallName> = v.InferOutput<(typeof CALLS)[N]['result']>;

/** Whether `name` is a call of this release. */
export function isCallName(name: string): name is CallName {
  return Object.hasOwn(CALLS, name);
}
