/** Builds the stack file for a Compose project. */
import { createHmac, hash } from 'node:crypto';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { extended, extensionOf, mapValues, type StackFile } from '../../planning/stacks/compose.ts';
import { needsOverlayMtu } from '../../planning/network/plan.ts';
import { convertProject, type StackObject } from '../../planning/stacks/convert.ts';
import { definitionOf } from '../../planning/stacks/diff.ts';
import { canonical, DEFINITION_LABEL } from '../../planning/stacks/live.ts';
import { pinServices } from '../../planning/stacks/pins.ts';
import type { StackStore } from '../../planning/variables/store.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type LoadOptions, loadProject, withStoredHint } from './load-project.ts';
import type { LoadedProject } from './read-compose.ts';
import type { ComposeRequest } from './run-compose.ts';
import { readStore } from '../../swarm/stacks/variables.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { SCHEDULE_LABEL } from '../../planning/docker/jobs.ts';
import { engineFindings } from '../../planning/stacks/immutable.ts';
import type { DockerNode } from '../../planning/tasks/workload.ts';
import { approve } from '../../workspace/consent.ts';
import { knownDirectories, settleDirectories, type DirectoryOptions } from './server-paths.ts';
import { secretCommands } from './secret-commands.ts';

export interface BuiltStack {
  readonly file: StackFile;
  readonly objects: readonly StackObject[];
  readonly warnings: readonly string[];
}

export const shortDigest = (content: string | Uint8Array): string => hash('sha256', content).slice(0, 16);

export const keyedDigest = (key: Uint8Array, content: Uint8Array): string =>
  createHmac('sha256', key).update(content).digest('hex').slice(0, 16);

/** An empty variable often causes an invalid value, and a refused deployment prints no warnings. */
function refusalOf({ project, request, unset }: LoadedProject, refusals: readonly string[]): unknown {
  const reasons = refusals.length === 1 ? ` ${refusals[0]}` : refusals.map((reason) => `\n  ${reason}`).join('');
  const empty = unset.length === 0 ? '' : `\nVariables that are not set: ${unset.join(', ')}`;
  const error = new BeltError('config', `Cannot deploy stack ${project.name}:${reasons}${empty}`, {
    hint: cmd`belt stack config --help`,
  });

  return unset.length > 0 && request.stored !== undefined ? withStoredHint(project.name, error) : error;
}

/** Without `key`, the names of secrets end in a placeholder. Throws `config` with every reason not to deploy. */
export async function buildStack(
  ws: WorkspaceView,
  loaded: LoadedProject,
  key: Uint8Array | null,
  nodes: readonly DockerNode[] = [],
): Promise<BuiltStack> {
  const secretDigest = (content: Uint8Array): string => (key === null ? 'KEYED-DIGEST' : keyedDigest(key, content));
  const cluster = ws.cluster();
  const plan = cluster.exists ? (await planCluster(ws, cluster.state)).plan : null;
  const { file, objects, warnings, refusals } = convertProject(loaded.project, {
    ...loaded,
    digest: (kind, content) => (kind === 'secret' ? secretDigest(content) : shortDigest(content)),
    mtu: plan !== null && needsOverlayMtu(plan) ? plan.mtu.overlay : null,
  });
  const engines = engineFindings(file, nodes);
  refusals.push(...(loaded.refusals ?? []), ...engines.refusals);
  for (const [name, service] of Object.entries(file.services)) {
    if (extensionOf(service).role !== 'scheduled') continue;
    const schedule = (await import('./job-schedule.ts')).parseSchedule(service.deploy.labels[SCHEDULE_LABEL] ?? '');
    if (typeof schedule === 'string') refusals.push(`Service ${name} has an invalid ${SCHEDULE_LABEL}: ${schedule}`);
  }
  if (refusals.length > 0) throw refusalOf(loaded, refusals);

  return {
    file: pinServices(file),
    objects,
    warnings: [...new Set([...loaded.warnings, ...warnings, ...engines.warnings])],
  };
}

/** `belt stack config`. Needs no cluster, and builds and runs nothing. `trust` approves the secrets' commands. */
export async function stackConfig(
  ws: WorkspaceView,
  request: ComposeRequest,
  {
    trust = false,
    override,
    variables,
    ...directories
  }: DirectoryOptions & Pick<LoadOptions, 'override' | 'variables'> & { readonly trust?: boolean } = {},
): Promise<Pick<BuiltStack, 'file' | 'warnings'>> {
  const storeOf = async (stack: string): Promise<StackStore | null> => {
    if (!ws.cluster().exists) return null;
    const found = await withSwarm(ws, ws.cluster(), (swarm) => readStore(swarm, stack)).catch(failureIn);
    if (!isBeltError(found)) return found.store;

    if (found.code === 'state_newer') throw found;
    ws.tell('stack_warning', `Using the local .env, because any stored variables cannot be read: ${found.message}`);
    return null;
  };
  const { loaded } = await loadProject(ws, request, { storeOf, override, variables, asks: false });
  const claims = secretCommands(loaded).map(({ claim }) => claim);
  if (trust) await approve(ws, claims);

  // A cluster that does not answer only matters to a project whose directories are on a server.
  const known = ws.cluster().exists ? await knownDirectories(ws, loaded).catch(failureIn) : new Map();
  const placed = await settleDirectories(ws, loaded, isBeltError(known) ? new Map() : known, {
    ...directories,
    asks: false,
  });
  return buildStack(ws, placed, null);
}

/** Replaces image names, and labels each service with the digest of its definition. */
export function withImages(file: StackFile, images: ReadonlyMap<string, string>): StackFile {
  const services = mapValues(file.services, (own) => {
    const service = { ...own, image: images.get(own.image) ?? own.image };
    const labels = {
      ...service.deploy.labels,
      [DEFINITION_LABEL]: shortDigest(canonical(definitionOf(file, service))),
    };
    return { ...service, deploy: { ...service.deploy, labels } };
  });
  const digested = mapValues(services, (service) => {
    const { extras = {}, owner = '' } = extensionOf(service);
    const own = services[owner];
    // A pre_start step runs again whenever its service gets new containers.
    const cause = own && [{ ...definitionOf(file, own), deploy: null }, extensionOf(own).resolved?.reference];
    return extended(service, { digest: shortDigest(canonical([extras, cause])) });
  });
  return { ...file, services: digested };
}
