/**
 * Refuses a cluster restore while a surviving node runs without its data directory, as when a disk fails to mount. The
 * backup would go into the empty directory, and hide the newer data on that disk. Pure.
 */
import { BeltError, cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { hasStamp, marksOf } from '../backups/history.ts';
import { listSome } from '../volumes/messages.ts';
import type { PlannedCopy, RestorePlan } from './restore-plan.ts';
import type { DataWitnesses } from './surviving-copies.ts';

/** The volumes that each node once had, and that Docker's data directory lacks now. */
export type MissingVolumes = ReadonlyMap<string, readonly string[]>;

/** The node that last had the current copy. A move may have followed the backup. */
function lastHome({ volume, node }: PlannedCopy, { history, savedAt }: DataWitnesses): string {
  const [last] = marksOf({ name: volume, node }, history);
  return last !== undefined && hasStamp(last) && last.at > savedAt ? last.stamp.place.node : node;
}

interface Choice {
  readonly allowDataLoss: boolean;
  /** The arguments of `belt` that repeat the restore. */
  readonly resume: readonly string[];
}

/** Throws `refused`. With `allowDataLoss`, it adds a warning to the plan instead. */
export function guardMissingVolumes<Plan extends RestorePlan>(
  plan: Plan,
  missing: MissingVolumes,
  { allowDataLoss, resume }: Choice,
): Plan {
  const { copies, witnesses, verdict } = plan;
  const hidden = copies
    .filter(({ isOnDisk }) => !isOnDisk)
    .map((copy) => ({ volume: copy.volume, node: lastHome(copy, witnesses) }))
    .filter(({ volume, node }) => missing.get(node)?.includes(volume));
  if (hidden.length === 0) return plan;

  const range = compressNames([...new Set(hidden.map(({ node }) => node))]);
  const volumes = listSome([...new Set(hidden.map(({ volume }) => volume))]);
  const message = `Docker on ${range} runs with another data directory, which lacks the volumes ${volumes}. Their data may be newer than the backup.`;
  if (allowDataLoss) {
    const warnings = [...verdict.warnings, `Continuing because of --allow-data-loss: ${message}`];
    return { ...plan, verdict: { ...verdict, warnings } };
  }

  const override = formatCommand(cmd`belt ${resume} --allow-data-loss`);
  throw new BeltError('refused', message, {
    hint: {
      commands: [cmd`belt exec ${range} -- lsblk -o NAME,SIZE,MOUNTPOINT`],
      text: `If a disk is not mounted, mount it, restart Docker and rerun the command. If the disk is lost, run ${override}.`,
    },
  });
}
