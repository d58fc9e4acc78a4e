/** `belt bootstrap RANGE`: agent, certificates and what they stand on. A second run changes nothing and says so. */
import { outcomeError } from '../../machines/outcome-error.ts';
import { bootstrapDocument, bootstrapMachines } from '../../operations/machines/bootstrap-machines.ts';
import { grouped } from '../output/document.ts';
import { defineCommand } from '../command.ts';
import { flag, text } from '../options.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    'dry-run': flag('Show the steps without changing anything'),
    'accept-new-host-key': flag('Replace the pinned SSH host keys of these machines'),
    'accept-cloud-init': flag('Accept machines whose cloud-init has failed or is still running'),
    reset: flag('Erase the identity and Swarm state of another machine or cluster. Asks first on a manager'),
    'restart-engine': flag('Restart Docker Engine, one machine at a time, if engine_config changed'),
    runtime: text("npm tarball of the agent's Node.js runtime, for use without a registry"),
  },
  examples: ["belt bootstrap 'node[1:10]'", "belt bootstrap --dry-run 'mg[0:2]'"],
  async run(ctx, args) {
    const { 'dry-run': dryRun, runtime } = args;
    const choice = {
      anew: args.reset,
      runtime,
      upgradesRuntime: true,
      restartEngine: args['restart-engine'],
      acceptNewHostKey: args['accept-new-host-key'],
      acceptCloudInit: args['accept-cloud-init'],
      printsNotes: true,
    };
    const outcomes = await bootstrapMachines(ctx, ctx.names(args.ranges), choice);
    if (!dryRun)
      await propose(
        ctx,
        stepOn(
          'bootstrap',
          outcomes.map(({ name }) => name),
          'install or update the agent',
        ),
      );
    const document = outcomes.map((outcome) => bootstrapDocument(outcome, dryRun));
    ctx.ui.report(document, (ui) => {
      const done = document.filter(({ ok }) => ok);
      if (dryRun) grouped(done, ({ found }) => (found === null ? [] : [found])).forEach((line) => ui.note(line));
      grouped(done, ({ steps }) => {
        const does = steps.map((step) => step.does).join(', ');
        return [does === '' ? 'nothing to do' : dryRun ? `would ${does}` : `done: ${does}`];
      }).forEach(ui.line);
      grouped(done, ({ notes }) => notes).forEach((line) => ui.note(line));
    });
    const error = outcomeError(outcomes, 'bootstrapped');
    if (error !== null) throw error;
  },
});
