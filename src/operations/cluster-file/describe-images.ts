/** The images that a described group must name, so that healing creates its machines from the same system. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { DRIVERS } from '../../../drivers/registry.ts';
import { topInForce } from '../../config/settings.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** By machine name, the images that differ from the configured one. Warns about one that is no longer offered. */
export async function ownImages(ws: WorkspaceView, machines: readonly Machine[]): Promise<Map<string, string>> {
  const settings = await ws.settings();
  const images = new Map<string, string>();
  const chosen = machines.filter(
    (one) => !usesOwnServers(one.driver) && DRIVERS[one.driver]?.hasOwnImage?.(one) !== false,
  );

  for (const same of Map.groupBy(chosen, ({ driver, image }) => `${driver} ${image}`).values()) {
    const { driver, image } = same[0] as Machine;
    const configured = topInForce(settings, driver, 'image') ?? (await ws.driverOptions(driver, settings))['image'];
    if (image === null || image === String(configured)) continue;

    const regions = [...new Set(same.map(({ region }) => region))];
    const problems = await (await ws.driver(driver)).validate(ws.signal, image, regions);
    const names = same.map(({ name }) => name);
    if (problems.some(({ key }) => key === 'image'))
      ws.tell(
        'sizes_differ',
        `${driver} does not offer the image of ${compressNames(names)} (${image}), so their replacements get the default image`,
      );
    else for (const name of names) images.set(name, image);
  }
  return images;
}

/** A group's `image`: the most common one on each driver. Warns about the machines that have another. */
export function groupImage(
  ws: WorkspaceView,
  members: readonly { readonly name: string }[],
  machines: readonly Machine[],
  images: ReadonlyMap<string, string>,
): string | Record<string, string> | undefined {
  const names = new Set(members.map(({ name }) => name));
  const byDriver = Map.groupBy(
    machines.filter(({ name }) => names.has(name)),
    ({ driver }) => driver,
  );

  const chosen: Record<string, string> = {};
  for (const [driver, own] of byDriver) {
    const [first, ...others] = [...Map.groupBy(own, ({ name }) => images.get(name))].toSorted(
      ([, a], [, b]) => b.length - a.length,
    );
    const image = first?.[0];
    if (image !== undefined) chosen[driver] = image;

    const outliers = others.flatMap(([, rest]) => rest.map(({ name }) => name));
    if (outliers.length > 0)
      ws.tell(
        'sizes_differ',
        `A group has one image (${image ?? 'the default'}), which the replacements of ${compressNames(outliers)} get too`,
      );
  }

  const [only] = Object.values(chosen);
  return byDriver.size > 1 && only !== undefined ? chosen : only;
}
