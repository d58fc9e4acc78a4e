/** What a recovery has lost, and which machines it has given up. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { formatCommand } from '../../../hint.ts';
import { lostMachines, lostNaming, mayBeBilled } from '../../../planning/machines/deferred.ts';
import { describeLostWrites, startOfLoss, strandedCommands } from '../../../planning/recovery/stranded-writes.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { compressNames } from '../../../range/compress.ts';
import { readDeferred } from '../../../workspace/deferred-work.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readStrandedWrites } from '../../volumes/stranded-writes.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import { type PlannedBackups, plannedIdOf } from '../../../planning/recovery/planned-backup.ts';

export interface LostWrites {
  readonly volume: string;
  /** The interval of the writes that the live data lacks, in ISO 8601. */
  readonly from: string;
  readonly until: string;
  /** The machine or disk that may still have them. Null if belt knows none. */
  readonly keptOn: string | null;
  readonly message: string;
}

export interface GivenUpMachine {
  /** Such as `node1-lost`. */
  readonly name: string;
  readonly datacenter: string;
  /** False until belt has reached the machine or its cloud. */
  readonly isStopped: boolean;
}

export interface Losses {
  /** Those of this run, and the stranded writes of earlier ones. */
  readonly lostWrites: readonly LostWrites[];
  readonly givenUp: readonly GivenUpMachine[];
}

const timeOf = (ms: number): string => new Date(ms).toISOString();

interface RecoveryRun {
  readonly volumes: readonly VolumeOutcome[];
  readonly backups: PlannedBackups | undefined;
  /** It ends the interval of a copy that was gone by then, ms since 1970. */
  readonly beganAt: number;
}

/** Never fails for lack of quorum. */
export async function readLosses(ws: Workspace, { volumes, backups, beganAt }: RecoveryRun): Promise<Losses> {
  const stranded = await withSwarm(ws, ws.cluster(), (swarm) => readStrandedWrites(ws, swarm)).catch(failureIn);
  const kept = (isBeltError(stranded) ? [] : stranded).map(
    (one): LostWrites => ({
      volume: one.volume,
      from: timeOf(one.from),
      until: timeOf(one.until),
      keptOn: one.copy.on,
      message: `${describeLostWrites(one)} To read them, run ${formatCommand(strandedCommands(one)[0])}`,
    }),
  );

  const gone = volumes.flatMap(({ volume, node, status, takenAt }): LostWrites | [] => {
    // Data that was copied from its old machine is newer than this run.
    const savedAt = Date.parse(takenAt ?? '');
    if (status !== 'restored' || !(savedAt < beganAt)) return [];
    if (kept.some((one) => one.volume === volume && Date.parse(one.until) > savedAt)) return [];

    const from = startOfLoss(savedAt, plannedIdOf(backups, { volume, node }) ?? plannedIdOf(backups));
    const message = isBeltError(stranded)
      ? `Writes to ${describeData(volume)} since ${timeOf(from)} are not in the restored data. Failed to look for another copy: ${stranded.message}`
      : describeLostWrites({ volume, from, until: beganAt, copy: null });
    return { volume, from: timeOf(from), until: timeOf(beganAt), keptOn: null, message };
  });

  const lost = lostMachines(readDeferred(ws));
  const nameOf = lostNaming(lost);
  const givenUp = lost
    .filter((one) => mayBeBilled(one) && one.state !== 'removing')
    .map((one) => ({ name: nameOf(one), datacenter: one.machine.datacenter, isStopped: one.state !== 'lost' }));
  return { lostWrites: [...gone, ...kept], givenUp };
}

export function describeLosses({ lostWrites, givenUp }: Losses): string[] {
  const machines = [...Map.groupBy(givenUp, ({ isStopped }) => isStopped)].map(([isStopped, same]) => {
    const names = compressNames(same.map(({ name }) => name));
    return isStopped
      ? `Given up and stopped, with the disks kept: ${names}`
      : `Given up, and may still run until belt reaches them or their cloud: ${names}`;
  });
  return [...machines, ...lostWrites.map(({ message }) => message)];
}
