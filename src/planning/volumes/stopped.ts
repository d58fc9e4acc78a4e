/** The record of a service that belt has stopped in order to move or restore its volumes. Pure. */
import * as v from 'valibot';

import type { Service } from '../tasks/workload.ts';

/** The record is a service label, so that the service and its record change in one update. */
export const STOPPED_LABEL = 'belt.stopped';

const Name = v.pipe(v.string(), v.regex(/^\w[\w.-]*$/));

const Stopped = v.object({
  version: v.literal(1),
  /** The replica count to return to. */
  replicas: v.number(),
  /** The node that its volumes are being moved from. */
  from: v.nullable(v.string()),
  /** The arguments of that move. Earlier releases leave them out. */
  move: v.fallback(v.optional(v.object({ volume: Name, to: Name })), undefined),
  /** The arguments of the `belt disk use` that has stopped it. */
  disk: v.fallback(v.optional(v.object({ name: Name, node: Name, volume: Name })), undefined),
  /** The copies that must be restored before it starts. */
  awaits: v.array(v.object({ volume: v.string(), node: v.string() })),
});
export type Stopped = v.InferOutput<typeof Stopped>;

export function stoppedIn(labels: Readonly<Record<string, string>> | null | undefined): Stopped | null {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Stopped), labels?.[STOPPED_LABEL]);
  return parsed.success ? parsed.output : null;
}

/** The replica count of a service, as it is when belt has not stopped it. */
export const wantedReplicas = ({ replicas, labels }: Service): number => replicas || (stoppedIn(labels)?.replicas ?? 0);

/** Why the service is stopped, and what starts it. */
export function describeStopped({ from, move, disk, awaits: [copy] }: Stopped): string {
  if (from !== null && move !== undefined) {
    const command = `belt volume move ${move.volume}`;
    return `stopped to move its volumes off ${from}; if that was interrupted, run ${command} ${move.to}, or ${command} ${from} to cancel`;
  }
  if (from !== null) return `stopped to move its volumes off ${from}; rerun belt volume move if that was interrupted`;
  if (copy === undefined && disk !== undefined)
    return `stopped to switch to another disk; if that was interrupted, run belt disk use ${disk.name} ${disk.node} --volume ${disk.volume}`;
  if (copy === undefined) return 'stopped for a restore; rerun the restore if that was interrupted';
  return `stopped until belt backup restore --volume ${copy.volume} has finished`;
}
