/**
 * `belt doctor`: machines of ours that no state knows, records that no machine matches, half-built parts of the cloud,
 * nodes that the swarm's two lists have differently; `--adopt` and `--remove` mend what is the clouds'.
 */
import { EXIT } from '../../errors.ts';
import { examine, remedy, selectFindings } from '../../operations/doctor/doctor.ts';
import { diagnose, failsStrict, NO_DIAGNOSIS } from '../../operations/doctor/advice.ts';
import { labelOf } from '../../operations/doctor/findings.ts';
import { subjectOf, fixCommandsOf } from '../../operations/doctor/fix-commands.ts';
import { fixNodes, fixFindings } from '../../operations/doctor/fix-findings.ts';
import { counted } from '../../range/counted.ts';
import { printableLine } from '../output/printable.ts';
import { defineCommand } from '../command.ts';
import { DATA_LOSS, DRY_RUN, flag } from '../options.ts';

export const command = defineCommand({
  positionals: { names: 'any' },
  options: {
    ...DRY_RUN,
    ...DATA_LOSS,
    adopt: flag('Adopt unknown machines, complete partial cloud resources and drop stale records'),
    fix: flag('Like --adopt, and also remove nodes whose machines no longer exist'),
    strict: flag('Also exit with 1 for unhealthy services, unfinished operations and rejected backups'),
    remove: flag('Destroy unknown or duplicate machines and unused resources, and drop stale records'),
  },
  examples: ['belt doctor', 'belt doctor --fix', 'belt doctor --adopt stray', 'belt doctor --remove --yes'],
  async run(ctx, { names, adopt, fix, remove, strict }) {
    const cluster = ctx.cluster();
    const { fleet, findings: all } = await ctx.ui.progress('checking the cluster', null, () => examine(ctx, cluster));
    const findings = selectFindings(all, names);
    const scoped = <Row extends { readonly next?: string | null }>(row: Row): Row =>
      row.next == null ? row : { ...row, next: ctx.ui.suggest(row.next) };
    const rows = findings.map(({ document }) => scoped(document));
    const isSilent = all.some(({ document }) => document.finding === 'silent swarm');
    const diagnosis =
      names.length > 0 || isSilent
        ? NO_DIAGNOSIS
        : await diagnose(
            ctx,
            findings.map(({ document }) => document.name),
          );
    const advice = diagnosis.advice.map(scoped);
    const healthy = strict && advice.some(failsStrict) ? EXIT.failed : EXIT.done;
    const mends = adopt || fix || remove;
    // A dry run prints its steps instead of the findings.
    if (mends && ctx.choice.dryRun === true) await fixFindings(ctx, findings, remove, fix);
    ctx.ui.report([...rows, ...advice], (ui) => {
      for (const { finding, message, next } of advice) {
        ui.line(printableLine(`${finding}: ${message}`));
        ui.line(printableLine(`  next: ${next}`));
      }
      for (const { message } of diagnosis.notices) ui.note(printableLine(`notice: ${message}`));
      const verdict = advice.length === 0 ? 'no problems found' : counted(advice.length, 'warning');
      if (rows.length === 0)
        return ui.text(`Cluster ${cluster.name}: ${counted(fleet.machines.length, 'machine')}, ${verdict}`);
      ui.table(rows, {
        FINDING: labelOf,
        NAME: subjectOf,
        DRIVER: ({ driver }) => driver,
        ID: ({ id }) => id,
      });
      const open = findings.filter((finding) => !mends || remedy(finding, remove) === null);
      if (open.length > 0) ui.line('');
      for (const [way, of] of fixCommandsOf(open.map(({ document }) => document)))
        ui.text(printableLine(`${of}: ${way}`));
    });
    if (rows.length === 0) return healthy;
    if (!mends) return EXIT.failed;
    const { done, left } = await fixFindings(ctx, findings, remove, fix);
    const fixed = fix ? await fixNodes(ctx, names) : 0;
    ctx.ui.note(`Fixed ${Math.min(done + fixed, rows.length)} of ${counted(rows.length, 'problem')}`);
    if (left > 0)
      ctx.ui.note(`Skipped ${counted(left, 'problem')}. Try: belt doctor ${remove ? '--adopt' : '--remove'}`);
    return done + fixed < rows.length ? EXIT.partly : healthy;
  },
});
