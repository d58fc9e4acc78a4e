/** Checks the `belt.` labels of a Compose project. A label that belt would not apply is refused. Pure. */
import { beltLabel, type LabelPlace, labelProblem, prefixProblem } from '../docker/belt-labels.ts';
import type { ComposeProject, ComposeService, Findings } from './compose.ts';
import { isDisposable, skipsBackup } from '../volumes/model.ts';
import { LOAD_LABEL } from '../volumes/consistency.ts';

type Labels = Readonly<Record<string, string>>;

const problemsOf = (place: LabelPlace, labels: Labels | null | undefined): string[] =>
  Object.entries(labels ?? {}).flatMap(([key, value]) => labelProblem(place, key, value) ?? prefixProblem(key) ?? []);

/** The keys of a mapping that look like belt's labels. */
const beltKeysIn = (mapping: unknown): string[] =>
  Object.keys(mapping ?? {}).filter((key) => /^belt\./i.test(key) || prefixProblem(key) !== null);

/** For a `setting` that resembles labels, but that belt does not read. */
const misplacedIn = (setting: string, mapping: unknown): string[] =>
  beltKeysIn(mapping).map((key) => `Cannot apply the label ${key} in ${setting}. Move it to labels.`);

/** Swarm never gets the labels under a mount's `volume`. */
const mountProblems = ({ volumes }: ComposeService): string[] =>
  volumes.flatMap(({ target, volume }) =>
    beltKeysIn(volume?.['labels']).map(
      (key) => `Cannot apply the label ${key} on the mount at ${target}. Move it to the top-level volume's labels.`,
    ),
  );

function serviceProblems(service: ComposeService): string[] {
  const { labels, deploy } = service;
  const onlyOnContainer = Object.entries(labels).filter(([key, value]) => deploy.labels[key] !== value);
  const conflicts = onlyOnContainer
    .filter(([key]) => beltLabel(key) !== undefined && Object.hasOwn(deploy.labels, key))
    .map(([key]) => `${key} has different values in labels and deploy.labels. Remove one.`);

  return [
    ...problemsOf('service', deploy.labels),
    ...problemsOf('container', Object.fromEntries(onlyOnContainer)),
    ...mountProblems(service),
    ...misplacedIn('annotations', service['annotations']),
    ...conflicts,
  ];
}

/** A consequence of labels that belt applies as they are written. */
function backupWarning({ labels, deploy }: ComposeService): string | null {
  const all = { ...labels, ...deploy.labels };
  if (!('belt.backup.dump' in all)) return null;
  if (skipsBackup(all) || isDisposable(all))
    return 'it has belt.backup.dump, but another label turns off its backups. Remove one.';
  if (all['belt.backup.pause'] !== 'false' || LOAD_LABEL in all) return null;
  return `only its dump is consistent, so a restore leaves it stopped. Add the label ${LOAD_LABEL}.`;
}

export function checkLabels(project: ComposeProject, { warnings, refusals }: Findings): void {
  for (const [name, service] of Object.entries(project.services)) {
    for (const problem of serviceProblems(service)) refusals.push(`Service ${name}: ${problem}`);

    const warning = backupWarning(service);
    if (warning !== null) warnings.push(`Service ${name}: ${warning}`);
  }

  for (const kind of ['volume', 'network', 'secret', 'config'] as const)
    for (const [name, resource] of Object.entries(project[`${kind}s`]))
      for (const problem of [
        ...problemsOf(kind, resource?.labels),
        ...misplacedIn('driver_opts', resource?.driver_opts),
      ])
        refusals.push(`The ${kind} ${name}: ${problem}`);
}

/** Backups read a service's labels, while Compose puts `labels` only on its containers. */
export const backupLabels = (labels: Labels): Labels =>
  Object.fromEntries(
    Object.entries(labels).filter(([key]) => key.startsWith('belt.backup') && beltLabel(key) !== undefined),
  );
