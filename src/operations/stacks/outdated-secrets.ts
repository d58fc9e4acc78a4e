/** Keeps an outdated checkout from bringing back a secret that has been replaced. */
import { BeltError } from '../../errors.ts';
import { revertedSecrets } from '../../planning/stacks/secrets.ts';
import type { ProjectOptions } from './deploy-options.ts';
import type { StackProject } from './load-project.ts';
import type { PlannedRelease } from './plan-release.ts';

/** A stored value, or the output of a command, is the same in every checkout. */
function isLocalCopy({ loaded, variables }: StackProject, key: string): boolean {
  const { driver, file, environment } = loaded.project.secrets[key] ?? {};
  if (driver === 'exec') return false;
  if (environment !== undefined) return variables?.fromStore.has(environment) !== true;
  return variables?.files.has(file ?? '') !== true;
}

/** Throws `refused` if this computer's copy of a secret is a value that a later release has replaced. */
export function refuseOutdatedSecrets(
  project: StackProject,
  { request, before, releases }: PlannedRelease,
  { acceptChanges }: Pick<ProjectOptions, 'acceptChanges'>,
): void {
  const reasons = revertedSecrets(request.file, { services: before.services, releases })
    .filter(({ key }) => isLocalCopy(project, key))
    .map(({ key, release }) => `Secret ${key} would return to its value of release ${release}.`);
  if (reasons.length === 0 || acceptChanges) return;

  throw new BeltError('refused', `${reasons.join('\n')} No service was changed.`, {
    hint: "If this computer's copy is outdated, pass --keep-secrets. To deploy it, pass --accept-changes.",
  });
}
