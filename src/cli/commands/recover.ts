/** `belt recover`: one command for every disaster. */
import {
  previewRecovery,
  type Recovered,
  recoverCluster,
  type RecoveryPreview,
} from '../../operations/recovery/recover/recover.ts';
import { counted } from '../../range/counted.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { keepHeapSmall } from '../../workspace/small-heap.ts';
import { defineCommand } from '../command.ts';
import { ALLOW_FROM, ALLOW_SPLIT_BRAIN, DRY_RUN, flag, RELOCATE, text, textOr, WITHOUT_BACKUPS } from '../options.ts';
import type { Ui } from '../output/ui.ts';
import { BACKUP_FROM, readDestination } from '../requests/backup.ts';
import { showServices } from '../views/services.ts';
import { STEP_COLUMNS } from '../views/steps.ts';
import { describeLosses } from '../../operations/recovery/recover/losses.ts';

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    'allow-data-loss': flag('With --yes: also accept steps that give up data or replace it with a backup'),
    ...ALLOW_SPLIT_BRAIN,
    ...RELOCATE,
    ...WITHOUT_BACKUPS,
    ...ALLOW_FROM,
    onto: { ...text('New server for a restore if no manager is left, as [USER@]HOST (repeatable)'), array: true },
    ...BACKUP_FROM,
    timeout: textOr('10m', 'Longest wait for the services to become healthy'),
  },
  examples: [
    'belt recover',
    'belt recover --dry-run',
    'belt recover --relocate us-east-1=eu-north-1 --allow-data-loss --yes',
    'belt recover --from s3://backups/shop --identity backup.key',
  ],
  async run(ctx, args) {
    const request = {
      relocate: args.relocate,
      allowFrom: args['allow-from'],
      allowSplitBrain: args['allow-split-brain'],
      onto: args.onto,
      withoutBackups: args['without-backups'],
      backups: await readDestination(ctx, args),
      isInteractive: true,
      timeoutMs: parseDuration(args.timeout, 'timeout'),
    };
    keepHeapSmall();

    if (ctx.choice.dryRun) {
      const preview = await previewRecovery(ctx, request);
      const next = preview.next && ctx.ui.suggest(preview.next);
      return ctx.ui.report({ ...preview, next }, (ui) => showPreview(ui, preview));
    }
    const recovered = await recoverCluster(ctx, request);
    ctx.ui.report(recovered, (ui) => showRecovered(ui, ctx.with({}).clusterName, recovered));
  },
});

function showPreview(ui: Ui, { summary, steps, notes, warnings, next }: RecoveryPreview): void {
  if (next === null) {
    ui.line('The cluster is healthy. Nothing to do.');
    return;
  }

  ui.text(summary);
  ui.table(steps, STEP_COLUMNS);
  for (const note of notes) ui.text(note);
  for (const warning of warnings) ui.warn(warning);
  ui.text(`${counted(steps.length, 'step')}. Nothing was changed (--dry-run).`);
  ui.line(ui.suggest(`next: ${next}`));
}

function showRecovered(ui: Ui, cluster: string, recovered: Recovered): void {
  const { steps, volumes, services } = recovered;
  ui.text(steps.length === 0 ? `Cluster ${cluster} is healthy. Nothing to recover.` : `Recovered cluster ${cluster}`);
  for (const { volume, node, status, takenAt } of volumes)
    if (status === 'restored') ui.text(`${volume} on ${node}: restored as of ${takenAt}`);
  showServices(ui, services);
  for (const line of describeLosses(recovered)) ui.text(line);
}
