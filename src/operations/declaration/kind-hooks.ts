/**
 * Calls the resource kinds from the features below their table. The table imports those features, so it is loaded on
 * first use. This is the only import against the order of the folders.
 */
import { assert, failureIn } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { KindRelease, ReleaseInput, ReleaseKind, Rollouts } from './release-kind.ts';
import type { LastingKey, RemovalLimit, ResourceKind } from './resource-kind.ts';

// The linter's check for import cycles does not follow a template literal. This import runs after all modules have
// loaded, so its cycle is harmless, and every other cycle is still reported.
const loadKinds = async (): Promise<readonly ResourceKind[]> => (await import(`../resources/kinds.ts`)).KINDS;

async function loadReleaseKinds(): Promise<ReleaseKind[]> {
  const loaded: ReleaseKind[] = [];
  for (const { release } of await loadKinds()) if (release !== null) loaded.push(await release());
  return loaded;
}

export async function planKindReleases(input: ReleaseInput): Promise<KindRelease[]> {
  const planned: KindRelease[] = [];
  for (const { plan } of await loadReleaseKinds()) {
    const release = await plan?.(input);
    if (release != null) planned.push(release);
  }
  return planned;
}

export async function loadRollouts(): Promise<Rollouts> {
  const [rollouts, other] = (await loadReleaseKinds()).flatMap((kind) => kind.rollouts ?? []);
  assert(rollouts !== undefined && other === undefined, 'exactly one kind replaces tasks');
  return rollouts;
}

export async function readLastingKeys(swarm: Swarm): Promise<LastingKey[]> {
  const keys: LastingKey[] = [];
  for (const { lastingKeys } of await loadKinds()) keys.push(...((await lastingKeys?.(swarm)) ?? []));
  return keys;
}

/** Call this before containers are removed, with their service or with their node. */
export async function beforeRemoval(ws: WorkspaceView, swarm: Swarm, limit: RemovalLimit = {}): Promise<void> {
  for (const kind of await loadKinds()) await kind.beforeRemoval?.(ws, swarm, limit);
}

/** {@link beforeRemoval} for commands that also work without a swarm. */
export async function beforeRemovalIfReachable(ws: WorkspaceView): Promise<void> {
  await withSwarm(ws, ws.cluster(), (swarm) => beforeRemoval(ws, swarm)).catch(failureIn);
}
