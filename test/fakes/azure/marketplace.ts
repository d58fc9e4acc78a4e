/** The locations of the fake subscription, and the images that the marketplace has in each of them. */
import { ArmError } from './state.ts';

/** Display names, as the API returns them. */
export const LOCATIONS = ['West Europe', 'North Europe', 'East US', 'East US 2', 'Southeast Asia', 'Sweden Central'];

/** Whether a location with this name exists, such as `westeurope`. */
export const isLocation = (name: string): boolean =>
  LOCATIONS.some((one) => one.toLowerCase().replaceAll(' ', '') === name);

/** Versions by `publisher:offer:sku`, which is case-insensitive in Azure. */
const VERSIONS: Readonly<Record<string, readonly string[]>> = {
  'canonical:ubuntu-24_04-lts:server': ['24.04.202409120'],
  'canonical:ubuntu-24_04-lts:server-arm64': ['24.04.202409120'],
  'debian:debian-13:13-gen2': ['0.20260831.2587'],
  'debian:debian-13:13-arm64': ['0.20260831.2587'],
  'debian:debian-12:12-gen2': ['0.20240901.1857'],
};

const VERSIONS_PATH =
  /\/locations\/([^/]+)\/publishers\/([^/]+)\/artifacttypes\/vmimage\/offers\/([^/]+)\/skus\/([^/]+)\/versions(?:\/([^/]+))?$/;

/** Responds to a request for one or all versions of an image. Returns null for other paths. Throws `ArmError`. */
export function imageVersions(path: string, mayRead: boolean): unknown {
  const [, location, publisher, offer, sku, version] = VERSIONS_PATH.exec(path) ?? [];
  if (location === undefined) return null;
  if (!mayRead) throw new ArmError(403, 'AuthorizationFailed', 'The client does not have authorization.');
  if (!isLocation(location))
    throw new ArmError(
      400,
      'NoRegisteredProviderFound',
      `No registered resource provider found for location '${location}' for type 'locations/publishers'.`,
    );
  const found = (VERSIONS[`${publisher}:${offer}:${sku}`.toLowerCase()] ?? [])
    .filter((name) => version === undefined || name === version)
    .map((name) => ({ name, location }));
  if (found.length === 0) throw new ArmError(404, 'NotFound', 'Artifact: VMImage was not found.');
  return version === undefined ? found : found[0];
}

/** Throws `ArmError` if the image is not in the marketplace. */
export function checkPlatformImage({ publisher, offer, sku, version = '' }: Readonly<Record<string, string>>): void {
  const name = `${publisher}:${offer}:${sku}`;
  if (VERSIONS[name.toLowerCase()]?.some((one) => version === 'latest' || one === version) !== true)
    throw new ArmError(404, 'PlatformImageNotFound', `The platform image '${name}:${version}' is not available.`);
}
