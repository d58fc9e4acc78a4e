/** Prepared images in `plan` and `apply`. A failure is only a warning, because machines can be created without them. */
import type { Amounts } from '../../planning/groups/prices.ts';
import type { ImageBuild } from './build-image.ts';
import type { ImagePlan } from '../../provision/prepared-images.ts';
import type { KindInput } from '../declaration/resource-kind.ts';
import type { KindPlan } from '../declaration/resource-kind.ts';
import type { Machine } from '../../machines/machine.ts';
import type { PreparedImage } from '../../provision/prepared-images.ts';
import type { ResourceChange } from '../declaration/resource-kind.ts';
import { isBilled, currencyOf, SNAPSHOT_TERMS } from '../../../drivers/registry.ts';
import { addAmounts } from '../../planning/groups/prices.ts';
import { planBuilds, lockBuilds, imageNeeds, buildPreparedImage } from './build-image.ts';
import { failureIn, cmd } from '../../errors.ts';
import { removePreparedImage, removeBuilders, preparedDrivers, findBuilders } from './cleanup.ts';
import { formatCommand } from '../../hint.ts';
import { listPreparedImages } from '../orders/prepared-source.ts';

/** The assumed size of an image that does not exist yet. */
const ESTIMATED_GB = 3;
const HOURS_PER_MONTH = 730;

interface DriverPlan extends ImagePlan<ImageBuild> {
  readonly driver: string;
  readonly builders: readonly Machine[];
}

async function planDriver({ ws, groups, orders }: KindInput, driver: string): Promise<DriverPlan> {
  const own = orders.filter(({ group, ask }) => groups[group]?.prepare && ask.driver === driver);
  const needs: ImageBuild[] = [];
  for (const order of own) needs.push(...(await imageNeeds(ws, order)));
  for (const { group } of own.filter((order) => !needs.some(({ source }) => source === order)))
    ws.tell(
      'prepared_image',
      `Ignoring prepare for group ${group}, because ${driver} cannot create its machines from a snapshot`,
    );

  const [images, { leftover, busy }] = await Promise.all([listPreparedImages(ws, driver), findBuilders(ws, driver)]);
  const plan = { ...planBuilds(ws, driver, needs, images), driver, builders: leftover };
  if (busy[0] === undefined) return plan;

  const remove = formatCommand(cmd`belt rm ${busy[0].name}`);
  ws.tell(
    'prepared_image',
    `Another operator is building an image on ${driver}. If that command was killed, run: ${remove}`,
  );
  return { ...plan, builds: [], obsolete: [] };
}

async function forEachDriver(input: KindInput, act: (driver: string) => Promise<unknown>): Promise<void> {
  const { ws, groups, appliedGroups, unavailable } = input;
  const drivers = new Set([...(await preparedDrivers(ws, groups)), ...(await preparedDrivers(ws, appliedGroups))]);

  for (const driver of drivers) {
    if (unavailable.some((scope) => scope.split(':')[0] === driver)) continue;
    await act(driver).catch((error: unknown) => {
      ws.signal.throwIfAborted();
      ws.tell(
        'prepared_image_problem',
        `Failed to update the prepared images on ${driver}: ${failureIn(error).message}`,
      );
    });
  }
}

function hourlyPrice(driver: string, images: readonly (PreparedImage | ImageBuild)[]): Amounts {
  const perGb = SNAPSHOT_TERMS[driver]?.pricePerGb;
  const gb = images.reduce((sum, image) => sum + (('sizeGb' in image && image.sizeGb) || ESTIMATED_GB), 0);
  return perGb === undefined || gb === 0 ? {} : { [currencyOf(driver)]: (gb * perGb) / HOURS_PER_MONTH };
}

/** Such as `build on a temporary cx23 machine (about 0.05 EUR/month)`. */
export function describeBuild({ source: { ask } }: ImageBuild): string {
  const perGb = SNAPSHOT_TERMS[ask.driver]?.pricePerGb;
  const build = `build on a temporary ${ask.type} machine`;
  if (perGb === undefined) return isBilled(ask.driver) ? `${build} (storage price unknown)` : build;
  return `${build} (storage: about ${(perGb * ESTIMATED_GB).toFixed(2)} ${currencyOf(ask.driver)}/month)`;
}

function changesOf({ driver, builds, current, obsolete, builders }: DriverPlan): ResourceChange[] {
  const kind = 'prepared image';
  const row = (name: string, change: ResourceChange['change'], effect: string): ResourceChange => ({
    kind,
    name,
    change,
    summary: `${kind} ${name}: ${effect}`,
  });
  // A renewal counts as an update, which a protected cluster allows.
  const removal = builds.length + current.length > 0 ? 'update' : 'remove';

  return [
    ...builders.map(({ name, region }) => row(`${driver}:${region}`, 'update', `remove the leftover builder ${name}`)),
    ...builds.map((build) => row(`${driver}:${build.region}`, 'create', describeBuild(build))),
    ...obsolete.map(({ name }) => row(name, removal, 'remove')),
  ];
}

export async function planImageChanges(input: KindInput): Promise<KindPlan> {
  const plans: DriverPlan[] = [];
  await forEachDriver(input, async (driver) => plans.push(await planDriver(input, driver)));

  const before = addAmounts(
    plans.map(({ driver, current, obsolete }) => hourlyPrice(driver, [...current, ...obsolete])),
  );
  const after = addAmounts(plans.map(({ driver, current, builds }) => hourlyPrice(driver, [...current, ...builds])));
  return { changes: plans.flatMap(changesOf), price: { before, after } };
}

export function applyImageChanges(input: KindInput): Promise<void> {
  const { ws } = input;
  return forEachDriver(input, async (driver) => {
    using _lock = lockBuilds(ws);
    const { builders, builds, obsolete } = await planDriver(input, driver);
    await removeBuilders(ws, builders);

    for (const build of builds) {
      const { name } = await buildPreparedImage(ws, build, 'apply');
      ws.tell('prepared_image', `Built prepared image ${name}`);
    }
    for (const image of obsolete) await removePreparedImage(ws, image);
  });
}
