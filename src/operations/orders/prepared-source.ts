/** Creates machines from a prepared image where one is usable, and from their base image otherwise. */
import { within } from '../../concurrency/clock.ts';
import type { CreateAsk } from '../../provision/create-plan.ts';
import { preparedAmong, imageKey, type PreparedImage, imageFor } from '../../provision/prepared-images.ts';
import { asBeltError, type BeltError } from '../../errors.ts';
import type { OrderRecord } from '../../state/state.ts';
import type { OrderedMachine } from '../../machines/machine.ts';
import type { ResolvedRequest } from './create-request.ts';
import { SPEC_TAG } from '../../machines/machine.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { isFromPreparedImage, baseImageTags } from '../../machines/base-image.ts';
import { clusterExists } from '../../state/cluster.ts';
import { compressNames } from '../../range/compress.ts';
import { engineSpec } from '../../workspace/swarm-session.ts';
import { valueDigest } from '../../planning/facts/fact.ts';

/** New machines wait no longer than this for the list of images, ms. */
const LIST_MS = 10_000;

export type ImageSource = Pick<ResolvedRequest, 'ask' | 'options' | 'isArm' | 'rejectsSnapshots'>;

function baseImageOf({ ask, options }: ImageSource): string | null {
  return ask.image ?? (options['image'] === undefined ? null : String(options['image']));
}

/** Whether Docker stays disabled in the image. The user's cloud-init may mount a disk for it, and must run first. */
export const defersEngine = async (ws: WorkspaceView): Promise<boolean> =>
  (await ws.settings()).top.cloud_init !== undefined;

export async function imageKeyOf(ws: WorkspaceView, source: ImageSource): Promise<string> {
  const engine = valueDigest(await engineSpec(ws));
  return imageKey([source.ask.driver, baseImageOf(source), source.isArm === true, engine, await defersEngine(ws)]);
}

/** Empty if the driver has no snapshots. Rejects with driver errors. */
export async function listPreparedImages(
  ws: WorkspaceView,
  driver: string,
  signal = ws.signal,
): Promise<PreparedImage[]> {
  if (!clusterExists(ws.home, ws.clusterName)) return [];
  const snapshots = await ws.beside(driver, 'snapshots');
  return preparedAmong((await snapshots?.list(ws.cluster().tag, signal)) ?? []);
}

/** The request's machines by the ID of their prepared image. Null stands for the base image. */
async function chooseImages(
  ws: WorkspaceView,
  request: ImageSource,
  orders: readonly OrderRecord[],
): Promise<Map<string | null, OrderedMachine[]>> {
  const { driver, type, machines, tags } = request.ask;
  if (request.rejectsSnapshots) return new Map([[null, [...machines]]]);

  const key = await imageKeyOf(ws, request);
  const images = await listPreparedImages(ws, driver, within(LIST_MS, ws.signal)).catch((error: unknown) => {
    ws.signal.throwIfAborted();
    ws.tell('snapshots_unknown', `Failed to list the prepared images on ${driver}: ${asBeltError(error).message}`);
    return [];
  });

  // An interrupted order is only resumed with its own image. Another one could create its machines twice.
  const resumed = new Map<string, string | null>();
  for (const order of orders.toSorted((a, b) => a.askedAt.localeCompare(b.askedAt)))
    if (order.driver === driver && order.type === type && order.tags?.[SPEC_TAG] === tags?.[SPEC_TAG])
      for (const { name } of order.machines) resumed.set(name, isFromPreparedImage(order.tags) ? order.image : null);

  return Map.groupBy(
    machines,
    ({ name, region }) => (resumed.has(name) ? resumed.get(name) : imageFor(images, { key, region })?.id) ?? null,
  );
}

interface Attempt {
  readonly refused: readonly { readonly name: string; readonly error: BeltError }[];
}

/** Calls `create` for each image, and returns the results without the refusals that the base image was tried for. */
export async function createFromPrepared<Result extends Attempt>(
  ws: WorkspaceView,
  request: ImageSource,
  orders: readonly OrderRecord[],
  create: (ask: CreateAsk) => Promise<Result>,
): Promise<Result[]> {
  const { ask } = request;
  const tags = { ...ask.tags, ...baseImageTags(baseImageOf(request)) };
  const byImage = await chooseImages(ws, request, orders);
  const plain = byImage.get(null) ?? [];
  const results: Result[] = [];

  for (const [image, machines] of byImage) {
    if (image === null) continue;
    const result = await create({ ...ask, machines, image, tags });

    // After any other error the machine may exist, or the base image would fail too.
    const rejected = result.refused.filter(
      ({ error }) => ['driver', 'driver_auth', 'config'].includes(error.code) && !error.retryable,
    );
    const names = new Set(rejected.map(({ name }) => name));
    if (rejected[0] !== undefined)
      ws.tell(
        'prepared_image_problem',
        `Creating ${compressNames([...names])} without the prepared image: ${rejected[0].error.message}`,
      );
    plain.push(...machines.filter(({ name }) => names.has(name)));
    results.push({ ...result, refused: result.refused.filter(({ name }) => !names.has(name)) });
  }

  if (plain.length > 0) results.push(await create({ ...ask, machines: plain }));
  return results;
}
