/** `belt swarm backup [FILE]`: both planes in one sealed file, for the day when no manager is left. */
import path from 'node:path';

import { BeltError, cmd } from '../../../errors.ts';
import { backUpSwarm, incompleteBackup } from '../../../operations/backup-schedules/superseded/back-up-swarm.ts';
import { backupDocument, contentsLine, excludedLines } from '../../../operations/backup/backup-contents.ts';
import {
  newBackupFile,
  type OpenOptions,
  verifyBackup,
  writeBackup,
} from '../../../operations/backup-store/backup-files.ts';
import { validateRecipients } from '../../../swarm/recovery/backup-keys.ts';
import { defineCommand } from '../../command.ts';
import type { Context } from '../../command-context.ts';
import { DRY_RUN, flag, IDENTITY, RECIPIENT, TRUST_BACKUP } from '../../options.ts';
import { SCHEDULE, setSchedule } from '../../schedule-backups.ts';
import { endDryRun, stepOn } from '../../../workspace/propose.ts';

export const command = defineCommand({
  positionals: { words: 'any' },
  options: {
    ...DRY_RUN,
    ...IDENTITY,
    ...TRUST_BACKUP,
    ...SCHEDULE,
    ...RECIPIENT,
    volumes: flag('Also back up all volumes, next to the backup file'),
    images: flag('Include the images that belt stores on the managers (up to 1 GB)'),
    cold: flag('Stop Docker on one manager during the copy instead of pausing it, for very large swarms'),
  },
  examples: [
    'belt swarm backup',
    'belt swarm backup --images --volumes',
    'belt swarm backup /mnt/safe/swarm2k.age',
    'belt swarm backup - > swarm2k.age',
    'belt swarm backup verify latest',
    'belt swarm backup --every 6h --keep 10 --to s3://backups/swarm2k',
    'belt swarm backup --every off',
  ],
  async run(ctx, { words, recipient = [], identity, force, every, images, volumes, ...schedule }) {
    const [named = schedule.to?.[0], more = schedule.to?.[1]] = words;
    const recipients = await validateRecipients(recipient);
    if (every !== undefined && images) throw new BeltError('usage', '--images cannot be used with --every');
    if (every !== undefined && volumes)
      throw new BeltError('usage', '--volumes cannot be used with --every. Volumes have a schedule of their own.', {
        hint: cmd`belt volume backup --help`,
      });
    if (every !== undefined) return setSchedule(ctx, { ...schedule, recipient, every });
    if (named === 'verify') return verify(ctx, words.slice(1), { identity, force });
    if (more !== undefined)
      throw new BeltError('usage', `Unexpected argument '${more}'`, { hint: cmd`belt swarm backup --help` });
    endDryRun(
      ctx,
      stepOn(
        'copy',
        [ctx.clusterName],
        `back up the cluster${images ? ', its images' : ''}${volumes ? ', its volumes' : ''} to ${named ?? 'its backups directory'}`,
      ),
    );
    const file = named === '-' ? null : newBackupFile(ctx, named); // `-` is stdout, as everywhere.
    const {
      encrypted: sealed,
      backup,
      quorum,
      failure,
      volumeFailure,
      warnings,
    } = await backUpSwarm(ctx, {
      recipients,
      cold: schedule.cold,
      images,
      volumes: volumes ? { to: named === undefined || file === null ? null : path.dirname(file) } : undefined,
    });
    if (file !== null) await writeBackup(ctx, file, sealed);
    for (const warning of warnings) ctx.ui.warn(warning);
    if (file === null) ctx.ui.raw('stdout', sealed);
    else
      ctx.ui.report({ file, ...backupDocument(backup), quorum }, (ui) => {
        ui.line(file);
        ui.note(contentsLine(backup));
      });
    for (const line of excludedLines(backup)) ctx.ui.note(line);
    if (failure !== null) throw incompleteBackup(failure);
    if (volumeFailure !== null) throw volumeFailure;
  },
});

/** `belt swarm backup verify FILE`: opens a backup and reads it through. */
async function verify(ctx: Context, words: readonly string[], opening: OpenOptions): Promise<void> {
  const [named, more] = words;
  if (named === undefined || more !== undefined)
    throw new BeltError('usage', 'verify requires exactly one backup', { hint: cmd`belt swarm backup verify latest` });
  const { backup, file } = await verifyBackup(ctx, named, opening);
  ctx.ui.report({ file, ...backupDocument(backup) }, (ui) => {
    ui.line(`${file}: valid backup of cluster ${backup.agents.clusterName}, taken ${backup.agents.takenAt}`);
    for (const line of [contentsLine(backup), ...excludedLines(backup)]) ui.text(line);
  });
}
