/** Calls the resource kinds from the features below their table, which arrives with the workspace's ports. */
import { assert, failureIn } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Ports, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { KindRelease, ReleaseInput, ReleaseKind, Rollouts } from './release-kind.ts';
import type { LastingKey, RemovalLimit, ResourceKind } from './resource-kind.ts';
import type { Takeover } from '../../planning/servers/takeover.ts';

export interface KindPorts extends Ports {
  /** Loads the table of kinds. `run/with-kinds.ts` supplies it. */
  readonly kinds?: () => Promise<readonly ResourceKind[]>;
  /** Takes a backup, which reads every kind. Throws unless the backup is complete. */
  readonly takeBackup?: (ws: Workspace) => Promise<void>;
}

export function loadKinds({ ports }: { readonly ports: KindPorts }): Promise<readonly ResourceKind[]> {
  assert(ports.kinds !== undefined, 'the ports of an operation come from withKinds()');
  return ports.kinds();
}

async function loadReleaseKinds(ws: WorkspaceView): Promise<ReleaseKind[]> {
  const loaded: ReleaseKind[] = [];
  for (const { release } of await loadKinds(ws)) if (release !== null) loaded.push(await release());
  return loaded;
}

export async function planKindReleases(input: ReleaseInput): Promise<KindRelease[]> {
  const planned: KindRelease[] = [];
  for (const { plan } of await loadReleaseKinds(input.ws)) {
    const release = await plan?.(input);
    if (release != null) planned.push(release);
  }
  return planned;
}

export async function loadRollouts(ws: WorkspaceView): Promise<Rollouts> {
  const [rollouts, other] = (await loadReleaseKinds(ws)).flatMap((kind) => kind.rollouts ?? []);
  assert(rollouts !== undefined && other === undefined, 'exactly one kind replaces tasks');
  return rollouts;
}

export async function yieldToProject(ws: Workspace, swarm: Swarm, takeover: Takeover): Promise<void> {
  for (const { yieldTo } of await loadReleaseKinds(ws)) await yieldTo?.(ws, swarm, takeover);
}

export async function readLastingKeys(ws: WorkspaceView, swarm: Swarm): Promise<LastingKey[]> {
  const keys: LastingKey[] = [];
  for (const { lastingKeys } of await loadKinds(ws)) keys.push(...((await lastingKeys?.(swarm)) ?? []));
  return keys;
}

/** Call this before containers are removed, with their service or with their node. */
export async function beforeRemoval(ws: WorkspaceView, swarm: Swarm, limit: RemovalLimit = {}): Promise<void> {
  for (const kind of await loadKinds(ws)) await kind.beforeRemoval?.(ws, swarm, limit);
}

/** {@link beforeRemoval} for commands that also work without a swarm. */
export async function beforeRemovalIfReachable(ws: WorkspaceView): Promise<void> {
  await withSwarm(ws, ws.cluster(), (swarm) => beforeRemoval(ws, swarm)).catch(failureIn);
}
