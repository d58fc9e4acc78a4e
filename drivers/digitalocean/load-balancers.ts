/** Regional load balancers in the cluster's VPCs. Each has a firewall of the same name that admits it to the droplets. */
import * as v from 'valibot';

import { lookFor } from '../../src/concurrency/poll.ts';
import { BeltError, cmd, failureIn } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { Balancer, BalancerKey, BalancerSettings } from '../../src/planning/load-balancers/model.ts';
import { CONNECTION_DRAIN_S, type LoadBalancers, PROVISIONING_MS } from '../../src/provision/load-balancers.ts';
import { type ApiPorts, DigitalOceanApi } from './api.ts';
import { check } from './responses.ts';
import { isNotFound } from './errors.ts';
import {
  admits,
  FIRST_CHECKS_MS,
  HealthMetrics,
  healthIn,
  inboundFrom,
  keptFields,
  LoadBalancer,
  settingsBody,
  settingsIn,
} from './load-balancer-body.ts';
import { findAfterFailedCreate } from './lost-responses.ts';
import { balancerPrefix, ensureVpcs } from './network.ts';
import type { DigitalOceanOptions } from './options.ts';
import { clusterTag } from './tags.ts';

/** The period in which a health sample is looked for, s. */
const SAMPLES_S = 300;
/** How long a deleted balancer may still count as a member of its VPC, ms. */
const LEAVING_MS = 120_000;
const One = v.object({ load_balancer: LoadBalancer });

type Wanted = BalancerKey & { readonly settings: BalancerSettings };

const nameOf = ({ clusterId }: ClusterTag, { name, region }: BalancerKey): string =>
  `${balancerPrefix(clusterId)}${name}-${region}`;

class DigitalOceanBalancers implements LoadBalancers {
  /** One node costs $12 for a month of 672 hours. The API has no price list for balancers. */
  readonly pricePerHour = 12 / 672;
  readonly #options: DigitalOceanOptions;
  readonly #api: DigitalOceanApi;
  /** Health is sampled every two minutes, so a returning droplet still has its sample from before the maintenance. */
  readonly #addedAt = new Map<number, number>();

  constructor(options: DigitalOceanOptions, api: DigitalOceanApi) {
    this.#options = options;
    this.#api = api;
  }

  async list({ clusterId }: ClusterTag, signal: AbortSignal): Promise<Balancer[]> {
    for (const [id, at] of this.#addedAt) if (this.#api.pace.now() / 1000 - at > SAMPLES_S) this.#addedAt.delete(id);
    const prefix = balancerPrefix(clusterId);
    const own = (await this.#api.look().loadBalancers(signal)).filter(({ name }) => name.startsWith(prefix));
    const firewalls = own.length > 0 && this.#options.firewall ? await this.#api.firewalls(signal) : null;
    const balancers: Balancer[] = [];
    for (const one of own) {
      const region = one.region?.slug ?? '';
      const settings = one.ip && one.status !== 'errored' ? settingsIn(one) : null;
      const firewall = firewalls?.find(({ name }) => name === one.name);
      balancers.push({
        name: one.name.slice(prefix.length, -`-${region}`.length),
        region,
        address: one.ip || null,
        settings: settings !== null && (firewalls === null || admits(firewall, one.id, settings)) ? settings : null,
        members: healthIn(
          one.droplet_ids,
          one.droplet_ids.length === 0 ? null : await this.#metrics(one, signal),
          this.#addedAt,
        ),
      });
    }
    return balancers;
  }

  async put(cluster: ClusterTag, wanted: Wanted, _machines: readonly Machine[], signal: AbortSignal): Promise<void> {
    const { region, settings } = wanted;
    const body = { name: nameOf(cluster, wanted), region, ...settingsBody(settings) };
    const found = await this.#find(cluster, wanted, signal);
    const { id } = found ?? (await this.#create(cluster, wanted, body, signal));
    const active = await this.#awaitActive(id, wanted, signal);
    if (this.#options.firewall) await this.#putFirewall(cluster, active, settings, signal);
    if (found === undefined) return;
    await this.#api.send('PUT', `load_balancers/${encodeURIComponent(id)}`, { ...keptFields(active), ...body }, signal);
    await this.#awaitActive(id, wanted, signal);
  }

  async addMembers(cluster: ClusterTag, key: BalancerKey, machines: readonly Machine[], signal: AbortSignal) {
    const ids = machines.map(({ id }) => id);
    await this.#changeMembers('POST', cluster, key, ids, signal);
    await this.#api.pace.sleep(FIRST_CHECKS_MS, signal);
    for (const id of ids) this.#addedAt.set(Number(id), Math.floor(this.#api.pace.now() / 1000));
  }

  /** The API does not report when a droplet's last connection has ended. */
  async removeMembers(cluster: ClusterTag, key: BalancerKey, ids: readonly string[], signal: AbortSignal) {
    await this.#changeMembers('DELETE', cluster, key, ids, signal);
    await this.#api.pace.sleep(CONNECTION_DRAIN_S * 1000, signal);
  }

  /** The firewall goes first, because only the balancer leads a rerun to it. */
  async remove(cluster: ClusterTag, key: BalancerKey, signal: AbortSignal): Promise<void> {
    const name = nameOf(cluster, key);
    for (const firewall of await this.#api.firewalls(signal))
      if (firewall.name === name) await this.#api.deleteFirewall(firewall.id, signal).catch(unlessGone);
    const found = await this.#find(cluster, key, signal);
    if (found === undefined) return;
    await this.#api
      .send('DELETE', `load_balancers/${encodeURIComponent(found.id)}`, undefined, signal)
      .catch(unlessGone);
    const hasLeft = async (): Promise<true | null> =>
      (await this.#api.vpcMembers(found.vpc_uuid ?? '', signal)).every(({ urn }) => !urn.endsWith(found.id)) || null;
    await lookFor(hasLeft, { forMs: LEAVING_MS, pace: this.#api.pace }, signal);
  }

  async #find(cluster: ClusterTag, key: BalancerKey, signal: AbortSignal): Promise<LoadBalancer | undefined> {
    return (await this.#api.loadBalancers(signal)).find(({ name }) => name === nameOf(cluster, key));
  }

  /** Names are unique in an account, so a repeated request cannot create a second balancer. */
  async #create(cluster: ClusterTag, key: BalancerKey, body: object, signal: AbortSignal): Promise<LoadBalancer> {
    const vpc = (await ensureVpcs(this.#api, cluster.clusterId, [key.region], signal)).get(key.region);
    const request = { ...body, type: 'REGIONAL', size_unit: 1, vpc_uuid: vpc?.id, droplet_ids: [] };
    return this.#api.send('POST', 'load_balancers', request, signal).then(
      (reply) => check(One, reply, 'load_balancers').load_balancer,
      (error: unknown) => findAfterFailedCreate(error, () => this.#find(cluster, key, signal), this.#api.pace, signal),
    );
  }

  async #awaitActive(id: string, { name, region }: BalancerKey, signal: AbortSignal): Promise<LoadBalancer> {
    const poll = async (): Promise<LoadBalancer | null> => {
      const reply = await this.#api.find(`load_balancers/${encodeURIComponent(id)}`, signal);
      const now = reply === null ? null : check(One, reply, 'load_balancers').load_balancer;
      if (now?.status === 'errored')
        throw new BeltError('driver', `DigitalOcean reports an error for load balancer ${name} in ${region}`, {
          hint: 'Delete the load balancer in the control panel, and rerun the command.',
        });
      return now?.status === 'active' && now.ip ? now : null;
    };
    const active = await lookFor(poll, { forMs: PROVISIONING_MS, pace: this.#api.pace }, signal);
    if (active !== null) return active;
    throw new BeltError('timeout', `Timed out waiting for load balancer ${name} in ${region}`, {
      hint: { rerun: true },
    });
  }

  async #putFirewall(cluster: ClusterTag, { id, name }: LoadBalancer, settings: BalancerSettings, signal: AbortSignal) {
    const tag = clusterTag(cluster.clusterId);
    const body = { name, tags: [tag], inbound_rules: inboundFrom(id, settings) };
    const find = async () => (await this.#api.firewalls(signal)).find((firewall) => firewall.name === name);
    await this.#api.createTag(tag, signal);
    const found =
      (await find()) ??
      (await this.#api
        .createFirewall(body, signal)
        .catch((error: unknown) => findAfterFailedCreate(error, find, this.#api.pace, signal)));
    if (found !== undefined) await this.#api.updateFirewall(found.id, body, signal);
  }

  async #changeMembers(
    method: 'POST' | 'DELETE',
    cluster: ClusterTag,
    key: BalancerKey,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const found = await this.#find(cluster, key, signal);
    if (found === undefined)
      throw new BeltError('driver', `Load balancer ${key.name} not found in ${key.region}`, { hint: cmd`belt apply` });
    const due = ids.map(Number).filter((id) => found.droplet_ids.includes(id) === (method === 'DELETE'));
    if (due.length === 0) return;
    await this.#api.send(
      method,
      `load_balancers/${encodeURIComponent(found.id)}/droplets`,
      { droplet_ids: due },
      signal,
    );
    await this.#awaitActive(found.id, key, signal);
  }

  /** Null if monitoring is unavailable, or the token lacks its scope. */
  async #metrics({ id }: LoadBalancer, signal: AbortSignal): Promise<v.InferOutput<typeof HealthMetrics> | null> {
    const end = Math.ceil(Date.now() / 1000);
    const query = { lb_id: id, start: end - SAMPLES_S, end };
    try {
      return check(
        HealthMetrics,
        await this.#api.look().metrics('load_balancer/droplets_health_checks', query, signal),
        'monitoring',
      );
    } catch (error) {
      failureIn(error);
      return null;
    }
  }
}

function unlessGone(error: unknown): void {
  if (!isNotFound(error)) throw error;
}

export async function createLoadBalancers(options: DigitalOceanOptions, ports: ApiPorts = {}): Promise<LoadBalancers> {
  return new DigitalOceanBalancers(options, await DigitalOceanApi.open(options, ports));
}
