/** Finds the problems that continue a notice whose ID is no longer in use, so that it is not resolved early. Pure. */

/** Earlier releases derived these IDs from a warning's wording. The first match counts. */
const SUCCESSORS: readonly (readonly [id: RegExp, scopes: readonly string[]])[] = [
  [/^cluster\/the-controller-failed-to-run-scheduled-jobs/, ['job', 'controller/duty/scheduled-jobs']],
  [/^cluster\/(the|no)-controller/, ['controller']],
  [/^cluster\/.*scheduled-volume-backup/, ['volume-backup']],
  [/^cluster\/.*-did-not-finish|^cluster\/(swarm|network)-/, ['operation']],
  [/^cluster\/(your-operator|the-ca)-certificate/, ['certificate']],
  [/^cluster\/docker-engine/, ['engine-bug']],
  [/^cluster\/.*(backup|shrank)/, ['backup', 'swarm-backup']],
  [/^cluster\//, ['swarm', 'backup/warning']],
];

/** The last part of the ID of a problem whose kind an earlier release has not recorded. */
export const OTHER = 'other';

/** Null if `id` is in use. `isFromEarlierRelease`: whether a controller with IDs from wording tracked the notice. */
export function successorScopes(id: string, isFromEarlierRelease: boolean): readonly string[] | null {
  const parts = id.split('/');
  if (parts[0] === 'agent' && (isFromEarlierRelease || parts[2] === OTHER)) return [`agent/${parts[1]}`];
  if (id === `swarm/${OTHER}`) return [id, 'swarm/docker-state'];
  if (id === `backup/partial/${OTHER}`) return ['backup/partial'];
  return SUCCESSORS.find(([pattern]) => pattern.test(id))?.[1] ?? null;
}
