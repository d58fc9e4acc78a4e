/** The Nova and Glance resources that a server requires: flavor, image, key pair and anti-affinity group. */
import { hash } from 'node:crypto';
import * as v from 'valibot';
import { eachOf } from '../../src/concurrency/fan-out.ts';
import { BeltError, cmd } from '../../src/errors.ts';
import { partName } from '../../src/provision/parts.ts';
import { Flavor, Image, KeyPair, ServerGroup } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensure } from './ensure.ts';
import { hasStatus, safeNames } from './errors.ts';
import type { OpenStackOptions } from './options.ts';

/** Distributions whose default user is named after the distribution. */
const DISTRO_USERS = ['debian', 'ubuntu', 'fedora', 'rocky', 'almalinux', 'centos', 'opensuse'];

export function flavorsOf(region: OpenStackRegion, signal: AbortSignal): Promise<Flavor[]> {
  return region.all('nova', '/flavors/detail', Flavor, signal);
}

/** Finds a flavor by name or id. Throws `config`. */
export async function findFlavor(region: OpenStackRegion, name: string, signal: AbortSignal): Promise<Flavor> {
  const flavor = (await flavorsOf(region, signal)).find((one) => one.name === name || one.id === name);
  if (flavor !== undefined) return flavor;
  throw new BeltError('config', `${region.name} has no flavor '${name}'`, { hint: cmd`belt sizes` });
}

/** Finds the newest usable image by name or id. Throws `config`, listing the available images. */
export async function findImage(
  region: OpenStackRegion,
  image: string | undefined,
  signal: AbortSignal,
): Promise<Image> {
  const isId = /^[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$/.test(image ?? '');
  const query = image === undefined ? {} : { name: image };
  const found = isId
    ? await imageOfId(region, image ?? '', signal)
    : await region.all('glance', '/images', Image, signal, { status: 'active', ...query });
  const newest = found.toSorted((a, b) => b.created_at.localeCompare(a.created_at))[0];
  if (image !== undefined && newest !== undefined) return newest;
  const all = image === undefined ? found : await region.all('glance', '/images', Image, signal, { status: 'active' });
  const names = safeNames(all.map(({ name }) => name)).slice(0, 12);
  const message = image === undefined ? 'An image is required' : `${region.name} has no image '${image}'`;
  throw new BeltError('config', names.length === 0 ? message : `${message} (available: ${names.join(', ')})`, {
    hint: names[0] === undefined ? cmd`openstack image list` : cmd`belt cluster update openstack.image=${names[0]}`,
    slip: image === undefined ? undefined : { typed: image, meant: names[0] },
  });
}

/** Glance omits hidden and community images from lists, but returns them by id. */
async function imageOfId(region: OpenStackRegion, id: string, signal: AbortSignal): Promise<Image[]> {
  try {
    const image = await region.read('glance', `/images/${id}`, Image, signal);
    return image.status === 'active' ? [image] : [];
  } catch (error) {
    if (hasStatus(error, 404)) return [];
    throw error;
  }
}

/** Returns the image's login user, from its properties or its name. */
export function loginOfImage({ name, os_distro: distro, os_admin_user: user }: Image): string {
  const text = `${distro ?? ''} ${name ?? ''}`.toLowerCase();
  return user ?? DISTRO_USERS.find((one) => text.includes(one)) ?? 'root';
}

const keyPrefix = (clusterId: string): string => `${partName(clusterId)}-`;
const KeyPairs = v.object({ keypairs: v.array(KeyPair) });

export async function keyPairs(
  region: OpenStackRegion,
  signal: AbortSignal,
): Promise<v.InferOutput<typeof KeyPair>['keypair'][]> {
  return (await region.read('nova', '/os-keypairs', KeyPairs, signal)).keypairs.map(({ keypair }) => keypair);
}

/** Lists the cluster's key pairs by name, since they have no tags. They belong to the user, not the project. */
export async function ownKeyPairs(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<string[]> {
  return (await keyPairs(region, signal))
    .map(({ name }) => name)
    .filter((name) => name.startsWith(keyPrefix(clusterId)));
}

/**
 * Returns the name of the single key pair that Nova accepts: the configured one, or else the first key. User data
 * authorizes the other keys. Throws `config`.
 */
export async function ensureKeyPair(
  region: OpenStackRegion,
  clusterId: string,
  publicKeys: readonly string[],
  { ssh_key_fingerprint: fingerprint }: OpenStackOptions,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (fingerprint !== undefined) {
    const named = (await keyPairs(region, signal)).find((one) => one.fingerprint === fingerprint);
    if (named !== undefined) return named.name;
    throw new BeltError('config', `No key pair in the account has the fingerprint ${fingerprint}`, {
      hint: { commands: [cmd`openstack keypair list`], text: 'Check ssh_key_fingerprint.' },
    });
  }
  const [publicKey] = publicKeys;
  if (publicKey === undefined) return undefined;
  const blob = publicKey.trim().split(/\s+/)[1] ?? '';
  const name = keyPrefix(clusterId) + hash('sha256', blob).slice(0, 12);
  const spec = {
    find: async () => (await keyPairs(region, signal)).find((one) => one.name === name),
    service: 'nova',
    path: '/os-keypairs',
    key: 'keypair',
    body: { name, public_key: publicKey.trim() },
    schema: KeyPair.entries.keypair,
  } as const;
  return (await ensure(region, spec, signal)).name;
}

const ServerGroups = v.object({ server_groups: v.array(ServerGroup) });

export async function ownServerGroups(region: OpenStackRegion, clusterId: string, signal: AbortSignal) {
  const { server_groups: groups } = await region.read('nova', '/os-server-groups', ServerGroups, signal);
  return groups.filter(({ name }) => name === partName(clusterId, 'managers'));
}

/** Returns the id of the group that spreads servers across hosts where possible. */
export async function ensureServerGroup(
  region: OpenStackRegion,
  clusterId: string,
  signal: AbortSignal,
): Promise<string> {
  const spec = {
    find: async () => (await ownServerGroups(region, clusterId, signal))[0],
    service: 'nova',
    path: '/os-server-groups',
    key: 'server_group',
    body: { name: partName(clusterId, 'managers'), policy: 'soft-anti-affinity' },
    schema: ServerGroup,
  } as const;
  return (await ensure(region, spec, signal)).id;
}

export async function removeNovaResources(
  region: OpenStackRegion,
  clusterId: string,
  signal: AbortSignal,
): Promise<void> {
  const groups = await ownServerGroups(region, clusterId, signal);
  const keys = await ownKeyPairs(region, clusterId, signal);
  await eachOf(groups, ({ id }) => region.remove('nova', `/os-server-groups/${id}`, signal));
  await eachOf(keys, (name) => region.remove('nova', `/os-keypairs/${encodeURIComponent(name)}`, signal));
}
