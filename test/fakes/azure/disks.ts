/**
 * Disks, snapshots and images as the fake subscription checks and makes them. Azure's schemas beside the checkout have
 * none for these; what their documentation rules out is refused here, and TypeScript holds belt's bodies to the SDK's
 * own types.
 */
import { checkPlatformImage } from './marketplace.ts';
import { ArmError, type Body, type Resource, type Subscription } from './state.ts';

export const SNAPSHOT = 'Microsoft.Compute/snapshots';
export const IMAGE = 'Microsoft.Compute/images';

type Disk = { diskSizeGB?: number; hyperVGeneration?: string; securityProfile?: { securityType?: string } };

/** A PUT of a snapshot or an image with what the platform fills in. Throws {@link ArmError}. */
export function settleDisk(sub: Subscription, type: string, name: string, body: Body): void {
  if (typeof body['location'] !== 'string')
    throw new ArmError(400, 'LocationRequired', 'The location property is required for this definition.');
  const allowed = type === SNAPSHOT ? /^[\w-]{1,80}$/ : /^[\w.-]{1,80}$/;
  if (!allowed.test(name))
    throw new ArmError(400, 'InvalidParameter', `The value '${name}' of parameter 'name' is invalid.`);
  const properties = body['properties'] as Body;
  if (type === SNAPSHOT) settleSnapshot(sub, String(body['location']), properties);
  else settleImage(sub, String(body['location']), properties);
}

function settleSnapshot(sub: Subscription, location: string, properties: Body): void {
  const { createOption, sourceResourceId } = properties['creationData'] as {
    createOption?: string;
    sourceResourceId?: string;
  };
  if (createOption !== 'Copy')
    throw new ArmError(
      400,
      'InvalidParameter',
      `The value '${createOption}' of parameter 'creationData.createOption' is invalid.`,
    );
  const { diskSizeGB, hyperVGeneration, securityProfile } = source(
    sub,
    sourceResourceId,
    'Microsoft.Compute/disks',
    location,
  ).body['properties'] as Disk;
  Object.assign(properties, {
    diskSizeGB,
    hyperVGeneration,
    securityProfile,
    osType: 'Linux',
    timeCreated: new Date(sub.now()).toISOString(),
  });
}

function settleImage(sub: Subscription, location: string, properties: Body): void {
  const { osDisk } = properties['storageProfile'] as {
    osDisk: { osType?: string; osState?: string; snapshot?: { id?: string } };
  };
  if (osDisk.osType !== 'Linux' || osDisk.osState !== 'Generalized')
    throw new ArmError(400, 'InvalidParameter', "Required parameter 'osDisk.osState' is missing or wrong.");
  const { hyperVGeneration, securityProfile } = source(sub, osDisk.snapshot?.id, SNAPSHOT, location).body[
    'properties'
  ] as Disk;
  if (securityProfile?.securityType === 'TrustedLaunch')
    throw new ArmError(
      409,
      'OperationNotAllowed',
      'Managed images are not supported with security type TrustedLaunch.',
    );
  if (properties['hyperVGeneration'] !== hyperVGeneration)
    throw new ArmError(
      400,
      'InvalidParameter',
      'The hypervisor generation of the image does not match that of its source.',
    );
}

/** What `id` names, of this type and in this place. Throws {@link ArmError}. */
function source(sub: Subscription, id: string | undefined, type: string, location: unknown): Resource {
  const found = sub.resources.get((id ?? '').toLowerCase());
  if (found?.type !== type) throw new ArmError(404, 'ResourceNotFound', `The Resource '${id}' was not found.`);
  if (found.body['location'] !== location)
    throw new ArmError(400, 'InvalidParameter', `'${id}' is in another location.`);
  return found;
}

/** An image must be there; one that is named by its id, in the machine's own place. Throws {@link ArmError}. */
export function checkImage(sub: Subscription, storageProfile: unknown, location: unknown, size: unknown): void {
  const image = (storageProfile as { imageReference?: Record<string, string> } | undefined)?.imageReference;
  if (image?.['id'] !== undefined && sub.sizes.some(({ name, isNvmeOnly }) => name === size && isNvmeOnly))
    throw new ArmError(400, 'InvalidParameter', `The VM size '${size}' cannot boot with this OS image or disk.`);
  if (image?.['id'] !== undefined) source(sub, image['id'], IMAGE, location);
  else if (image !== undefined) checkPlatformImage(image);
}
