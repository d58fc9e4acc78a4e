/** Lists the cluster's stored images, and frees the space of images that nothing needs. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import type { Outcome } from '../../errors.ts';
import { imageReference, storedDigest } from '../../planning/images/reference.ts';
import { NodeImage, unusedImages } from '../../planning/images/unused.ts';
import { counted } from '../../range/counted.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { holdersOf, imageStores, readCatalog, storeStatuses, updateCatalog } from '../../swarm/images/catalog.ts';
import { removeUnlessInUse } from '../../swarm/stacks/objects.ts';
import { readList, readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import { requiredImages } from '../../swarm-agent/protocol/releases.ts';
import type { StoredImage } from '../../swarm-agent/protocol/images.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { requireEngines, withEngines } from '../engines/require-engines.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { removeTokenImages } from '../../swarm/images/token-images.ts';

/** A deployment removes unused stored images only after this long, because `belt image push` may precede their use. */
const AUTOMATIC_AFTER_MS = 86_400_000;
/** Beyond this many unused images, the oldest are removed sooner. */
const UNUSED_MAX = 30;
const NODE_CONCURRENCY = 50;

/** The images that services run, that `docker service rollback` needs, and that belt's releases need. */
async function neededImages(swarm: Swarm): Promise<{ readonly all: string[]; readonly users: Map<string, string[]> }> {
  const [services, releases] = await Promise.all([readLiveServices(swarm, null), readReleases(swarm, null)]);
  const current = services.map(({ Spec }) => [Spec.TaskTemplate.ContainerSpec.Image, Spec.Name] as const);
  const users = new Map(
    [...Map.groupBy(current, ([image]) => storedDigest(image) ?? image)].map(([image, uses]) => [
      image,
      uses.map(([, name]) => name),
    ]),
  );
  return { all: requiredImages(services, releases), users };
}

export interface ImageRow extends Pick<StoredImage, 'name' | 'digest' | 'bytes'> {
  readonly reference: string;
  readonly pushedAt: string;
  /** The managers that have a complete copy. */
  readonly managers: readonly string[];
  readonly services: readonly string[];
  readonly status: 'in use' | 'kept for rollback' | 'unused';
}

export function listImages(ws: WorkspaceView): Promise<ImageRow[]> {
  return withEngines(ws, async (swarm) => {
    const images = await readCatalog(swarm);
    if (images.length === 0) return [];
    const [statuses, { all, users }] = await Promise.all([
      imageStores(swarm, ws.signal).then((stores) => storeStatuses(stores, null, ws.signal)),
      neededImages(swarm),
    ]);
    const kept = new Set(all.map(storedDigest));
    return images.map((image): ImageRow => {
      const { name, digest, bytes, pushedAt } = image;
      const services = users.get(digest) ?? [];
      const status = services.length > 0 ? 'in use' : kept.has(digest) ? 'kept for rollback' : 'unused';
      return {
        name,
        digest,
        bytes,
        reference: imageReference(image),
        pushedAt: new Date(pushedAt).toISOString(),
        managers: holdersOf(statuses, image),
        services,
        status,
      };
    });
  });
}

/** Removes the stored images that nothing needs, and resolves with them. The caller holds the lease. */
export async function pruneStoredImages(
  ws: WorkspaceView,
  swarm: Swarm,
  { automatic, dryRun }: { readonly automatic: boolean; readonly dryRun: boolean },
): Promise<StoredImage[]> {
  const images = await readCatalog(swarm);
  const isOld = ({ pushedAt }: StoredImage): boolean => ws.ports.now() - pushedAt > AUTOMATIC_AFTER_MS;
  if (images.length === 0 || (automatic && images.length <= UNUSED_MAX && !images.some(isOld))) return [];
  const needed = new Set((await neededImages(swarm)).all.map(storedDigest));
  const unused = images.filter(({ digest }) => !needed.has(digest));
  const removed = unused.filter((image, at) => !automatic || isOld(image) || at < unused.length - UNUSED_MAX);
  if (dryRun || removed.length === 0) return removed;
  await updateCatalog(swarm, (listed) =>
    listed.filter(({ name, digest }) => !removed.some((image) => image.name === name && image.digest === digest)),
  );
  await removeTokenImages(swarm, removed);
  // A manager that is not reached deletes the blobs by itself later.
  await storeStatuses(await imageStores(swarm, ws.signal), 'prune', ws.signal);
  return removed;
}

export interface Pruned {
  readonly stored: readonly Pick<StoredImage, 'name' | 'digest' | 'bytes'>[];
  /** For each node, the images that were removed. */
  readonly nodes: readonly Outcome<{ readonly images: readonly string[] }>[];
}

/** `belt image prune`. With `all`, tagged images that no registry has are removed too. */
export function pruneImages(whole: Workspace, { all }: { readonly all: boolean }): Promise<Pruned> {
  requireEngines(whole);
  const prune = async (ws: Workspace, swarm: Swarm): Promise<Pruned> => {
    const [{ all: needed }, { nodes }] = await Promise.all([neededImages(swarm), swarm.cluster('cluster.nodes', {})]);
    const names = nodes.filter(({ engine }) => engine === 'docker').map(({ name }) => name);
    const onNodes = <T>(title: string, act: (name: string) => Promise<T>): Promise<Outcome<T>[]> =>
      ws.during('remove', title, names.length, (report) =>
        runAll(names, act, {
          limit: NODE_CONCURRENCY,
          signal: ws.signal,
          nameOf: (name) => name,
          onDone: (_outcome, done, failed) => report({ done, failed }),
        }),
      );
    const found = await onNodes('listing images', (name) => unusedOn(swarm, name, needed, all));
    const stored = await pruneStoredImages(ws, swarm, { automatic: false, dryRun: true });
    const count = found.reduce((sum, one) => sum + (one.ok ? one.value.length : 0), 0);
    const described = (images: readonly NodeImage[]) => ({
      images: images.map(({ Id, RepoTags, RepoDigests }) => RepoTags[0] ?? RepoDigests[0] ?? Id),
    });
    if (ws.choice.dryRun || count + stored.length === 0)
      return { stored, nodes: found.map((one) => (one.ok ? { ...one, value: described(one.value) } : one)) };
    await ws.ask({
      code: 'destroy',
      message: `Remove ${counted(count, 'unused image')} from the nodes and ${stored.length} from the cluster's store?`,
      default: false,
    });
    await propose(ws, stepOn('prune', names, `remove ${counted(count + stored.length, 'unused image')}`));
    const byNode = new Map<string, Outcome<NodeImage[]>>(found.map((one) => [one.name, one]));
    const removed = await onNodes('removing images', async (name) => {
      const listed = byNode.get(name);
      if (listed?.ok !== true) throw listed?.error;
      return described(await removeFrom(swarm, name, listed.value));
    });
    return { stored: await pruneStoredImages(ws, swarm, { automatic: false, dryRun: false }), nodes: removed };
  };
  return whole.choice.dryRun ? withEngines(whole, (swarm) => prune(whole, swarm)) : withLeasedSwarm(whole, prune);
}

/** Removes the unused images of the nodes, and returns their number. The caller holds the lease. */
export async function pruneNodes(
  ws: WorkspaceView,
  swarm: Swarm,
  names: readonly string[],
): Promise<Outcome<number>[]> {
  const { all: needed } = await neededImages(swarm);
  const prune = async (name: string): Promise<number> =>
    (await removeFrom(swarm, name, await unusedOn(swarm, name, needed, false))).length;
  return runAll(names, prune, { limit: NODE_CONCURRENCY, signal: ws.signal, nameOf: (name) => name });
}

const engineOn = (swarm: Swarm, name: string): Pick<Swarm, 'engine'> => ({
  engine: (request) => swarm.engineOn(swarm.endpoint(name), request),
});

async function unusedOn(swarm: Swarm, name: string, needed: readonly string[], all: boolean): Promise<NodeImage[]> {
  const [images, containers] = await Promise.all([
    readList(engineOn(swarm, name), '/images/json', NodeImage),
    readList(engineOn(swarm, name), '/containers/json?all=true', v.object({ ImageID: v.string() })),
  ]);
  return unusedImages(images, { needed, inContainers: containers.map(({ ImageID }) => ImageID), all });
}

/** Without force, so the engine keeps an image that a container has started to use meanwhile. */
async function removeFrom(swarm: Swarm, name: string, images: readonly NodeImage[]): Promise<NodeImage[]> {
  const removed: NodeImage[] = [];
  for (const image of images) {
    const references = [...image.RepoTags, ...image.RepoDigests, image.Id];
    for (const reference of references)
      await removeUnlessInUse(engineOn(swarm, name), `/images/${encodeURI(reference)}`);
    removed.push(image);
  }
  const left = new Set((await readList(engineOn(swarm, name), '/images/json', NodeImage)).map(({ Id }) => Id));
  return removed.filter(({ Id }) => !left.has(Id));
}
