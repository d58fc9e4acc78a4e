/** Checks the `belt.` labels of a Compose project. A mistake that leaves data unprotected is refused. Pure. */
import { beltLabel, type LabelPlace, labelProblem, protectsData } from '../docker/belt-labels.ts';
import type { ComposeProject, ComposeService, Findings } from './compose.ts';
import { isDisposable, skipsBackup } from '../volumes/model.ts';
import { LOAD_LABEL } from '../volumes/consistency.ts';

type Labels = Readonly<Record<string, string>>;

interface LabelProblem {
  readonly text: string;
  readonly isRefused: boolean;
}

const problemsOf = (place: LabelPlace, labels: Labels | null | undefined): LabelProblem[] =>
  Object.entries(labels ?? {}).flatMap(([key, value]) => {
    const text = labelProblem(place, key, value);
    if (text === null) return [];
    return protectsData(key)
      ? { text: text.replace(/^Ignoring/, 'Cannot apply'), isRefused: true }
      : { text, isRefused: false };
  });

function serviceProblems({ labels, deploy }: ComposeService): LabelProblem[] {
  const onlyOnContainer = Object.entries(labels).filter(([key, value]) => deploy.labels[key] !== value);
  const conflicts = onlyOnContainer
    .filter(([key]) => beltLabel(key) !== undefined && Object.hasOwn(deploy.labels, key))
    .map(([key]) => `${key} has different values in labels and deploy.labels. Remove one.`);
  const all = { ...labels, ...deploy.labels };
  if ('belt.backup.dump' in all && (skipsBackup(all) || isDisposable(all)))
    conflicts.push('it has belt.backup.dump, but another label turns off its backups. Remove one.');
  else if ('belt.backup.dump' in all && all['belt.backup.pause'] === 'false' && !(LOAD_LABEL in all))
    conflicts.push(`only its dump is consistent, so a restore leaves it stopped. Add the label ${LOAD_LABEL}.`);

  return [
    ...problemsOf('service', deploy.labels),
    ...problemsOf('container', Object.fromEntries(onlyOnContainer)),
    ...conflicts.map((text) => ({ text, isRefused: false })),
  ];
}

export function checkLabels(project: ComposeProject, { warnings, refusals }: Findings): void {
  const report = (subject: string, problems: readonly LabelProblem[]): void => {
    for (const { text, isRefused } of problems) (isRefused ? refusals : warnings).push(`${subject}: ${text}`);
  };

  for (const [name, service] of Object.entries(project.services)) report(`Service ${name}`, serviceProblems(service));
  for (const kind of ['volume', 'network', 'secret', 'config'] as const)
    for (const [name, resource] of Object.entries(project[`${kind}s`]))
      report(`The ${kind} ${name}`, problemsOf(kind, resource?.labels));
}

/** Backups read a service's labels, while Compose puts `labels` only on its containers. */
export const backupLabels = (labels: Labels): Labels =>
  Object.fromEntries(
    Object.entries(labels).filter(([key]) => key.startsWith('belt.backup') && beltLabel(key) !== undefined),
  );
