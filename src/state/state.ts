/**
 * What belt remembers of a cluster. The cloud's own list wins over it; it is here so that intent outlives a crash and
 * names lead to ids.
 */
import * as v from 'valibot';

import { nameProblem } from '../range/names.ts';
import { compareNames } from '../range/compare-names.ts';

const text = v.string();
/** Who logs in, as it may stand in lines to type: a state file may have come with another user's project. */
const User = v.fallback(v.pipe(text, v.regex(/^(?!-)[^\s'"`$;|&<>()]*$/)), 'root');
const textOrNull = v.nullable(v.string());
const numberOrNull = v.nullable(v.number());
/** The same for an address: it becomes a line of OpenSSH's configuration, where another line may name a program. */
const Ipv4 = v.fallback(v.nullable(v.pipe(text, v.regex(/^\d{1,3}(\.\d{1,3}){3}$/))), null);

export const MachineRecord = v.object({
  name: text,
  driver: text,
  id: text,
  status: v.picklist(['new', 'active', 'off', 'error', 'unknown']),
  publicIpv4: Ipv4,
  privateIpv4: Ipv4,
  /** Of a host that has no IPv4 address. */
  hostName: v.fallback(v.optional(v.pipe(text, v.regex(/^[\w.:%-]+$/))), undefined),
  /** This and the next field are missing in files of 0.1. */
  network: v.optional(textOrNull, null),
  publicOnInterface: v.optional(v.nullable(v.boolean()), null),
  sshPort: v.number(),
  sshUser: User,
  memoryMb: numberOrNull,
  region: text,
  datacenter: text,
  image: textOrNull,
  size: text,
  spot: v.optional(v.boolean()),
  createdAt: textOrNull,
  tags: v.record(v.string(), v.string()),
});

const OrderRecord = v.object({
  id: text,
  driver: text,
  /** What was asked, in native terms; a repeat with the same asks is the same order. */
  type: text,
  memoryMb: numberOrNull,
  image: textOrNull,
  spot: v.boolean(),
  /** Put on each machine besides belt's own. */
  tags: v.optional(v.record(v.string(), v.string())),
  /** Machines not yet known to be made or refused. */
  machines: v.array(v.object({ name: text, region: text, zone: textOrNull, privateIpv4: v.optional(text) })),
  /** ISO 8601, UTC. */
  askedAt: text,
  /**
   * What the machines boot with, kept so that a repeat asks for the very same: the throw-away host key's public line,
   * and the user data.
   */
  contact: v.optional(v.object({ hostKey: text, userData: text })),
});

export const HostKeyRecord = v.object({
  /** OpenSSH public key lines that the machine may show. */
  keys: v.array(text),
  /** How the key came to be trusted: put there by belt's user data, told by the user, or seen first. */
  source: v.picklist(['injected', 'told', 'first-sight', 'bootstrap']),
  pinnedAt: text,
});

export const StateBody = v.object({
  cluster: v.object({ name: text, id: v.pipe(text, v.regex(/^[0-9a-f]{32}$/)), createdAt: text }),
  /** A name that no machine can have could not be typed, and shells would be offered it: `doctor` finds it. */
  machines: v.pipe(
    v.record(text, MachineRecord),
    v.transform((machines) =>
      Object.fromEntries(
        Object.entries(machines)
          .filter(([key, { name }]) => key === name && nameProblem(name) === null)
          // Folders learn the same machines in different orders.
          .sort(([a], [b]) => compareNames(a, b)),
      ),
    ),
  ),
  orders: v.record(text, OrderRecord),
  hostKeys: v.record(text, HostKeyRecord),
  /** Names whose destruction was asked and not yet confirmed by the cloud: name → driver and id. */
  removals: v.record(text, v.object({ driver: text, id: text, askedAt: text })),
  /** Rules for service ports that belt put in, as `tcp 80 0.0.0.0/0`: a firewall has no room for whose a rule is. */
  openedRules: v.optional(v.array(text), []),
  /** Nodes that had the label of `open_on` when the managers were last asked. */
  openNodes: v.optional(v.array(text), []),
  /** Machines that ran when another size was asked for, for which some clouds have them off: they are to run again. */
  resizing: v.optional(v.array(text), []),
  /** Whether the managers run the controller, as the cluster last reported. */
  hasController: v.optional(v.boolean()),
});

/** Mutable on purpose: {@link StateStore.change} is the one place that changes it. */
export type ClusterState = v.InferOutput<typeof StateBody>;
export type MachineRecord = v.InferOutput<typeof MachineRecord>;
export type OrderRecord = v.InferOutput<typeof OrderRecord>;
export type HostKeyRecord = v.InferOutput<typeof HostKeyRecord>;

export function emptyState(name: string, id: string, createdAt: string): ClusterState {
  const cluster = { name, id, createdAt };
  const lists = { openedRules: [], openNodes: [], resizing: [] };
  return { cluster, machines: {}, orders: {}, hostKeys: {}, removals: {}, ...lists };
}
