/** What a cluster's droplets stand in: a VPC in each region and one firewall, found by name or made once. */
import { hash } from 'node:crypto';
import type * as v from 'valibot';
import { eachOf } from '../../src/concurrency/fan-out.ts';
import { BeltError, isBeltError, cmd } from '../../src/errors.ts';
import { RULE_SETS } from '../../src/planning/network/rules.ts';
import { baseRulesOf } from '../../src/provision/firewall.ts';
import { partName, usedByOthers } from '../../src/provision/parts.ts';
import type { Firewall, Vpc } from './responses.ts';
import type { DigitalOceanApi } from './api.ts';
import { isNotFound } from './errors.ts';
import { findAfterFailedCreate } from './lost-responses.ts';
import type { DigitalOceanOptions } from './options.ts';
import type { Judgement } from './rule-owner.ts';
import { compareRules, type InboundRule, inboundRules, type RuleDifference } from './rules.ts';
import { clusterTag, managersTag, servicesTag } from './tags.ts';

/** A VPC's default /20 holds about 4,090 droplets; ours are /16, so that 5,000 fit. */
const VPC_BITS = 16;

const vpcName = (clusterId: string, region: string): string => `belt-${clusterId.slice(0, 12)}-${region}`;
/** Whether the cluster's removal takes the VPC along. */
export const isOwnVpc = (clusterId: string, { name, region, default: stays }: v.InferOutput<typeof Vpc>): boolean =>
  name === vpcName(clusterId, region) && !stays;
/** Keys that belt brought to the account for the cluster. */
export const keyPrefix = (clusterId: string): string => `belt-${clusterId.slice(0, 12)}-`;

/**
 * The cluster's VPC in each region. Two runs that race make one: the loser finds the name taken and reads
 * again.
 */
export async function ensureVpcs(
  api: DigitalOceanApi,
  clusterId: string,
  regions: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, v.InferOutput<typeof Vpc>>> {
  const found = new Map<string, v.InferOutput<typeof Vpc>>();
  const listed = await api.vpcs(signal);
  for (const region of regions) {
    const name = vpcName(clusterId, region);
    const named = (vpcs: typeof listed) => vpcs.find((vpc) => vpc.name === name);
    const taken = [...listed, ...found.values()].map((vpc) => vpc.ip_range);
    const create = () =>
      api
        .createVpc(name, region, freeRange(name, taken), signal)
        .catch((error: unknown) =>
          findAfterFailedCreate(error, async () => named(await api.vpcs(signal)), api.pace, signal),
        );
    found.set(region, named(listed) ?? (await create()));
  }
  return found;
}

/**
 * Networks of DigitalOcean's own beside 10.10/16 to 10.19/16, by its documents and not tried: it refuses a VPC there,
 * or droplets have second addresses in there.
 */
const RESERVED = ['10.20', '10.46', '10.47', '10.48', '10.49', '10.229', '10.244', '10.245', '10.246'];

/**
 * The first free 10.x.0.0/16 from a place that the name chooses, so that clusters of several accounts seldom collide
 * when they are joined later.
 */
export function freeRange(name: string, taken: readonly string[]): string {
  const used = new Set([...RESERVED, ...taken.map((range) => range.split('.').slice(0, 2).join('.'))]);
  const start = (hash('sha256', name, 'buffer')[0] as number) % 236;
  for (let step = 0; step < 236; step += 1) {
    // 10.10/16 to 10.19/16 are DigitalOcean's own default networks.
    const second = ((start + step) % 236) + 20;
    if (!used.has(`10.${second}`)) return `10.${second}.0.0/${VPC_BITS}`;
  }
  throw new BeltError('driver_quota', 'The account has no free private network in 10.0.0.0/8', {
    hint: 'Remove unused VPCs.',
  });
}

/** How the names of the cluster's load balancers and of their firewalls begin. */
export const balancerPrefix = (clusterId: string): string => `${partName(clusterId)}-lb-`;

export const isOwnFirewall = (clusterId: string, name: string): boolean =>
  name.startsWith(balancerPrefix(clusterId)) || RULE_SETS.some((set) => name === partName(clusterId, set));

/** The networks of the cluster's droplets. */
export async function rangesOf(api: DigitalOceanApi, clusterId: string, signal: AbortSignal): Promise<string[]> {
  const vpcs = await api.vpcs(signal);
  return vpcs.filter(({ name, region }) => name === vpcName(clusterId, region)).map(({ ip_range }) => ip_range);
}

/**
 * Makes the firewall of all droplets where it is missing, and makes one right that is not as the options say. `ranges`:
 * those of VPCs that may be too new to be listed.
 */
export async function ensureFirewall(
  api: DigitalOceanApi,
  clusterId: string,
  options: DigitalOceanOptions,
  signal: AbortSignal,
  ranges: readonly string[] = [],
): Promise<void> {
  if (!options.firewall) return;
  const base = baseOf(clusterId, options, [...(await rangesOf(api, clusterId, signal)), ...ranges]);
  await putFirewall(api, { name: partName(clusterId), ...base }, signal);
}

/** What the firewall of all droplets needs by the options alone. */
export function baseOf(
  clusterId: string,
  options: DigitalOceanOptions,
  members: readonly string[],
): Omit<WantedFirewall, 'name'> {
  const tag = clusterTag(clusterId);
  const { rules, keepNetworks: keepOperators } = baseRulesOf(options);
  const judgement = { tag, dataPathPort: options.data_path_port, recorded: [], keepOperators };
  return { tag, wanted: inboundRules(rules, members), judgement };
}

export interface WantedFirewall {
  readonly name: string;
  /** Droplets with it are behind the firewall: by id it takes ten at most. */
  readonly tag: string;
  readonly wanted: readonly InboundRule[];
  readonly judgement: Judgement;
}

/**
 * Makes the firewall as wanted by one PUT: what is wanted comes in as what is not wanted goes out, and what others
 * added (rules, tags, droplets) is given back as it was read. One without rules is not made.
 */
export async function putFirewall(
  api: DigitalOceanApi,
  firewall: WantedFirewall,
  signal: AbortSignal,
  known?: Firewall,
): Promise<RuleDifference> {
  const { name, tag, wanted, judgement } = firewall;
  const find = async (): Promise<Firewall | undefined> =>
    (await api.firewalls(signal)).find((one) => one.name === name);
  const there = known ?? (await find());
  const difference = compareRules(there ?? { inbound_rules: [] }, wanted, judgement);
  const { missing, surplus, rules } = difference;
  const tags = there?.tags ?? [];
  const isRight = missing.length === 0 && surplus.length === 0 && tags.includes(tag);
  if (there === undefined ? wanted.length === 0 : isRight) return difference;
  if (!tags.includes(tag)) await api.createTag(tag, signal);
  if (there !== undefined) {
    const outbound = there.outbound_rules ?? [];
    const body = {
      name,
      droplet_ids: there.droplet_ids ?? [],
      tags: [...new Set([...tags, tag])],
      inbound_rules: rules,
      outbound_rules: outbound.length > 0 ? outbound : outboundRules(),
    };
    await api.updateFirewall(there.id, body, signal);
    return difference;
  }
  try {
    const body = { name, tags: [tag], inbound_rules: [...wanted], outbound_rules: outboundRules() };
    await api.createFirewall(body, signal);
  } catch (error) {
    // The firewall was too new to be listed, and may have other rules.
    const update = await putFirewall(api, firewall, signal, await findAfterFailedCreate(error, find, api.pace, signal));
    if (update.missing.length + update.surplus.length > 0) return update;
  }
  return difference;
}

function outboundRules(): object[] {
  const destinations = { addresses: ['0.0.0.0/0', '::/0'] };
  return [
    { protocol: 'tcp', ports: '0', destinations },
    { protocol: 'udp', ports: '0', destinations },
    { protocol: 'icmp', ports: '0', destinations },
  ];
}

/**
 * Ids of the keys in the account, added where they are missing. The account has each key once, whatever its name, so it
 * is looked up by fingerprint. The list is read once: that call has a small limit of its own.
 */
export async function ensureKeys(
  api: DigitalOceanApi,
  clusterId: string,
  publicKeys: readonly string[],
  options: DigitalOceanOptions,
  signal: AbortSignal,
): Promise<number[]> {
  const known = await api.keys(signal);
  const named = options.ssh_key_fingerprint;
  const ids = known.filter((key) => key.fingerprint === named || String(key.id) === named).map((key) => key.id);
  if (named !== undefined && ids.length === 0) {
    const there = known.map(({ id, name }) => `${id} (${name})`).join(', ') || 'none';
    throw new BeltError('config', `SSH key ${named} not found in the DigitalOcean account (available: ${there})`, {
      hint: {
        commands: [cmd`belt cluster config`],
        text: 'ssh_key_fingerprint is optional, because the cluster has its own key.',
      },
    });
  }
  for (const publicKey of publicKeys) {
    const fingerprint = fingerprintOf(publicKey);
    const end = blobOf(publicKey)
      .slice(-12)
      .replace(/[^A-Za-z0-9]/g, '');
    const name = keyPrefix(clusterId) + end;
    const there = known.find((key) => key.fingerprint === fingerprint);
    // Named by a belt that did not say whose it is yet, so that no removal would find it.
    if (there?.name === `belt-${end}`) await api.renameKey(there.id, name, signal);
    ids.push(there?.id ?? (await addKey(api, name, publicKey, fingerprint, signal)));
  }
  return [...new Set(ids)];
}

/** A call that is repeated after a lost answer is refused: the key is there already. */
async function addKey(
  api: DigitalOceanApi,
  name: string,
  publicKey: string,
  fingerprint: string,
  signal: AbortSignal,
): Promise<number> {
  try {
    return await api.addKey(name, publicKey.trim(), signal);
  } catch (error) {
    if (!isBeltError(error, 'driver')) throw error;
    const find = async () => (await api.keys(signal)).find((key) => key.fingerprint === fingerprint);
    return (await findAfterFailedCreate(error, find, api.pace, signal)).id;
  }
}

const blobOf = (publicKey: string): string => publicKey.trim().split(/\s+/)[1] ?? '';

/** MD5 in pairs of hex digits, as the account page shows it. */
function fingerprintOf(publicKey: string): string {
  return hash('md5', Buffer.from(blobOf(publicKey), 'base64')).replaceAll(/(..)(?=.)/g, '$1:');
}

/** Names of what stands in a VPC besides droplets that are gone: it counts these for a while. */
export async function membersOf(api: DigitalOceanApi, vpcId: string, signal: AbortSignal): Promise<string[]> {
  const members = await api.vpcMembers(vpcId, signal);
  if (members.length === 0) return [];
  const there = new Set((await api.droplets(signal)).map(({ id }) => `do:droplet:${id}`));
  return members.filter(({ urn }) => !urn.startsWith('do:droplet:') || there.has(urn)).map(({ name }) => name);
}

/** Removes a VPC of a cluster that has no droplets. Throws `driver` at once where others stand in it. */
export async function removeVpc(
  api: DigitalOceanApi,
  { id, name }: { readonly id: string; readonly name: string },
  signal: AbortSignal,
): Promise<void> {
  const others = await membersOf(api, id, signal);
  if (others.length > 0) throw usedByOthers(`VPC ${name}`, others);
  await api.deleteVpc(id, signal);
}

/** Removes tags that nothing carries any more. */
export function removeTags(api: DigitalOceanApi, tags: readonly string[], signal: AbortSignal): Promise<void> {
  const remove = async (tag: string): Promise<void> => {
    if ((await api.tagged(tag, signal)) === 0) await api.deleteTag(tag, signal);
  };
  return eachOf(tags, remove, 1);
}

/**
 * Removes what creates have made, once the last droplet is gone: firewall, networks, keys, and the tags `orders` and
 * the cluster's own, where nothing else carries them. Throws the first failure after all else is done, such as a
 * network that something else stands in.
 */
export async function removeNetwork(
  api: DigitalOceanApi,
  clusterId: string,
  orders: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const failures: unknown[] = [];
  const attempt = async (act: () => Promise<void>): Promise<void> => {
    try {
      await act();
    } catch (error) {
      if (isBeltError(error, 'interrupted')) throw error;
      if (!isNotFound(error)) failures.push(error);
    }
  };
  // First, since nothing but the droplets that went led to these: a kill in the minute that follows would leave them.
  await attempt(() => removeTags(api, orders, signal));
  for (const { name, id } of await api.firewalls(signal))
    if (isOwnFirewall(clusterId, name)) await attempt(() => api.deleteFirewall(id, signal));
  for (const vpc of await api.vpcs(signal))
    if (isOwnVpc(clusterId, vpc)) await attempt(() => removeVpc(api, vpc, signal));
  for (const { name, id } of await api.keys(signal))
    if (name.startsWith(keyPrefix(clusterId))) await attempt(() => api.deleteKey(String(id), signal));
  const tags = [...orders, managersTag(clusterId), servicesTag(clusterId), clusterTag(clusterId)];
  await attempt(() => removeTags(api, tags, signal));
  if (failures.length > 0) throw failures[0];
}
