/** The schema of the work that waits for a region. */
import * as v from 'valibot';

import { HostKeyRecord, MachineRecord } from './state.ts';

/**
 * The states of a lost machine. A state only ever changes to a later one.
 *
 * - `lost`: it may be running.
 * - `unlisted`: its cloud no longer lists it. A region that is recovering may list it again.
 * - `dormant`: it is off, but belt has not stopped its services. They would run if the cloud started it.
 * - `stopped`: its agent, controller and engine are stopped.
 * - `off`: belt has powered it off, and does so again whenever its cloud lists it as running.
 * - `removing`, `removed`: an operator has asked to destroy it.
 */
export const LOST_STATES = ['lost', 'unlisted', 'dormant', 'stopped', 'off', 'removing', 'removed'] as const;

/** What a rerun of a relocation requires once the swarm has forgotten the node. */
const Replacement = v.object({
  rules: v.array(v.string()),
  role: v.picklist(['manager', 'worker']),
  labels: v.record(v.string(), v.string()),
  availability: v.picklist(['active', 'pause', 'drain']),
  /** The volumes and bind mounts that are not restored yet. */
  volumes: v.array(v.string()),
  isDone: v.boolean(),
});
export type PendingReplacement = v.InferOutput<typeof Replacement>;

const LostMachine = v.object({
  kind: v.literal('machine'),
  machine: MachineRecord,
  hostKey: v.nullable(HostKeyRecord),
  state: v.picklist(LOST_STATES),
  /** When an operator declared it lost together with every other machine of its datacenter, ms since 1970. */
  datacenterLostAt: v.nullable(v.number()),
  replacement: v.nullable(Replacement),
  /** Until when it stays on for a command that reads its disk, and when that command said so, ms since 1970. */
  reading: v.optional(v.object({ until: v.number(), at: v.number() })),
  changedAt: v.number(),
});
export type LostMachine = v.InferOutput<typeof LostMachine>;

const FirewallUpdate = v.object({
  kind: v.literal('firewall'),
  driver: v.string(),
  /** Null for all regions of the driver. */
  region: v.nullable(v.string()),
  isDone: v.boolean(),
  changedAt: v.number(),
});
export type FirewallUpdate = v.InferOutput<typeof FirewallUpdate>;

/** A machine that has a successor, but keeps its name and its place in the inventory, so that it can rejoin. */
const FencedNode = v.object({
  kind: v.literal('node'),
  machine: MachineRecord,
  /** `running` until its cloud has confirmed that it is off. `released` ends the fence. */
  state: v.picklist(['running', 'off', 'released']),
  /** Its volumes and bind mounts that another node serves now. Without any, it is powered off only once. */
  superseded: v.array(v.string()),
  changedAt: v.number(),
});
export type FencedNode = v.InferOutput<typeof FencedNode>;

/** A generation that a cloud or the backup destination has yet to show. */
const GenerationMark = v.object({
  kind: v.literal('mark'),
  /** Null for the backup destination. */
  driver: v.nullable(v.string()),
  /** Whether the cluster's record of backups has the new owner, which the destination then only has to show. */
  isRecorded: v.optional(v.boolean()),
  isDone: v.boolean(),
  changedAt: v.number(),
});
export type GenerationMark = v.InferOutput<typeof GenerationMark>;

export const DeferredEntry = v.variant('kind', [LostMachine, FirewallUpdate, FencedNode, GenerationMark]);
export type DeferredEntry = v.InferOutput<typeof DeferredEntry>;
