/** `belt snapshot prepare`: builds a prepared image without a cluster file. */
import { done } from '../../machines/outcome.ts';
import { stepOn, propose } from '../../workspace/propose.ts';
import { cmd, type Outcome, BeltError } from '../../errors.ts';
import { IMAGE_OWNERS } from '../../provision/prepared-images.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { planBuilds, lockBuilds, imageNeeds, buildPreparedImage } from './build-image.ts';
import { describeBuild } from './lifecycle.ts';
import { removeBuilders, findBuilders } from './cleanup.ts';
import { listPreparedImages } from '../orders/prepared-source.ts';
import { noSnapshots } from '../orders/snapshots.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { resolveCreateRequest } from '../orders/create-request.ts';
import { topInForce } from '../../config/settings.ts';

export interface PrepareRequest {
  readonly size: string;
  readonly region?: string | undefined;
  readonly image?: string | undefined;
}

/** Builds the images that are missing or outdated. Returns an outcome for each image, by its name. */
export async function prepareSnapshots(ws: Workspace, { size, region, image }: PrepareRequest): Promise<Outcome[]> {
  const settings = await ws.settings();
  const regions = String(region ?? topInForce(settings, settings.driver, 'region') ?? '').split(',');
  const request = await resolveCreateRequest(ws, {
    size,
    region,
    image,
    ranges: [`builder[1:${regions.length}]`],
    timeout: '10m',
    spot: false,
  });
  const { driver, type } = request.ask;
  if ((await ws.beside(driver, 'snapshots')) === null) throw noSnapshots(driver);

  const needs = await imageNeeds(ws, request);
  if (needs.length === 0)
    throw new BeltError('failed', `${driver} cannot create ${type} machines from a snapshot`, {
      hint: cmd`belt sizes`,
    });

  // `belt apply` may remove its own images at any time.
  const images = (await listPreparedImages(ws, driver)).filter(({ isManaged }) => !isManaged);
  const { builds, current } = planBuilds(ws, driver, needs, images);
  await propose(
    ws,
    builds.flatMap((build) =>
      stepOn('create', [IMAGE_OWNERS.operator], `image in ${build.region}: ${describeBuild(build)}`),
    ),
  );

  await ws.establish(() => Promise.resolve(protectProject(ws)));
  using _lock = lockBuilds(ws);
  await removeBuilders(ws, (await findBuilders(ws, driver)).leftover);

  const outcomes = current.map(({ name }) => done(name, 'already exists'));
  for (const build of builds) outcomes.push(done((await buildPreparedImage(ws, build, 'operator')).name, 'created'));
  return outcomes;
}
