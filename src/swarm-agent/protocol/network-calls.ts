/** The calls about a machine's network: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { changedReply, emptyObject, type CallSpec } from './call-spec.ts';
import { MESH_PHASES } from '../../schemas/mesh-phase.ts';
import { Address, Count, Id, MachineName, type ManagerAddress, NodeRef, ShortText } from '../../schemas/shapes.ts';

/** The maximum number of addresses that one `node.reach` probes, all concurrently. */
export const REACH_MAX = 64;
/** The maximum number of probes in one `node.try`. */
export const TRIES_MAX = 2048;
/** The maximum number of source machines in one `node.watch`. */
export const WATCHED_MAX = 512;

const Ipv4 = v.pipe(v.string(), v.ipv4());
const Port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));
/** Payload of a datagram, bytes. */
const Size = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(9_000));
const Transport = v.picklist(['tcp', 'udp']);

/** The result of a probe. A UDP datagram that is accepted but not answered is also `silent`. */
export const AttemptOutcome = v.picklist(['open', 'refused', 'unreachable', 'no_route', 'stuck', 'silent']);
export type AttemptOutcome = v.InferOutput<typeof AttemptOutcome>;

export const NETWORK_CALLS = {
  /** A refused connection counts as reachable: the packet arrived, and no program needs to listen yet. */
  'node.reach': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({ addresses: v.pipe(v.array(Address), v.minLength(1), v.maxLength(REACH_MAX)) }),
    result: v.object({ unreached: v.array(v.object({ address: Address, why: ShortText })) }),
    does: 'list the addresses that the machine cannot reach over TCP',
  },
  /** `caller` is the operator's source address, as seen by the agent. */
  'node.network': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: v.object({
      caller: v.nullable(ShortText),
      interfaces: v.array(v.object({ name: ShortText, address: ShortText, prefix: Count, mtu: v.nullable(Count) })),
      routes: v.array(ShortText),
      /** The routes that do not lead into one of Docker's bridges. */
      externalRoutes: v.optional(v.array(ShortText)),
      /** The engine's advertised address. Null if the engine is in no swarm. */
      engine: v.optional(v.nullable(ShortText), null),
      /** The addresses that the engine would use if it joined now. */
      wanted: v.optional(
        v.object({ advertise: ShortText, listen: v.optional(ShortText), dataPath: v.optional(ShortText) }),
      ),
    }),
    does: "get the machine's interfaces, routes and Docker Engine address",
  },
  'node.rekey': {
    plane: 'node',
    roles: ['operator'],
    write: true,
    params: emptyObject,
    result: changedReply,
    does: "rotate the machine's mesh key",
  },
  /**
   * `tls` performs a handshake, whose packets are full-size. `udp` sends one unfragmented datagram of each size, and
   * gets a reply only from a closed port. `sends` is the largest unfragmented packet, in bytes.
   */
  'node.try': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({
      tries: v.pipe(
        v.array(
          v.object({
            kind: v.picklist(['tcp', 'tls', 'udp']),
            address: Address,
            sizes: v.optional(v.pipe(v.array(Size), v.maxLength(8)), []),
          }),
        ),
        v.maxLength(TRIES_MAX),
      ),
    }),
    result: v.object({ outcomes: v.array(AttemptOutcome), sends: v.optional(v.array(v.nullable(Count)), []) }),
    does: 'probe addresses over TCP, TLS and UDP, with small and full-size packets',
  },
  /** Counts packets until `node.watched` is called, for at most a minute. `why` is the reason if counting fails. */
  'node.watch': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({
      from: v.pipe(v.array(Ipv4), v.maxLength(WATCHED_MAX)),
      ports: v.pipe(v.array(v.object({ protocol: Transport, port: Port })), v.maxLength(8)),
    }),
    result: v.object({ why: v.nullable(ShortText) }),
    does: 'start counting packets from these addresses to these ports',
  },
  /** `arrived` counts packets that reached the machine, and `admitted` those that passed its host firewall. */
  'node.watched': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: emptyObject,
    result: v.object({
      seen: v.array(v.object({ from: ShortText, protocol: Transport, port: Count, arrived: Count, admitted: Count })),
    }),
    does: 'get the packet counts since `node.watch`',
  },
  /** A manager's override applies until the cluster reports a different address for that manager. */
  'node.endpoints': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({
      /** The agent's own address, `host:port`. */
      address: Address,
      publicIpv4: v.nullable(Ipv4),
      managers: v.pipe(v.array(v.object({ id: Id, address: Address, privateIpv4: v.nullable(Ipv4) })), v.maxLength(64)),
    }),
    result: changedReply,
    does: 'update the addresses of the agent and its managers',
  },
  /** `subnet` is the mesh subnet for a cluster that has never had a mesh. */
  'mesh.phase': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ phase: v.picklist(MESH_PHASES), subnet: v.optional(ShortText) }),
    result: changedReply,
    does: 'migrate Docker Engines to or from the mesh',
  },
  /** Returns once the engine is no longer a Swarm manager. The node then rejoins by itself, with a new Swarm ID. */
  'nodes.move': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ node: NodeRef }),
    result: changedReply,
    does: "rejoin a node's Docker Engine to the swarm at its current address",
  },
  'nodes.place': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({
      node: NodeRef,
      address: Address,
      publicIpv4: v.nullable(Ipv4),
      privateIpv4: v.nullable(Ipv4),
      /** The network of the private address. Unchanged if omitted. */
      network: v.exactOptional(v.nullable(v.pipe(v.string(), v.maxLength(512)))),
    }),
    result: changedReply,
    does: "record a node's current addresses",
  },
  /** `of`: the name of a node that was removed. Refused while a node has that address. */
  'nodes.inherit': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ name: MachineName, of: MachineName }),
    result: changedReply,
    does: "reserve a removed node's mesh address for another name",
  },
  'nodes.release': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ node: NodeRef, agentVersion: ShortText }),
    result: changedReply,
    does: "record a node's agent version",
  },
} as const satisfies Record<string, CallSpec>;

/** A manager with an operator's address override. `was` is the address that the cluster still has. */
export type MovedManager = ManagerAddress & { readonly was?: string | undefined };
