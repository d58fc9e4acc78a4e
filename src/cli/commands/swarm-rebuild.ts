/**
 * `belt swarm rebuild`: managers are gone for good; the best survivor goes on and all nodes in reach come back to it.
 */
import { rebuildWarnings } from '../../operations/recovery/rebuild/rebuild-swarm.ts';
import {
  rebuildAndRelocate,
  type Relocated,
  type RelocatingRequest,
  relocationFailure,
} from '../../operations/recovery/relocate/relocate-swarm.ts';
import { compressNames } from '../../range/compress.ts';
import { checkServices } from '../../operations/tasks/check-services.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { outcomeDocument } from '../views/outcomes.ts';
import { showServicesAfterChange } from '../views/services.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { ALLOW_FROM, ALLOW_SPLIT_BRAIN, DRY_RUN, flag, RELOCATE, text, WITHOUT_BACKUPS } from '../options.ts';
import { parseRebuild } from '../requests/recovery.ts';

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    from: text('Manager to recover from (default: the one with the newest state)'),
    managers: text('Existing machines that replace the lost managers'),
    create: {
      type: 'string',
      requiresArg: false,
      describe: 'Recreate the lost managers. The value is optional, and changes their size',
    },
    ...RELOCATE,
    ...WITHOUT_BACKUPS,
    ...ALLOW_FROM,
    ...ALLOW_SPLIT_BRAIN,
    'allow-data-loss': flag('With --relocate: restore the data of machines that belt cannot power off'),
    force: flag('Rebuild even with quorum, and discard the changes that the --from manager lacks'),
  },
  examples: [
    'belt swarm rebuild --create',
    'belt swarm rebuild --create --relocate us-east-1=eu-north-1',
    "belt swarm rebuild --managers 'mg[5:7]'",
    'belt swarm rebuild --from mg3',
  ],
  run: (ctx, args) =>
    runRebuild(ctx, {
      ...parseRebuild(ctx, args),
      relocate: args.relocate,
      allowFrom: args['allow-from'],
      withoutBackups: args['without-backups'],
    }),
});

export async function runRebuild(ctx: Context, request: RelocatingRequest): Promise<void> {
  const rebuilt = await rebuildAndRelocate(ctx, request);
  report(ctx, rebuilt, await checkServices(ctx));
  const error = relocationFailure(rebuilt);
  if (error !== null) throw error;
}

/** What was done, for people and as JSON. */
function report(ctx: Context, rebuilt: Relocated, services: ServiceHealth | null): void {
  const { survivor, reformed, rejoined, replaced, removed } = rebuilt;
  const document = {
    ...rebuilt,
    services,
    rejoined: rejoined.map(outcomeDocument),
    replaced: replaced.map(outcomeDocument),
  };
  ctx.ui.report(document, (ui) => {
    ui.text(
      reformed
        ? `Rebuilt the swarm from the state on ${survivor}`
        : `The swarm has a quorum (leader ${survivor}), so no rebuild is needed`,
    );
    if (removed.length > 0) ui.line(`Removed: ${compressNames(removed)}`);
    for (const outcome of rejoined) if (outcome.ok) ui.text(`${outcome.name}: rejoined as a ${outcome.value}`);
    for (const outcome of replaced) if (outcome.ok) ui.text(`${outcome.name}: ${outcome.value}`);
    for (const { volume, node, status, takenAt } of rebuilt.volumes)
      if (status === 'restored') ui.text(`${volume} on ${node}: restored as of ${takenAt}`);
    showServicesAfterChange(ui, services);
  });
  for (const warning of rebuildWarnings(rebuilt, ctx.cluster().state.machines)) ctx.ui.warn(warning);
}
