/** What a create call asks for: up to ten names of one region. */
import { chunk } from 'es-toolkit/array';

import type { BeltError } from '../../src/errors.ts';
import type { CreateOrder } from '../../src/provision/driver.ts';
import type { OrderedMachine } from '../../src/machines/machine.ts';
import { BATCH } from './estimate.ts';
import type { DigitalOceanOptions } from './options.ts';
import { writeTags } from './tags.ts';

/** The call's body. */
export interface CreateBody {
  readonly names: readonly string[];
  readonly region: string;
  readonly size: string;
  /** A slug, or the number of a snapshot. */
  readonly image: string | number;
  readonly ssh_keys: readonly number[];
  readonly tags: readonly string[];
  readonly vpc_uuid?: string;
  readonly user_data?: string;
  readonly monitoring: boolean;
  readonly ipv6: boolean;
  readonly public_networking?: false;
}

/** A region of an order. */
export interface Place {
  readonly vpc: string | undefined;
  readonly keys: readonly number[];
  /** Set once the region has no room, or the account no allowance, for one more. */
  exhausted: BeltError | undefined;
  /** Whether droplets of a lost answer were looked for in vain: they may come up late. */
  hasLost: boolean;
}

export function batchesOf(machines: readonly OrderedMachine[]): OrderedMachine[][] {
  return chunk(machines, BATCH);
}

/** Snapshots go by their number, public images by their slug. */
const imageOf = (image: string): string | number => (/^\d+$/.test(image) ? Number(image) : image);

export function bodyOf(
  order: CreateOrder,
  names: readonly string[],
  region: string,
  place: Place,
  options: DigitalOceanOptions,
): CreateBody {
  return {
    names,
    region,
    size: order.type,
    image: imageOf(order.image ?? options.image),
    ssh_keys: place.keys,
    tags: writeTags(order, order.id, order.tags),
    ...(place.vpc === undefined ? {} : { vpc_uuid: place.vpc }),
    ...(order.userData === null ? {} : { user_data: order.userData }),
    monitoring: options.monitoring,
    ipv6: options.ipv6 && options.public_addresses,
    ...(options.public_addresses ? {} : { public_networking: false as const }),
  };
}
