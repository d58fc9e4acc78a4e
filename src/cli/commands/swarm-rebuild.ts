/**
 * `belt swarm rebuild`: managers are gone for good; the best survivor goes on and all nodes in reach come back to it.
 */
import { rebuildFailure, rebuildWarnings, rebuildSwarm } from '../../operations/backup/rebuild/rebuild-swarm.ts';
import { compressNames } from '../../range/compress.ts';
import type { Rebuilt } from '../../swarm/recovery/rebuild.ts';
import { checkServices } from '../../operations/tasks/check-services.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { outcomeDocument } from '../views/outcomes.ts';
import { showServices } from '../views/services.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { ALLOW_SPLIT_BRAIN, DRY_RUN, flag, text } from '../options.ts';
import { parseRebuild } from '../requests/recovery.ts';

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    from: text('Manager to recover from (default: the one with the newest state)'),
    managers: text('Existing machines that replace the lost managers'),
    create: {
      type: 'string',
      requiresArg: false,
      describe: 'Recreate the lost managers, as they were or with this SIZE',
    },
    ...ALLOW_SPLIT_BRAIN,
    force: flag('Rebuild even with quorum (with --from, or if no leader can be elected)'),
  },
  examples: ['belt swarm rebuild --create', "belt swarm rebuild --managers 'mg[5:7]'", 'belt swarm rebuild --from mg3'],
  async run(ctx, args) {
    const request = parseRebuild(ctx, args);
    const rebuilt = await rebuildSwarm(ctx, request);
    report(ctx, rebuilt, await checkServices(ctx));
    const error = rebuildFailure(rebuilt);
    if (error !== null) throw error;
  },
});

/** What was done, for people and as JSON. */
function report(ctx: Context, rebuilt: Rebuilt, services: ServiceHealth | null): void {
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
    showServices(ui, services);
  });
  for (const warning of rebuildWarnings(rebuilt, ctx.cluster().state.machines)) ctx.ui.warn(warning);
}
