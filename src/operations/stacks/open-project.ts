/** Reads and checks the project of a deployment. Runs none of its commands, and changes nothing. */
import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import { secretNamingKey } from '../../swarm/stacks/objects.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { closedPortWarnings } from './closed-ports.ts';
import { type LoadOptions, loadProject, type StackProject } from './load-project.ts';
import type { LoadedProject } from './read-compose.ts';
import type { ComposeRequest } from './run-compose.ts';
import { openStore, readStoreIndex } from '../../swarm/stacks/variables.ts';
import type { StackStore } from '../../planning/variables/store.ts';
import { type BuiltStack, buildStack } from './stack-file.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { requireGranted } from './require-granted.ts';
import { refuseStackWithKeys } from '../keys/stack-files.ts';
import { deployedSecrets, withKeptSecrets } from '../../planning/stacks/secrets.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { knownDirectories, settleDirectories } from './server-paths.ts';
import type { ProjectOptions } from './deploy-options.ts';
import type { DockerNode } from '../../planning/tasks/workload.ts';
import { placeDirectories } from '../../planning/stacks/project-directories.ts';
import { withServerVariables } from './server-variables.ts';

export interface OpenProject {
  readonly stack: string;
  /** The workspace for reading the files again, which outlasts each lease. */
  readonly unleased: Workspace;
  /** The operator did not type the stack's name. */
  readonly isNameImplied: boolean;
  readonly nodes: readonly DockerNode[];
  /** The project as Compose reads it. */
  readonly source: StackProject;
  /** The project with its directories on servers, and with the secrets that stay. */
  readonly loaded: LoadedProject;
  /** Its stack file, before the images and the names of secrets are known. */
  readonly checked: BuiltStack;
}

/** Throws `config` with every mistake in the files, even if the cluster is unreachable. */
export async function openProject(
  ws: Workspace,
  compose: ComposeRequest,
  options: ProjectOptions,
): Promise<OpenProject> {
  const { source, nodes } = await readProject(ws, compose, options);
  // Only the cluster knows what was decided about a directory.
  if (isBeltError(nodes) && placeDirectories(source.loaded, new Map(), new Map()).open.length > 0) throw nodes;
  const known = isBeltError(nodes) ? new Map() : await knownDirectories(ws, source.loaded);
  const placed = await settleDirectories(ws, source.loaded, known, { ...options, asks: true });
  const loaded = options.keepSecrets
    ? await withSwarm(ws, ws.cluster(), (swarm) => keepSecrets(swarm, { source, loaded: placed }))
    : placed;

  const checked = await buildStack(ws, loaded, null, isBeltError(nodes) ? [] : nodes);
  refuseStackWithKeys(ws.home, loaded.project, checked.objects);
  if (isBeltError(nodes)) throw nodes;

  for (const warning of [...checked.warnings, ...(await closedPortWarnings(ws, checked.file))])
    ws.tell('stack_warning', warning);
  return {
    stack: loaded.project.name,
    unleased: ws,
    isNameImplied: compose.name === undefined,
    nodes,
    source,
    loaded,
    checked,
  };
}

/** Reads the files and the cluster at the same time. */
async function readProject(
  ws: Workspace,
  compose: ComposeRequest,
  options: ProjectOptions,
): Promise<{ readonly source: StackProject; readonly nodes: readonly DockerNode[] | BeltError }> {
  const cluster = withSwarm(ws, ws.cluster(), (swarm) =>
    Promise.all([readDockerNodes(swarm), readStoreIndex(swarm)]),
  ).catch(failureIn);

  const storeOf = async (stack: string): Promise<StackStore | null> => {
    requireGranted(ws, stack);
    const found = await cluster;
    if (isBeltError(found)) return null;
    return openStore(found[1], stack, () => withSwarm(ws, ws.cluster(), (swarm) => secretNamingKey(swarm, false)));
  };

  const complete: LoadOptions['complete'] = (project) => withServerVariables(ws, project, options);
  // belt passes the settings of its own projects as variables.
  const variables = options.isBuiltIn ? 'shell' : options.variables;
  const loading = loadProject(ws, compose, { storeOf, complete, override: options.override, variables, asks: true });
  const [source, found] = await Promise.all([loading, cluster]);
  return { source, nodes: isBeltError(found) ? found : found[0] };
}

/** `loaded` with the secrets that are deployed now in place of its own. */
export async function keepSecrets(
  swarm: Swarm,
  { source, loaded }: Pick<OpenProject, 'source' | 'loaded'>,
): Promise<LoadedProject> {
  const { project } = source.loaded;
  const [services, releases] = await Promise.all([
    readLiveServices(swarm, project.name),
    readReleases(swarm, project.name),
  ]);
  return { ...loaded, project: withKeptSecrets(loaded.project, deployedSecrets(project, { services, releases })) };
}
