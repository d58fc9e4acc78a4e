/** The bodies of machines and scale sets. */
import type { VirtualMachine, VirtualMachineScaleSet } from '@azure/arm-compute';
import { BeltError, failureIn } from '../../src/errors.ts';
import type { CreateOrder } from '../../src/provision/driver.ts';
import { encodeNames } from '../../src/machines/name-runs.ts';
import { DEFAULT_REGION_TAG, systemTags } from './default-region.ts';
import { imageFor, imageReference } from './image.ts';
import { ownTags } from './network.ts';
import type { AzureOptions } from './options.ts';
import { isTaggedManager } from '../../src/machines/manager-identity.ts';

/** Machines of one scale set (Flexible mode takes 1,000). */
export const SET_MAX = 1_000;
const CUSTOM_DATA_MAX = 65_535;
const TAG_VALUE_MAX = 256;
/** The newest network API a Flexible scale set's profile may name. */
const PROFILE_NETWORK_API = '2020-11-01';

function orderTags(order: CreateOrder, { region, image }: AzureOptions): Record<string, string> {
  const defaults = { [DEFAULT_REGION_TAG]: region, ...systemTags([order.image, image]) };
  return { ...order.tags, ...ownTags(order), 'belt.order': order.id, ...defaults };
}

/** Azure accepts Ed25519 keys, and RSA keys from 2048 bits. The user data authorizes all other keys. */
function isAcceptedKey(line: string): boolean {
  const [kind, encoded = ''] = line.trim().split(/\s+/);
  if (kind !== 'ssh-rsa') return kind === 'ssh-ed25519';
  // The blob of a 2048-bit key: type, exponent 65537, and a modulus of 257 bytes, each with a length.
  return Buffer.from(encoded, 'base64').length >= 279;
}

/**
 * Runs `put` with the security type Standard. Some subscriptions default to Trusted Launch, whose disks cannot become
 * the managed images that snapshots are restored from. If Azure refuses Standard, its default applies. A custom image
 * determines its own security type.
 */
export async function withSecurityType(
  { image }: CreateOrder,
  put: (security: Pick<VirtualMachine, 'securityProfile'>) => Promise<unknown>,
): Promise<void> {
  if (image?.startsWith('/') === true) return void (await put({}));
  try {
    await put({ securityProfile: { securityType: 'Standard' } });
  } catch (thrown) {
    const { reason } = failureIn(thrown);
    if (reason !== 'RequestDisallowedByPolicy' && reason !== 'SecurityTypeRefused') throw thrown;
    await put({});
  }
}

function osProfile(
  order: CreateOrder,
  options: AzureOptions,
): { adminUsername: string; linuxConfiguration: object; customData?: string } {
  const customData = order.userData === null ? undefined : Buffer.from(order.userData, 'utf8');
  if (customData !== undefined && customData.length > CUSTOM_DATA_MAX)
    throw new BeltError('config', `User data is ${customData.length} bytes, but Azure's limit is ${CUSTOM_DATA_MAX}`);
  const publicKeys = order.sshPublicKeys.filter(isAcceptedKey).map((keyData) => ({
    path: `/home/${options.ssh_user}/.ssh/authorized_keys`,
    keyData: keyData.trim(),
  }));
  return {
    adminUsername: options.ssh_user,
    linuxConfiguration: { disablePasswordAuthentication: true, ssh: { publicKeys } },
    ...(customData === undefined ? {} : { customData: customData.toString('base64') }),
  };
}

function storageProfile(order: CreateOrder, options: AzureOptions): NonNullable<VirtualMachine['storageProfile']> {
  return {
    imageReference: imageReference(imageFor(order.image ?? options.image, order.type)),
    osDisk: {
      createOption: 'FromImage',
      deleteOption: 'Delete',
      managedDisk: { storageAccountType: options.disk_type },
      ...(options.disk_gb === undefined ? {} : { diskSizeGB: options.disk_gb }),
    },
  };
}

function identityOf({ tags }: CreateOrder, options: AzureOptions): Pick<VirtualMachine, 'identity'> {
  const id = (isTaggedManager(tags) && options.manager_identity) || options.machine_identity;
  return id === undefined ? {} : { identity: { type: 'UserAssigned', userAssignedIdentities: { [id]: {} } } };
}

/** One named machine with its interface, which goes when it goes. */
export function machineBody(
  order: CreateOrder,
  machine: { name: string; region: string; zone: string | null },
  type: string,
  nicId: string,
  options: AzureOptions,
): VirtualMachine {
  return {
    location: machine.region,
    ...identityOf(order, options),
    tags: { ...orderTags(order, options), 'belt.name': machine.name },
    ...(machine.zone === null ? {} : { zones: [machine.zone] }),
    hardwareProfile: { vmSize: type },
    storageProfile: storageProfile(order, options),
    osProfile: { computerName: machine.name.toLowerCase(), ...osProfile(order, options) },
    networkProfile: { networkInterfaces: [{ id: nicId, primary: true, deleteOption: 'Delete' }] },
    ...(order.spot ? { priority: 'Spot' as const, evictionPolicy: 'Delete' as const } : {}),
  };
}

/**
 * A scale set for the names, which stand in its tags: its members have Azure's names until they are tagged with belt's.
 */
export function scaleSetBody(
  order: CreateOrder,
  names: readonly string[],
  place: { region: string; zone: string | null; subnet: string },
  options: AzureOptions,
): VirtualMachineScaleSet {
  const address = options.public_addresses
    ? { publicIPAddressConfiguration: { name: 'ip', deleteOption: 'Delete', sku: { name: 'Standard' } } }
    : {};
  const { customData, ...os } = osProfile(order, options);
  return {
    location: place.region,
    ...identityOf(order, options),
    tags: { ...orderTags(order, options), ...splitNames(names) },
    ...(place.zone === null ? {} : { zones: [place.zone] }),
    sku: { name: order.type, capacity: names.length },
    orchestrationMode: 'Flexible',
    platformFaultDomainCount: 1,
    virtualMachineProfile: {
      osProfile: { computerNamePrefix: 'belt', ...os, ...(customData === undefined ? {} : { customData }) },
      storageProfile: storageProfile(order, options) as object,
      networkProfile: {
        networkApiVersion: PROFILE_NETWORK_API,
        networkInterfaceConfigurations: [
          {
            name: 'nic',
            primary: true,
            deleteOption: 'Delete',
            ipConfigurations: [{ name: 'ip', primary: true, subnet: { id: place.subnet }, ...address }],
          },
        ],
      },
      ...(order.spot ? { priority: 'Spot' as const, evictionPolicy: 'Delete' as const } : {}),
    },
  };
}

/** Names over as many tags as they need. */
function splitNames(names: readonly string[]): Record<string, string> {
  const tags: Record<string, string> = {};
  let rest = encodeNames(names).split(',');
  for (let n = 0; rest.length > 0; n += 1) {
    let take = 1;
    while (take < rest.length && rest.slice(0, take + 1).join(',').length <= TAG_VALUE_MAX) take += 1;
    tags[`belt.names.${n}`] = rest.slice(0, take).join(',');
    rest = rest.slice(take);
  }
  return tags;
}
