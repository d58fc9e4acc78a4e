/**
 * The nodes that are away while their machines are replaced. Whichever command admits a successor, on any computer, finds
 * here what the node was.
 */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';
import { BackupNode } from '../../schemas/backup-state.ts';
import { Availability } from '../../schemas/shapes.ts';
import { ClusterRecord, type RecordClient } from './cluster-record.ts';

const settings = { labels: v.record(v.string(), v.string()), availability: v.optional(Availability, 'active') };

const Replaced = v.object({
  ...settings,
  cause: v.literal('replaced'),
  /** After this time on the leader's clock, a machine of that name is no successor, ms since 1970. */
  until: v.number(),
});

/** A rebuild restores the original number of managers, even if it takes several runs. */
const Lost = v.object({
  ...settings,
  ...v.pick(BackupNode, ['role', 'driver', 'region', 'datacenter', 'size', 'privateIpv4']).entries,
  cause: v.optional(v.literal('lost'), 'lost'),
});

/** `swarm upgrade --image` recreates the machine, and removes the entry after its last step. */
const Reimaged = v.object({
  ...settings,
  cause: v.optional(v.literal('image'), 'image'),
  /** The identity of the machine that is replaced. */
  id: v.string(),
  createdAt: v.nullish(v.string()),
  driver: v.string(),
  size: v.string(),
  spot: v.optional(v.boolean(), false),
  region: v.string(),
  datacenter: v.string(),
  privateIpv4: v.nullable(v.string()),
  manages: v.boolean(),
});

export type LostNode = v.InferOutput<typeof Lost>;
export type ReimagedNode = v.InferOutput<typeof Reimaged>;
export type PendingNode = v.InferOutput<typeof Replaced> | LostNode | ReimagedNode;
export type PendingNodes = ReadonlyMap<string, PendingNode>;

const record = new ClusterRecord('pending-nodes', v.record(v.string(), v.union([Replaced, Reimaged, Lost])), {
  empty: {},
  tooLarge: () =>
    new BeltError('refused', 'Too many nodes and labels to replace at once', { hint: 'Replace fewer at a time.' }),
});

// Up to 0.8.0, these two records had the entries. The next update moves them.
const lostManagers = new ClusterRecord('lost-managers', v.array(v.object({ ...Lost.entries, name: v.string() })), {
  empty: [],
});
const seats = new ClusterRecord('seats', v.record(v.string(), Reimaged), { empty: {} });

export const PENDING_RECORDS: readonly string[] = [record.name, lostManagers.name, seats.name];

async function read(swarm: RecordClient) {
  const [own, lost, reimaged] = await Promise.all([record.read(swarm), lostManagers.read(swarm), seats.read(swarm)]);
  const now = own.now ?? 0;
  const entries: [string, PendingNode][] = [
    ...lost.value.map(({ name, ...node }): [string, PendingNode] => [name, node]),
    ...Object.entries(reimaged.value),
    ...Object.entries(own.value),
  ];
  const nodes = new Map(entries.filter(([, node]) => node.cause !== 'replaced' || node.until > now));
  return { nodes, now, own, lost, reimaged };
}

export async function readPendingNodes(swarm: RecordClient): Promise<PendingNodes> {
  return (await read(swarm)).nodes;
}

/** `change` edits the entries in place, and gets the leader's time. Returns the new entries. Requires quorum. */
export async function updatePendingNodes(
  swarm: RecordClient,
  change: (nodes: Map<string, PendingNode>, now: number) => void,
): Promise<PendingNodes> {
  const { nodes, now, own, lost, reimaged } = await read(swarm);
  change(nodes, now);

  if (nodes.size > 0 || own.text !== null) await record.write(swarm, Object.fromEntries(nodes), own);
  if (lost.value.length > 0) await lostManagers.write(swarm, [], lost);
  if (Object.keys(reimaged.value).length > 0) await seats.write(swarm, {}, reimaged);
  return nodes;
}

/** Call it before the nodes are drained or removed. An earlier entry stays, because a rerun may see the successor. */
export async function notePendingNodes(
  swarm: RecordClient,
  added: ReadonlyMap<string, NodeSettings>,
  forMs: number,
): Promise<void> {
  if (added.size === 0) return;

  await updatePendingNodes(swarm, (nodes, now) => {
    for (const [name, { labels, availability }] of added)
      if (!nodes.has(name)) nodes.set(name, { cause: 'replaced', labels, availability, until: now + forMs });
  });
}

export async function clearPendingNodes(swarm: RecordClient, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;

  await updatePendingNodes(swarm, (nodes) => {
    for (const name of names) nodes.delete(name);
  });
}

export const endsWithAdmission = (node: PendingNode | undefined): boolean =>
  node !== undefined && node.cause !== 'image';
