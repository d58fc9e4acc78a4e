/**
 * The regions of the account: opened when they are needed, asked all at once, and one that does not answer is named and
 * takes no other with it.
 */
import type * as Sdk from '@aws-sdk/client-ec2';
import { type BeltError, isBeltError } from '../../src/errors.ts';
import { type Answers, askEach, gather } from '../../src/concurrency/fan-out.ts';
import type { RegionList } from '../../src/provision/searched-regions.ts';
import { regionOfId } from '../../src/machines/regional-id.ts';
import { failureMatters, firstAnswer, judgeRegions } from '../../src/provision/outages.ts';
import { Ec2Region, OURS, type Ec2Ports } from './api.ts';
import type { Ec2Options } from './options.ts';
import { DENIED_BY_ORGANIZATION } from './errors.ts';
import { uniqBy } from 'es-toolkit/array';
import type { ListScope } from '../../src/provision/driver.ts';
import { fewRecords } from '../../src/provision/few-machines.ts';
import { idFilter, requestsFor } from './lookups.ts';

/** Calls under way at once in all regions together. */
export const CONCURRENCY = 8;

/** Regions that no account can switch off. A cluster in three of them can lose all three. */
const ENABLED_EVERYWHERE = ['us-east-1', 'eu-west-1', 'ap-southeast-1', 'us-west-2'];
/** AWS confines some new accounts to one of these regions. */
const OF_NEW_ACCOUNTS = ['us-east-2', 'eu-north-1', 'ap-southeast-2'];

export interface Found {
  readonly region: Ec2Region;
  readonly instance: Sdk.Instance;
}

const idsIn = (ids: readonly string[], region: string): string[] => ids.filter((id) => regionOfId(id) === region);

export class Regions {
  readonly #options: Ec2Options;
  readonly #ports: Ec2Ports;
  readonly #opened = new Map<string, Promise<Ec2Region>>();
  #enabled: readonly string[] | undefined;

  constructor(options: Ec2Options, ports: Ec2Ports) {
    this.#options = options;
    this.#ports = ports;
  }

  open(name: string): Promise<Ec2Region> {
    let region = this.#opened.get(name);
    if (region === undefined) this.#opened.set(name, (region = Ec2Region.open(name, this.#options, this.#ports)));
    return region;
  }

  /** Asks each region; throws only when interrupted. */
  ask<T>(names: Iterable<string>, question: (region: Ec2Region) => Promise<readonly T[]>): Promise<Answers<T>> {
    return askEach(names, CONCURRENCY, async (name) => question(await this.open(name)));
  }

  /**
   * Asks every region that is searched, without much patience for one that is down. One that a policy closes to the
   * account is none of them unless the cluster has been there: it would seem to be down for ever.
   */
  async askAll<T>(question: (region: Ec2Region) => Promise<readonly T[]>, signal: AbortSignal): Promise<Answers<T>> {
    const { region: home, regions, recorded = [] } = this.#options;
    const look = (region: Ec2Region): Promise<readonly T[]> => question(region.look());
    // The list of regions is slow if it comes from one that is down, so the cluster's regions do not wait for it.
    const early = new Map(regions === undefined ? recorded.map((name) => [name, this.open(name).then(look)]) : []);
    for (const answer of early.values()) answer.catch(() => undefined);

    const searched = await this.#searched(signal);
    const { found, down } = await this.ask(searched, (region) => early.get(region.name) ?? look(region));
    const used = new Set([...(regions ?? []), ...recorded]);
    const isOpen = ([name, { reason }]: [string, BeltError]): boolean => {
      if (reason === DENIED_BY_ORGANIZATION) return used.has(name) || down.size === searched.length;
      return reason !== 'UnauthorizedOperation' || name === home || used.has(name);
    };
    const open = new Map([...down].filter(isOpen));
    const asked = searched.filter((name) => open.has(name) || !down.has(name));
    return judgeRegions(this.#options, asked, { found, down: open });
  }

  matters(region: string, error: BeltError): boolean {
    return failureMatters(this.#options, region, error);
  }

  /** Instances with the tags in all regions that are searched, or in those that a poll watches. */
  async sweep(
    tags: Readonly<Record<string, string>>,
    signal: AbortSignal,
    scope: ListScope = {},
  ): Promise<Answers<Found>> {
    const find = async (region: Ec2Region): Promise<Found[]> => {
      const instances = await gather(requestsFor(scope, region.name), 8, (more) =>
        region.instances(tags, signal, more),
      );
      return uniqBy(instances, ({ InstanceId }) => InstanceId).map((instance) => ({ region, instance }));
    };
    const watched = scope.regions;
    if (watched === undefined) return this.askAll(find, signal);

    for (const name of watched) this.#options.outages?.end(name);
    return judgeRegions(this.#options, watched, await this.ask(watched, (region) => find(region.look())));
  }

  /** Whether the IDs of this region are a few of its many instances. */
  areFew(ids: readonly string[], region: string): boolean {
    return fewRecords(this.#options, idsIn(ids, region), region) !== null;
  }

  /** belt's instances in the regions of these IDs, by ID. Where they {@link areFew}, the others are left out. */
  async byId(
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<{ found: Map<string, Found>; down: ReadonlyMap<string, BeltError> }> {
    const { found, down } = await this.ask(
      ids.map(regionOfId).filter((name) => name !== ''),
      async (region) => {
        const more = this.areFew(ids, region.name) ? [idFilter(idsIn(ids, region.name))] : [];
        return (await region.instances({ [OURS]: '1' }, signal, more)).map((instance): [string, Found] => [
          `${region.name}/${instance.InstanceId}`,
          { region, instance },
        ]);
      },
    );
    return { found: new Map(found), down };
  }

  /** The configured regions, or all that the account has enabled. */
  async #searched(signal: AbortSignal): Promise<string[]> {
    const { region: home, regions } = this.#options;
    if (regions !== undefined) return [...new Set([home, ...regions])];
    return [...new Set([home, ...(await this.enabled(signal))])];
  }

  /** The regions that the account has enabled. */
  async enabled(signal: AbortSignal): Promise<readonly string[]> {
    if (this.#enabled !== undefined) return this.#enabled;
    const { region: home, recorded = [] } = this.#options;
    // China and the US government have regions and accounts of their own.
    const others = /^(cn|us-gov)-/.test(home) ? [] : ENABLED_EVERYWHERE;
    const listIn = async (name: string): Promise<string[]> => {
      const region = (await this.open(name)).look();
      const command = new region.sdk.DescribeRegionsCommand({});
      const { Regions = [] } = await region.describe<Sdk.DescribeRegionsCommandOutput>(command, signal);
      return Regions.flatMap(({ RegionName }) => RegionName ?? []);
    };

    // Any region knows them all: one that is down hides no other.
    const candidates = [home, ...recorded, ...others];
    const enabled = await firstAnswer(candidates, listIn, { isSameEverywhere: true }).catch((error: unknown) => {
      if (!isBeltError(error) || error.reason !== DENIED_BY_ORGANIZATION || others.length === 0) throw error;
      return firstAnswer(OF_NEW_ACCOUNTS, listIn).catch(() => Promise.reject(error));
    });
    this.#enabled = enabled;
    return enabled;
  }
}

/** Asks for the regions that the account has enabled. */
export function createRegionList(options: Ec2Options, ports: Ec2Ports = {}): RegionList {
  const regions = new Regions(options, ports);
  return (signal) => regions.enabled(signal);
}
