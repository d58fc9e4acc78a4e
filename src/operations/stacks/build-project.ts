import { defaultPortWarning } from '../../planning/stacks/routed.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { LoadedProject } from './read-compose.ts';
import { buildStack } from './stack-file.ts';
import { type PreparedImages, prepareImages } from './build-images.ts';
import { runSecretCommands } from './secret-commands.ts';
import { protectBuilds } from '../keys/ignore-files.ts';
import { refuseStackWithKeys } from '../keys/stack-files.ts';
import { projectCommit } from './project-commit.ts';
import type { ProjectOptions } from './deploy-options.ts';
import type { LocalImage } from '../engines/local-image.ts';
import type { OpenProject } from './open-project.ts';

export interface BuiltProject extends OpenProject, PreparedImages {
  readonly commit: string | undefined;
  /** The services whose image is on this computer. */
  readonly locals: readonly { readonly service: string; readonly name: string; readonly image: LocalImage }[];
}

export async function buildProject(
  ws: Workspace,
  project: OpenProject,
  { build, isBuiltIn }: ProjectOptions,
): Promise<BuiltProject> {
  const { dryRun = false } = ws.choice;
  using _connections = ws.choice.link?.connections.keepOpen();
  const loaded = await withSecretOutputs(ws, project.loaded);
  const commit = isBuiltIn ? undefined : await projectCommit(ws, loaded.folder);

  if (!dryRun) protectBuilds(ws, loaded.project);
  const prepared = await prepareImages(ws, loaded, project.checked.file, project.nodes, { build, dryRun });

  const locals = prepared.images.flatMap(({ name, users, local: [image] }) =>
    image === undefined ? [] : [...users.keys()].map((service) => ({ service, name, image })),
  );
  for (const { service, image } of locals) {
    const warning = defaultPortWarning(service, loaded.project.services[service], image.exposed);
    if (warning !== null) ws.tell('stack_warning', warning);
  }
  return { ...project, ...prepared, loaded, commit, locals };
}

async function withSecretOutputs(ws: Workspace, project: LoadedProject): Promise<LoadedProject> {
  const loaded = { ...project, outputs: await runSecretCommands(ws, project) };
  if (loaded.outputs.size > 0)
    refuseStackWithKeys(ws.home, loaded.project, (await buildStack(ws, loaded, null)).objects);
  return loaded;
}
