/** The problems of the backup schedule, from its record. Times are in ms since 1970. Pure. */
import { cmd, RECOVER } from '../../hint.ts';
import { type CheckResult, type Problem, warning } from '../../planning/problems/problem.ts';
import type { MissingPart } from '../../planning/backups/manifest.ts';
import { type BackupState, PARTS_MAX, recordedCondition } from '../../swarm/backups/record.ts';
import { spanOf } from '../../range/counted.ts';
import { describeData } from '../../planning/volumes/copies.ts';

/** A run may start this late without a warning, ms. */
export const LATE_MS = 900_000;

function partProblem({ part, name, node, why }: MissingPart): Problem {
  const id = ['backup/partial', part, name, node].filter((word) => word !== null).join('/');
  const problem = warning(id, `The last backup is partial: ${why}`, cmd`belt backup create`);
  if (name !== null) return { ...problem, subject: { kind: 'volume', name } };
  return node === null ? problem : { ...problem, subject: { kind: 'node', name: node } };
}

export const UNDONE = 'backup/undone';

export const undoneProblem = (name: string, id: string): Problem => ({
  id: `${UNDONE}/${name}`,
  severity: 'critical',
  subject: { kind: 'volume', name },
  message: `A restore of the cluster would skip ${describeData(name)} in backup ${id}, because another copy of this cluster has recorded other data as current in the destination`,
  commands: [RECOVER],
});

function lastBackupProblems(last: BackupState['last']): { problems: Problem[]; unknown: string[] } {
  if (last === null) return { problems: [], unknown: ['backup/partial'] };
  const { id, missing, warnings, parts = [] } = last;
  const problems = parts.map(partProblem);

  // Damaged files have no parts, and neither has the record of an earlier release.
  const rest = parts.length === PARTS_MAX ? ['more parts may be missing'] : missing.slice(parts.length);
  if (rest.length > 0) {
    const condition = recordedCondition(last);
    const message = `The last backup is ${condition}: ${rest.map((why) => why.replace(/\.$/, '')).join('; ')}`;
    const command = condition === 'damaged' ? cmd`belt backup create --full` : cmd`belt backup create`;
    problems.push(warning('backup/partial/other', message, command));
  }
  if (warnings.length > 0) problems.push(warning('backup/warning', warnings.join(' '), cmd`belt backup show ${id}`));

  // The same volume can be missing for another reason, with or without a node. So can all volumes of a node.
  const unknown = parts.flatMap(({ name }) => (name === null ? [] : `backup/partial/data/${name}`));
  if (rest.length > 0 || parts.some(({ part }) => part === 'node')) unknown.push('backup/partial');
  return { problems, unknown };
}

/** Setting or restoring a schedule clears its error, which proves nothing until the next run has ended. */
function awaitsRun({ schedule, authority, dueAt, last }: BackupState, now: number): boolean {
  if (schedule === null) return false;
  const followsLastBackup = last !== null && dueAt === last.takenAt + schedule.everyMs;
  return authority === '' || (dueAt <= now && !followsLastBackup);
}

export function backupProblems(state: BackupState, now: number): CheckResult {
  const { schedule, last, problem, partialAt, dueAt, run } = state;
  const { problems, unknown } = lastBackupProblems(last);

  const isOnlyPartial = partialAt !== undefined && last !== null && last.takenAt >= partialAt;
  if (problem !== null && !isOnlyPartial) {
    problems.unshift(warning('backup/failing', `Scheduled backups are failing: ${problem}`, cmd`belt backup create`));
    unknown.push('backup/partial');
  }
  if (schedule !== null && run !== null && run.until > now && now - run.since > Math.max(schedule.everyMs, LATE_MS))
    problems.push(
      warning(
        'backup/overdue',
        `A backup has been running for ${spanOf(now - run.since)}, longer than its interval`,
        cmd`belt controller logs`,
      ),
    );
  if (schedule !== null && now - dueAt > LATE_MS && (run?.until ?? 0) < now)
    problems.push(
      warning(
        'backup/overdue',
        `The scheduled backup is overdue by ${spanOf(now - dueAt)}`,
        cmd`belt controller status`,
      ),
    );

  if (awaitsRun(state, now)) unknown.push('backup/failing', 'backup/overdue');
  return { problems, unknown };
}
