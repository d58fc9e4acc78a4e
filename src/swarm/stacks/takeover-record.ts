/** The record of a Compose project whose move to a stack has begun, and has neither succeeded nor been undone. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { Takeover } from '../../planning/servers/takeover.ts';
import { TAKEOVER_RECORD } from '../../swarm-agent/protocol/conflict-calls.ts';
import type { Swarm } from '../client/swarm.ts';
import { ClusterRecord } from '../records/cluster-record.ts';
import { readReleases } from './releases.ts';

const NONE = { version: 1 } as const;

const takeoverRecord = new ClusterRecord(
  TAKEOVER_RECORD,
  v.union([v.object({ version: v.literal(1), ...Takeover.entries }), v.strictObject({ version: v.literal(1) })]),
  {
    empty: NONE,
    tooLarge: () => new BeltError('refused', 'The Compose project has too many containers for belt to take it over'),
  },
);

/** A record counts only while its node is in the swarm, and until its stack has a successful release. */
export async function readTakeover(swarm: Swarm): Promise<Takeover | null> {
  const stored = await takeoverRecord.value(swarm);
  if (!('stack' in stored)) return null;

  const [{ nodes }, releases] = await Promise.all([
    swarm.cluster('cluster.nodes', {}),
    readReleases(swarm, stored.stack),
  ]);
  const isOver = !nodes.some(({ id }) => id === stored.nodeId) || releases.some(({ status }) => status === 'deployed');
  return isOver ? null : stored;
}

export async function beginTakeover(swarm: Swarm, takeover: Takeover): Promise<void> {
  await takeoverRecord.update(swarm, () => ({ version: 1, ...takeover }));
}

export async function endTakeover(swarm: Swarm, stack: string): Promise<void> {
  await takeoverRecord.update(swarm, (stored) => ('stack' in stored && stored.stack === stack ? NONE : stored));
}
