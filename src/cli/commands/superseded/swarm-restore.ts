/**
 * `belt swarm restore FILE RANGE…`: no manager is left; the first machine named goes on from a backup, the others
 * become managers beside it. With `--create` the lost machines are made again.
 */
import { BeltError, cmd } from '../../../errors.ts';
import {
  type RestoredSwarm,
  restoreSwarm,
  restoreSwarmFolder,
} from '../../../operations/backup/restore/swarm-restore.ts';
import { compressNames } from '../../../range/compress.ts';
import { checkServices } from '../../../operations/tasks/check-services.ts';
import { defineCommand } from '../../command.ts';
import type { Context } from '../../command-context.ts';
import { outcomeDocument } from '../../views/outcomes.ts';
import { showServices } from '../../views/services.ts';
import type { ServiceHealth } from '../../../planning/tasks/service-health.ts';
import {
  ACCEPT_UNPAUSED,
  ALLOW_FROM,
  ALLOW_SPLIT_BRAIN,
  DRY_RUN,
  flag,
  IDENTITY,
  RELOCATE,
  text,
} from '../../options.ts';
import { parseRestore } from '../../requests/recovery.ts';

export const command = defineCommand({
  positionals: { file: 'one', ranges: 'any' },
  options: {
    ...DRY_RUN,
    ...IDENTITY,
    create: {
      type: 'string',
      requiresArg: false,
      describe: 'Recreate the lost machines with their names and addresses (SIZE applies to the managers)',
    },
    workers: text('With --create: size of the lost workers, or none to skip them'),
    ...RELOCATE,
    ...ALLOW_FROM,
    'folder-only': flag('Only recreate a lost cluster folder, without touching any machine'),
    'without-services': flag('Restore only nodes, labels and certificates, on any machines'),
    ...ALLOW_SPLIT_BRAIN,
    ...ACCEPT_UNPAUSED,
    force: flag('Accept an unsigned backup, or one signed under a previous CA'),
  },
  examples: ['belt swarm restore latest --create', "belt swarm restore swarm2k.age 'mg[5:7]'"],
  async run(ctx, args) {
    const request = { ...parseRestore(ctx, args), relocate: args.relocate, allowFrom: args['allow-from'] };
    if (args['folder-only']) {
      if (request.create !== false || request.managers.length > 0 || args['dry-run'])
        throw new BeltError('usage', '--folder-only cannot be combined with machines, --create or --dry-run', {
          hint: cmd`belt swarm restore --help`,
        });
      const done = await restoreSwarmFolder(ctx, request);
      const outcome = done.created ? 'recreated from the backup' : 'already exists';
      return ctx.ui.report(done, (ui) => ui.text(`${done.cluster}: cluster folder ${outcome}`));
    }
    const { restored, file, takenAt, failure } = await restoreSwarm(ctx, request);
    report(ctx, restored, `${file} (${takenAt})`, await checkServices(ctx));
    if (failure !== null) throw failure;
  },
});

/** What was done, for people and as JSON. */
function report(
  ctx: Context,
  restored: RestoredSwarm['restored'],
  from: string,
  serviceHealth: ServiceHealth | null,
): void {
  const { manager, already, services, rejoined, joined, silent, warnings } = restored;
  const document = {
    ...restored,
    serviceHealth,
    rejoined: rejoined.map(outcomeDocument),
    joined: joined.map(outcomeDocument),
  };
  ctx.ui.report(document, (ui) => {
    const what = services ? ', including services, networks, configs and secrets' : '';
    ui.text(already ? `This backup is already restored on ${manager}` : `Restored ${from} on ${manager}${what}`);
    for (const outcome of rejoined) if (outcome.ok) ui.text(`${outcome.name}: rejoined as a ${outcome.value}`);
    for (const outcome of joined) if (outcome.ok) ui.text(`${outcome.name}: ${outcome.value}`);
    for (const { volume, node, status, takenAt } of restored.volumes)
      if (status === 'restored') ui.text(`Volume ${volume} on ${node}: restored from the backup of ${takenAt}`);
      else if (status === 'kept') ui.text(`Volume ${volume} on ${node}: kept, because the node has data`);
    showServices(ui, serviceHealth);
  });
  for (const warning of warnings) ctx.ui.warn(warning);
  if (silent.length > 0)
    ctx.ui.warn(
      `${compressNames(silent)} did not respond. Rerun the command when they are back, or remove them with belt swarm leave.`,
    );
}
