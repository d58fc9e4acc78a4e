/**
 * Builds the Nova request for one server. Bulk creation with `min_count` is unsuitable: it names servers `node-1` to
 * `node-N` and rejects a port ("Unable to launch multiple instances with a single configured port ID"). belt requires
 * specific names, and a port per machine to choose its address and prevent duplicates on retry.
 */
import { BeltError } from '../../src/errors.ts';
import type { CreateOrder } from '../../src/provision/driver.ts';
import type { OrderedMachine } from '../../src/machines/machine.ts';
import type { Flavor, Image, Port } from './responses.ts';
import { IMAGE, LOGIN, NETWORK, PORT } from './machine.ts';
import type { RegionNetwork } from './network.ts';
import { loginOfImage } from './nova-resources.ts';
import type { OpenStackOptions } from './options.ts';
import { clusterTag, generationTag, MANAGED_TAG, orderTag } from './tags.ts';
import { backingSnapshotsOf } from './volumes.ts';
import { generationOf } from '../../src/machines/generation.ts';

/** Nova's limit on base64-encoded user data, in bytes. */
const USER_DATA_MAX = 65_535;
/** The root disk size for a flavor without a disk, in GB. It is increased if the image requires more. */
const VOLUME_GB = 20;

/** What all servers of an order share in a region. */
export interface LaunchResources {
  readonly regionNetwork: RegionNetwork;
  readonly image: Image;
  readonly flavor: Flavor;
  readonly keyName: string | undefined;
  /** The anti-affinity group for managers. Null if the order contains no manager names. */
  readonly spreadGroup: string | null;
}

/** Whether anti-affinity applies to the machine, whose name must be one of the prefixes followed by a number. */
export function isSpread({ name }: OrderedMachine, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => name.startsWith(prefix) && /^[-_.]?\d*$/.test(name.slice(prefix.length)));
}

/** The body of a server create request. */
export interface ServerBody {
  readonly server: object;
  readonly 'os:scheduler_hints'?: { readonly group: string };
}

/** Uses a boot volume if a size is configured, the flavor has no disk, or a volume snapshot backs the image. */
function diskFor({ flavor, image }: LaunchResources, { disk_gb: diskGb }: OpenStackOptions): object {
  // Cinder would create an empty disk from such an image.
  const snapshot = backingSnapshotsOf(image).find(({ boot_index: index }) => index === 0);
  if (diskGb === undefined && flavor.disk !== 0 && snapshot === undefined) return { imageRef: image.id };
  const volume = {
    boot_index: 0,
    ...(snapshot === undefined
      ? { uuid: image.id, source_type: 'image' }
      : { uuid: snapshot.snapshot_id, source_type: 'snapshot' }),
    destination_type: 'volume',
    volume_size: Math.max(diskGb ?? VOLUME_GB, image.min_disk, snapshot?.volume_size ?? 0),
    delete_on_termination: true,
  };
  return { block_device_mapping_v2: [volume] };
}

/** Builds the request body. Throws `config` if the user data exceeds Nova's limit. */
export function serverBody(
  order: CreateOrder,
  machine: OrderedMachine,
  port: Port,
  resources: LaunchResources,
  options: OpenStackOptions,
): ServerBody {
  const userData = order.userData === null ? undefined : Buffer.from(order.userData, 'utf8').toString('base64');
  if (userData !== undefined && userData.length > USER_DATA_MAX)
    throw new BeltError(
      'config',
      `User data is ${userData.length} bytes in base64, but Nova's limit is ${USER_DATA_MAX}`,
    );
  const { flavor, image, keyName, spreadGroup } = resources;
  const server = {
    name: machine.name,
    flavorRef: flavor.id,
    ...diskFor(resources, options),
    networks: [{ port: port.id }],
    tags: [MANAGED_TAG, clusterTag(order.clusterId), orderTag(order.id), generationTag(generationOf(order).number)],
    metadata: {
      ...order.tags,
      'belt.cluster-id': order.clusterId,
      'belt.cluster': order.cluster,
      'belt.order': order.id,
      [NETWORK]: resources.regionNetwork.network,
      [PORT]: port.id,
      [LOGIN]: loginOfImage(image),
      [IMAGE]: image.name ?? image.id,
    },
    ...(keyName === undefined ? {} : { key_name: keyName }),
    ...(userData === undefined ? {} : { user_data: userData }),
    ...(machine.zone === null ? {} : { availability_zone: machine.zone }),
    ...(options.config_drive ? { config_drive: true } : {}),
  };
  const hints =
    spreadGroup === null || !isSpread(machine, options.spread) ? {} : { 'os:scheduler_hints': { group: spreadGroup } };
  return { server, ...hints };
}
