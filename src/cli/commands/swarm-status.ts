/** `belt swarm status`: who leads, what Raft knows, what may be lost. */
import { formatCommand, RECOVER } from '../../hint.ts';
import { cmd, EXIT } from '../../errors.ts';
import { msText, statusLines } from '../../operations/status/status-lines.ts';
import { reportSwarm, type SwarmReport, watchSwarm } from '../../operations/status/swarm-report.ts';
import { fieldsOf } from '../output/document.ts';
import type { Ui } from '../output/ui.ts';
import { defineCommand } from '../command.ts';
import { refuseJsonWith } from '../until-interrupted.ts';
import type { Columns } from '../output/table.ts';
import { flag, oneOf } from '../options.ts';
import { showServices } from '../views/services.ts';
import { controllerLine } from '../views/controller.ts';
import { backupsDocument, backupsLine } from '../../operations/backup-schedules/status.ts';
import { isInScope, problemDocument, problemLine, type Problem } from '../../planning/problems/problem.ts';
import { compressNames } from '../../range/compress.ts';
import { unreachableManagers } from '../../operations/engines/node-readings.ts';
import { ENGINE_PROBLEM } from '../../operations/engines/problems.ts';
import { formatBytes } from '../../range/bytes.ts';

const knownSize = (bytes: number | null = null): string | null => (bytes === null ? null : formatBytes(bytes));

/** Of the status, what scripts may use. */
const FIELDS = [
  ...(['leader', 'term', 'network', 'managers', 'workers'] as const),
  ...(['quorum', 'reachable', 'tolerates'] as const),
] as const;

export const command = defineCommand({
  options: {
    watch: { alias: 'w', ...flag('Keep running and print each change') },
    output: { alias: 'o', ...oneOf(['wide'], 'Also show Raft details') },
  },
  examples: ['belt swarm status', 'belt swarm status -o wide', 'belt swarm status --watch'],
  async run(ctx, { watch, output }) {
    if (watch) refuseJsonWith(ctx, '--watch', cmd`belt swarm status --json`);
    const seen = await reportSwarm(ctx);
    const { status, warnings, storage, services } = seen;
    const document = {
      ...fieldsOf(status, ...FIELDS),
      warnings,
      problems: seen.problems
        .map(problemDocument)
        .map((one) => ({ ...one, commands: one.commands.map(ctx.ui.suggest) })),
      unchecked: seen.unchecked,
      raft: status.raft,
      storage,
      services,
      controller: seen.controller,
      backups: seen.backups && backupsDocument(seen.backups),
    };
    ctx.ui.report(document, (ui) => show(ui, seen, ctx.ports.now(), output === 'wide'));
    const time = (): string => new Date(ctx.ports.now()).toISOString().slice(11, 19);
    if (watch) await watchSwarm(ctx, seen, (now) => ctx.ui.line(`${time()}  ${now}`));
    return seen.problems.some(({ id }) => id === ENGINE_PROBLEM) ? EXIT.partly : EXIT.done;
  },
});

function show(ui: Ui, report: SwarmReport, now: number, isWide: boolean): void {
  const { status, storage, services, backups, controller } = report;
  for (const line of statusLines(status)) ui.text(line);
  if (backups !== null) ui.text(backupsLine(backups, now));
  if (controller !== null) ui.text(controllerLine(controller, now));
  if (isWide) ui.text(raftLine(status));
  showServices(ui, services);
  ui.line('');
  const raft: Columns<SwarmReport['status']['managers'][number]> = {
    MATCH: { figure: ({ matchIndex }) => matchIndex },
    LAG: { figure: ({ lag }) => lag },
    RTT: { figure: ({ rttMs }) => msText(rttMs) },
    CONTACT: { figure: ({ lastContactMs }) => msText(lastContactMs) },
    SWARM: { figure: ({ name }) => knownSize(storage[name]?.swarm) },
  };
  ui.table(status.managers, {
    MANAGER: ({ name }) => name,
    STATUS: (one) => (one.voter ? one.status : `${one.status}, catching up`),
    DATACENTER: ({ datacenter }) => datacenter,
    'DISK LEFT': { figure: ({ name }) => knownSize(storage[name]?.free) },
    ...(isWide ? raft : {}),
  });
  showProblems(ui, report);
}

/** Prints each cause once, with its consequences below it. Services are listed above the table. */
function showProblems(ui: Ui, { status, problems, awaitedWorkers, unchecked }: SwarmReport): void {
  const byCause = Map.groupBy(problems, ({ cause }) => cause);
  const roots = byCause.get(undefined) ?? [];
  const showConsequences = ({ id }: Problem): void => {
    // Data may have to be restored if its node does not return, so that command stays.
    for (const one of byCause.get(id) ?? [])
      if (isInScope(one.id, ['data']) && !isInScope(id, ['datacenter'])) ui.warn(`  ${problemLine(one)}`);
      else if (!isInScope(one.id, isInScope(id, ['datacenter']) ? ['service', 'node'] : ['service']))
        ui.warn(`  ${one.message}`);
  };

  const explained = new Set(problems.flatMap(({ cause, message }) => (cause === undefined ? [] : message)));
  const unreachable = new Set(status.reported.flatMap(({ kind, message }) => (kind === 'unreachable' ? message : [])));
  for (const warning of status.warnings) if (!explained.has(warning) && !unreachable.has(warning)) ui.warn(warning);

  const down = roots.flatMap(({ id, subject }) => (subject !== null && isInScope(id, ['node']) ? subject.name : []));
  const managers = unreachableManagers(status);
  for (const [role, names] of Map.groupBy(down, (name) => (managers.includes(name) ? 'managers' : 'workers')))
    ui.warn(`Unreachable ${role}: ${compressNames(names)}. Run: ${formatCommand(RECOVER)}`);

  const isShown = ({ id }: Problem): boolean => isInScope(id, ['swarm', 'node', 'service']);
  for (const problem of roots.filter(isShown)) showConsequences(problem);
  for (const problem of roots.filter((one) => !isShown(one))) {
    ui.warn(problemLine(problem));
    showConsequences(problem);
  }

  if (awaitedWorkers.length > 0) ui.warn(`The new leader has not heard from ${compressNames(awaitedWorkers)} yet`);
  if (unchecked.length > 0) ui.warn(`${unchecked.join('. ')}. Run: belt doctor`);
}

function raftLine({ term, raft }: SwarmReport['status']): string {
  const age = raft.snapshotAgeMs === null ? '' : ` (${Math.round(raft.snapshotAgeMs / 1000)}s old)`;
  const indexes = `committed ${raft.commitIndex}, applied ${raft.appliedIndex}, snapshot at ${raft.snapshotIndex}${age}`;
  return `Raft: term ${term}, log ${knownSize(raft.logBytes) ?? 'unknown'}, ${indexes}`;
}
