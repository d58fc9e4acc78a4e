/** What a worker's session receives from the leader, and what it requires from its agent. */
import * as v from 'valibot';

import type { Clock, Random } from '../../concurrency/clock.ts';
import { MeshChange } from '../protocol/mesh-report.ts';
import { ManagerAddress, Membership } from '../../schemas/shapes.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';

/** Fields of the membership that change with every node that joins. The next beat is soon enough to confirm them. */
export const CASUAL: ReadonlySet<string> = new Set<keyof Membership>(['version', 'nodes', 'mesh']);

export const Event = v.object({
  membership: v.optional(Membership),
  changes: v.optional(v.record(v.string(), v.unknown())),
  leader: v.optional(v.nullable(ManagerAddress)),
  /** How often to beat from now on. */
  beatMs: v.fallback(v.optional(v.pipe(v.number(), v.minValue(1000), v.maxValue(60_000))), undefined),
  /** An invalid change is ignored and requested again. The rest of the event still applies. */
  mesh: v.fallback(v.optional(MeshChange), undefined),
  /** A reader has asked the leader for this worker's metrics. */
  metrics: v.fallback(v.optional(v.boolean()), undefined),
});

export interface WorkerSessionOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly peers: ManagerConnections;
  /** Managers to try, as last known. */
  readonly managers: () => readonly ManagerAddress[];
  /** The leader, if known. */
  readonly leader?: ManagerAddress | undefined;
  /** What this node last knew of the cluster. */
  readonly membership: () => Membership | null;
  readonly self: () => {
    readonly address: string;
    readonly agentVersion: string;
    readonly engine: 'docker' | 'none';
  };
  readonly onMembership: (membership: Membership) => void;
  readonly onMesh: (change: MeshChange) => void;
  readonly onMetrics?: () => void;
  readonly onState: (line: string) => void;
}
