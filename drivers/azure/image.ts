/**
 * What machines are made from: an image of the marketplace, `publisher:offer:sku:version`, or a resource of the
 * subscription by its id.
 */
import type { ImageReference, VirtualMachine } from '@azure/arm-compute';
import { BeltError, cmd, failureIn } from '../../src/errors.ts';
import type { AzureApi } from './api.ts';
import { isArmType } from './types.ts';

/** Group and name of a resource of a group. */
export function resourceOf(id: string): { group: string; name: string } {
  const parts = id.split('/');
  return { group: parts[4] ?? '', name: parts.at(-1) ?? '' };
}

export function imageReference(image: string): ImageReference {
  if (image.startsWith('/')) return { id: image };
  const [publisher = '', offer = '', sku = '', version = ''] = image.split(':');
  return { publisher, offer, sku, version };
}

/** For an Arm size, the Arm variant of an Ubuntu or Debian image. Every other image is used as it is. */
export function imageFor(image: string, type: string): string {
  const known = /^((?:canonical|debian):[^:]+:(?:server|minimal|\d+|\d+_\d+-lts))(?:-gen[12])?:/i;
  return isArmType(type) ? image.replace(known, '$1-arm64:') : image;
}

/** What Azure says of an image, or of the group of one, that it has not. */
const MISSING = /^(Resource|ResourceGroup)?NotFound$/;
const OWN =
  /^\/subscriptions\/([^/]+)\/resourceGroups\/[^/]+\/providers\/Microsoft\.Compute\/(images|snapshots)\/[^/]+$/i;

/**
 * The regions of which Azure says that they lack the image. Nothing else counts: a role may make machines without the
 * right to read images, and those of galleries and of other subscriptions are not asked about.
 */
export async function regionsLacking(
  api: AzureApi,
  subscription: string | undefined,
  image: string,
  regions: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const [, owner, kind] = OWN.exec(image) ?? [];
  if (image.startsWith('/') && owner?.toLowerCase() !== subscription?.toLowerCase()) return [];
  const { images, snapshots, virtualMachineImages: marketplace } = api.compute;
  const has = async (region: string, options: { readonly abortSignal: AbortSignal }): Promise<boolean> => {
    if (kind !== undefined) {
      const { group, name } = resourceOf(image);
      return (await (/images/i.test(kind) ? images : snapshots).get(group, name, options)).location === region;
    }
    const { publisher = '', offer = '', sku = '', version = '' } = imageReference(image);
    return version.toLowerCase() === 'latest'
      ? (await marketplace.list(region, publisher, offer, sku, { ...options, top: 1 })).length > 0
      : marketplace.get(region, publisher, offer, sku, version, options).then(() => true);
  };
  const lacks = (region: string): Promise<boolean> =>
    api
      .lookIn(
        region,
        (once, abortSignal) => once.call('listVm', async () => !(await has(region, { abortSignal })), abortSignal),
        signal,
      )
      .catch((error) => MISSING.test(failureIn(error).reason ?? ''));
  const lacking: string[] = [];
  for (const region of regions) if (await lacks(region)) lacking.push(region);
  return lacking;
}

/** Whether machines boot from a managed image: the given one, or the one that belt creates for a snapshot. */
export const isManagedImage = (image: string | null): boolean => OWN.test(image ?? '');

export const cannotBoot = (type: string): BeltError =>
  new BeltError('driver', `Size ${type} has only NVMe disks, so it cannot boot from a snapshot or a managed image`, {
    hint: { commands: [cmd`belt sizes`], text: 'Use a size up to v5, or a marketplace or gallery image.' },
  });

/** The image of a machine, as it is shown. */
export function imageOf(vm: VirtualMachine): string | null {
  const { id, publisher, offer, sku, version } = vm.storageProfile?.imageReference ?? {};
  return publisher === undefined
    ? id === undefined
      ? null
      : resourceOf(id).name
    : [publisher, offer, sku, version].join(':');
}

/**
 * What the order's machines can be made from: a snapshot cannot, but an image of it, which is made beside it once.
 * Generalized, so that a machine of it is a new one to Azure and to cloud-init: with a name, keys and user data of its
 * own. Anything else is given back as it is.
 */
export async function usableImage(api: AzureApi, image: string | null, signal: AbortSignal): Promise<string | null> {
  if (image === null || !/\/Microsoft\.Compute\/snapshots\/[^/]+$/i.test(image)) return image;
  const { group, name } = resourceOf(image);
  const { location, tags, hyperVGeneration } = await api.call(
    'listVm',
    () => api.compute.snapshots.get(group, name, { abortSignal: signal }),
    signal,
  );
  const body = {
    location,
    tags: { ...tags },
    hyperVGeneration: hyperVGeneration ?? 'V2',
    storageProfile: { osDisk: { osType: 'Linux' as const, osState: 'Generalized' as const, snapshot: { id: image } } },
  };
  const made = await api.call(
    'putVm',
    async () => api.compute.images.createOrUpdate(group, name, body, { abortSignal: signal, ...api.wait }),
    signal,
  );
  return made.id ?? null;
}
