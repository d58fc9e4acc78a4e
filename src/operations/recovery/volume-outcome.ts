/** What a restore or a relocation did with one copy of a volume. */
import { BeltError, cmd } from '../../errors.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';

export interface VolumeOutcome extends VolumeCopy {
  /** `kept`: the node still had data, which is newer than the backup. */
  readonly status: 'restored' | 'kept' | 'failed';
  /** The moment of the data, for a restored volume. */
  readonly takenAt: string | null;
  /** For a failure: its cause, and the services that stay stopped. */
  readonly error: string | null;
  readonly stopped: readonly string[];
}

export function volumeFailure(outcomes: readonly VolumeOutcome[]): BeltError | null {
  const failed = outcomes.filter(({ status }) => status === 'failed');
  if (failed.length === 0) return null;

  const lines = failed.map(({ volume, node, error, stopped }) => {
    const effect = stopped.length === 0 ? '' : `, so service ${stopped.join(', ')} stays stopped`;
    return `Volume ${volume} on ${node} was not restored${effect}: ${error}`;
  });
  return new BeltError('partly', lines.join('\n'), {
    hint: {
      commands: [cmd`belt backup restore --help`],
      text: 'Restore the volume from another backup, or on another node. To start without it, run belt deploy --allow-data-loss.',
    },
  });
}
