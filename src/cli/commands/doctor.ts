/**
 * `belt doctor`: machines of ours that no state knows, records that no machine matches, half-built parts of the cloud,
 * nodes that the swarm's two lists have differently; `--adopt` and `--remove` mend what is the clouds'.
 */
import { BeltError, cmd, EXIT } from '../../errors.ts';
import { examine, remedy, selectFindings, stillSo } from '../../operations/doctor/doctor.ts';
import { diagnose, NO_DIAGNOSIS, type Advice, type Diagnosis, withProblem } from '../../operations/doctor/advice.ts';
import { withDeclaration } from '../../operations/doctor/declaration.ts';
import { labelOf } from '../../operations/doctor/findings.ts';
import { subjectOf, fixCommandsOf } from '../../operations/doctor/fix-commands.ts';
import { fixNodes, fixFindings } from '../../operations/doctor/fix-findings.ts';
import { counted } from '../../range/counted.ts';
import { printableLine } from '../output/printable.ts';
import { defineCommand } from '../command.ts';
import { DATA_LOSS, DRY_RUN, flag, oneOf } from '../options.ts';
import { passes } from '../../operations/doctor/verdict.ts';
import type { Ui } from '../output/ui.ts';
import { isInScope, type Problem, problemLine } from '../../planning/problems/problem.ts';
import { findEngineFaults, fixEngines, stepsOfRepairs } from '../../operations/doctor/fix-engines.ts';
import { engineError } from '../../operations/engines/repair-engines.ts';
import { passesAfterRepair } from '../../operations/doctor/recheck.ts';

const ENGINE_FINDINGS: readonly string[] = [
  'node without engine',
  'engine without node',
  'half a manager',
  'silent swarm',
];

export const command = defineCommand({
  positionals: { names: 'any' },
  options: {
    ...DRY_RUN,
    ...DATA_LOSS,
    adopt: flag('Adopt unknown machines, complete partial cloud resources and drop stale records'),
    fix: flag("Like --adopt, and also repair Docker's engines and remove nodes without machines"),
    strict: flag('Also exit with 1 for unhealthy services, unfinished operations, failing backups and drift'),
    'fail-on': oneOf(
      ['warning', 'critical'],
      'Exit with 1 from this severity (default: critical, and any finding about machines)',
    ),
    remove: flag('Destroy unknown or duplicate machines and unused resources, and drop stale records'),
  },
  examples: [
    'belt doctor --fail-on warning',
    'belt doctor --fix',
    'belt doctor --adopt stray',
    'belt doctor --remove --yes',
  ],
  async run(ctx, { names, adopt, fix, remove, strict, 'fail-on': failOn }) {
    if (failOn !== undefined && names.length > 0)
      throw new BeltError('usage', '--fail-on checks the whole cluster, and accepts no names', {
        hint: cmd`belt doctor ${['--fail-on', failOn]}`,
      });

    const cluster = ctx.cluster();
    const {
      fleet,
      findings: all,
      isSilent,
    } = await ctx.ui.progress('checking the cluster', null, () => examine(ctx, cluster));
    const findings = selectFindings(all, names);
    const scoped = <Row extends { readonly next?: string | null }>(row: Row): Row =>
      row.next == null ? row : { ...row, next: ctx.ui.suggest(row.next) };
    const checked =
      names.length > 0 || isSilent
        ? NO_DIAGNOSIS
        : await diagnose(
            ctx,
            findings.map(({ document }) => document),
          );
    // A finding about a machine comes first, because `belt apply` may not be its remedy.
    const comparesFile = names.length === 0 && !isSilent && findings.length === 0;
    const diagnosis = comparesFile ? await withDeclaration(ctx, checked) : checked;
    const advice = diagnosis.advice.map(scoped);
    const rows = findings.map(({ document }) => scoped(withProblem(document, diagnosis)));
    // A cron job in the wrong directory must not pass.
    const exitWith = (open: typeof rows, found: Diagnosis) =>
      cluster.exists && passes(open, found, { strict, failOn }) ? EXIT.done : EXIT.failed;
    for (const failure of new Set(diagnosis.unchecked)) ctx.ui.warn(printableLine(failure));
    const mends = adopt || fix || remove;
    const faults = fix && !isSilent ? await findEngineFaults(ctx, names) : [];
    const options = { fixesNodes: fix, laterSteps: stepsOfRepairs(ctx, faults) };
    // A dry run prints its steps instead of the findings.
    if (mends && ctx.choice.dryRun === true) await fixFindings(ctx, findings, remove, options);
    ctx.ui.report([...rows, ...advice], (ui) => {
      showAdvice(ui, advice);
      for (const notice of diagnosis.notices) ui.note(printableLine(`notice: ${noticeLine(notice)}`));
      if (rows.length === 0 && !cluster.exists) return ui.text('No cluster was found, so nothing was checked');
      if (rows.length === 0)
        return ui.text(
          `Cluster ${cluster.name}: ${counted(fleet.machines.length, 'machine')}, ${summaryOf(diagnosis)}`,
        );
      ui.table(rows, {
        FINDING: labelOf,
        NAME: subjectOf,
        DRIVER: ({ driver }) => driver,
        ID: ({ id }) => id,
      });
      const open = findings.filter((finding) => !mends || remedy(finding, remove) === null);
      if (open.length > 0) ui.line('');
      for (const [way, of] of fixCommandsOf(open.map(({ document }) => withProblem(document, diagnosis))))
        ui.text(printableLine(`${of}: ${way}`));
    });
    if (rows.length + faults.length === 0 || !mends) return exitWith(rows, diagnosis);

    const { done, left } = await fixFindings(ctx, findings, remove, options);
    const remaining = await fixEngines(ctx, names, faults);
    const removed = fix ? await fixNodes(ctx, names) : 0;

    // A row about an engine mostly reports the same as one of the faults, so both count once.
    const ofEngines = findings.filter(({ document }) => fix && !isSilent && ENGINE_FINDINGS.includes(document.finding));
    const open = ofEngines.length === 0 ? [] : stillSo(ofEngines, (await examine(ctx, ctx.cluster())).findings);
    const others = rows.length - ofEngines.length;
    const engines = Math.max(faults.length, ofEngines.length);
    const total = others + engines;
    const fixed = Math.min(done + removed, others) + Math.max(0, engines - Math.max(remaining.length, open.length));
    ctx.ui.note(`Fixed ${fixed} of ${counted(total, 'problem')}`);
    if (left > 0)
      ctx.ui.note(`Skipped ${counted(left, 'problem')}. Try: belt doctor ${remove ? '--adopt' : '--remove'}`);
    if (remaining.length > 0) throw engineError(remaining, 'partly');
    if (fixed < total) return EXIT.partly;
    if (names.length > 0 || passes([], diagnosis, { strict, failOn })) return EXIT.done;
    // The repairs may have ended the other problems too. Services that they have restarted get some time.
    return (await passesAfterRepair(ctx, { strict, failOn })) ? EXIT.done : EXIT.failed;
  },
});

/** No single command fixes the leader's notices, which are about the placement of managers. */
const noticeLine = (notice: Problem): string =>
  isInScope(notice.id, ['swarm']) ? notice.message : problemLine(notice);

/** Prints each cause with its command, and its consequences below it. */
function showAdvice(ui: Ui, advice: readonly Advice[]): void {
  const ids = new Set<string | undefined>(advice.map(({ problem }) => problem));
  const byCause = Map.groupBy(advice, ({ cause }) => (ids.has(cause) ? cause : undefined));
  for (const { finding, message, next, problem, cause } of byCause.get(undefined) ?? []) {
    ui.line(printableLine(`${finding}: ${message}${cause === undefined ? '' : ` (caused by ${cause})`}`));
    ui.line(printableLine(`  next: ${next}`));
    for (const one of byCause.get(problem) ?? []) {
      ui.line(printableLine(`  ${one.finding}: ${one.message}`));
      if (isInScope(one.problem, ['data'])) ui.line(printableLine(`    next: ${one.next}`));
    }
  }
}

function summaryOf({ advice, unchecked }: Diagnosis): string {
  const parts: string[] = [];
  const critical = advice.filter(({ level }) => level === 'critical').length;
  if (critical > 0) parts.push(counted(critical, 'critical problem'));
  if (advice.length > critical) parts.push(counted(advice.length - critical, 'warning'));
  if (unchecked.length > 0) parts.push(`${counted(unchecked.length, 'check')} could not run`);
  return parts.join(', ') || 'no problems found';
}
