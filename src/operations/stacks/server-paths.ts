/** Finds the project's directories that are on a server, because the stack was moved there from Compose. */
import path from 'node:path';

import { mountsOf } from '../../planning/stacks/anonymous.ts';
import { dataMounts, type ServerBind, serverPaths, withServerPaths } from '../../planning/stacks/server-paths.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { findProject } from '../servers/find-conflicts.ts';
import type { LoadedProject } from './read-compose.ts';

/** The host paths of the stack's services. Before its first successful release, those of its Compose project too. */
async function readBinds(ws: WorkspaceView, swarm: Swarm, stack: string): Promise<ServerBind[]> {
  const [services, releases] = await Promise.all([readLiveServices(swarm, stack), readReleases(swarm, stack)]);
  const deployed = services
    .flatMap(({ Spec }) => mountsOf(Spec))
    .filter(({ Type }) => Type === 'bind')
    .map(({ Source, Target }) => ({ source: Source, target: Target }));
  if (releases.some(({ status }) => status === 'deployed')) return deployed;

  return [...deployed, ...(await findProject(ws, swarm, stack, { hasData: true })).flatMap(({ binds }) => binds)];
}

/** Asks the cluster only if the project mounts one of its own paths that may be data. */
export async function keepServerPaths(ws: WorkspaceView, loaded: LoadedProject): Promise<LoadedProject> {
  const mounts = dataMounts(loaded);
  if (mounts.length === 0) return loaded;

  const binds = await withSwarm(ws, ws.cluster(), (swarm) => readBinds(ws, swarm, loaded.project.name));
  const paths = serverPaths(mounts, binds);
  const onServer = new Set(paths.values());
  const notes = [...paths].map(
    ([local, remote]) =>
      `The mount ./${path.relative(loaded.folder, local)} uses ${remote} on the server, and is not uploaded. To deploy this computer's files instead, mount them read-only.`,
  );
  return {
    ...loaded,
    project: withServerPaths(loaded.project, paths),
    isLocal: (source) => !onServer.has(source) && loaded.isLocal(source),
    warnings: [...loaded.warnings, ...notes],
  };
}
