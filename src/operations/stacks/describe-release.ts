/** Turns a built project into the release to deploy. */
import { failureIn } from '../../errors.ts';
import { secretNamingKey } from '../../swarm/stacks/objects.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { buildContexts } from '../keys/ignore-files.ts';
import { originOf, settleStore } from './check-variables.ts';
import { composeFiles, allServices } from './read-compose.ts';
import { type BuiltStack, buildStack } from './stack-file.ts';
import { resolveImages } from './stack-images.ts';
import { readAgain } from '../../workspace/read-ahead.ts';
import { planningReads } from './release-reads.ts';
import { type RenderedStack, renderFiles } from './render-stack.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { ProjectOptions } from './deploy-options.ts';
import type { BuiltProject } from './build-project.ts';
import { keepSecrets } from './open-project.ts';
import type { ReleaseRequest } from './release-request.ts';
import { imageContent } from '../../planning/servers/container-spec.ts';
import { wasUnset } from '../../planning/variables/store.ts';
import { dependsOnVariables } from '../../planning/variables/usage.ts';
import { findRunningProject } from './plan-takeover.ts';

/** Requires the lease, except in a dry run. Stores the operator's answers, and uploads the images. */
export async function describeRelease(
  ws: Workspace,
  swarm: Swarm,
  project: BuiltProject,
  options: ProjectOptions,
): Promise<ReleaseRequest> {
  const { stack, source, images, locals, unbuilt } = project;
  const { dryRun = false } = ws.choice;
  const { pull = false } = options;

  const hasData = Object.values(project.checked.file.services).some(({ volumes }) =>
    volumes.some((one) => !one.read_only),
  );
  const running = await findRunningProject(ws, swarm, stack, { hasData });

  if (!dryRun) await settleStore(ws, swarm, source, source.answers);
  const folders = [project.loaded.folder, ...buildContexts(project.loaded.project)];
  const withResolved = await resolveImages(ws, swarm, stack, images, { dryRun, pull, running, folders });
  await readAgain(ws, planningReads(stack));
  const { file, objects } = await nameSecrets(ws, swarm, project, options);

  return {
    stack,
    file: withResolved(file),
    objects,
    commit: unbuilt.length === 0 ? project.commit : undefined,
    unbuilt,
    ...(!options.isBuiltIn && { sources: source.sources, origin: originOf(ws, source, { file, objects }) }),
    rerunsMigrations: options.rerunMigrations,
    isNameImplied: project.isNameImplied,
    imageVolumes: new Map(locals.map(({ service, image }) => [service, image.Config])),
    localImages: new Map(
      locals
        .filter(({ image }) => !pull || image.RepoDigests.length === 0)
        .map(({ service, name, image }) => [service, { name, id: image.Id, content: imageContent(image) }]),
    ),
    running,
    isAccepted: (service, field) => isAccepted(project, options, service, field),
    isVariable: (service, field) => dependsOnVariables(source.usage, service, field),
    keep: (absent) => inDisabledProfiles(project, absent),
    readAsDocker: async () => (options.acceptChanges ? null : readAsDocker(project)),
  };
}

function isAccepted(
  { images, source }: BuiltProject,
  { acceptChanges, pull }: ProjectOptions,
  service: string,
  field: string,
): boolean {
  if (acceptChanges) return true;
  if (field === 'image')
    return pull === true || images.some(({ users, builtBy }) => users.has(service) && builtBy.length > 0);
  return field.startsWith('environment.') && wasUnset(source.store, field.slice('environment.'.length));
}

/** The stack file with the final names of its secrets, which depend on a key of the cluster. */
async function nameSecrets(
  ws: Workspace,
  swarm: Swarm,
  project: BuiltProject,
  options: ProjectOptions,
): Promise<BuiltStack> {
  if (Object.values(project.source.loaded.project.secrets).every(({ external }) => external)) return project.checked;

  // A colleague may have changed a secret during the build.
  const loaded = options.keepSecrets ? await keepSecrets(swarm, project) : project.loaded;
  return buildStack(ws, loaded, await secretNamingKey(swarm, ws.choice.dryRun !== true));
}

/** As in Compose, a service of a profile that is not enabled is left alone. */
async function inDisabledProfiles(
  { unleased, loaded, checked }: BuiltProject,
  absent: readonly string[],
): Promise<string[]> {
  const all = await allServices(unleased, loaded.request);
  const isDisabled = (name: string): boolean => all.includes(name) && !(name in checked.file.services);
  return absent.filter((name) => isDisabled(name) || isDisabled(name.replace(/-pre-start-\d+$/, '')));
}

async function readAsDocker({ unleased, stack, loaded: { request } }: BuiltProject): Promise<RenderedStack | null> {
  const files = await composeFiles(unleased, request);
  return renderFiles(unleased, stack, files, request.stdin ?? '').catch((error: unknown) => failureIn(error) && null);
}
