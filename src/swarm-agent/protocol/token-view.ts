/** Reads what the token policy judges by. Agents and the CLI share it. */
import * as v from 'valibot';
import {
  type PolicyView,
  PolicyService,
  type SwarmObject,
  ApiObject,
  type VolumeReports,
} from '../../planning/tokens/policy.ts';
import type { ObjectType } from '../../planning/tokens/routes.ts';
import { LABEL, parseReleases, type Release, StoredConfig } from './releases.ts';
import { filtered } from '../../planning/docker/objects.ts';

export type Get = (path: string) => Promise<unknown>;

export const listServices = async (get: Get): Promise<PolicyView['services']> =>
  v.parse(v.array(PolicyService), await get('/services'));

export const listObjects = async (get: Get, type: ObjectType): Promise<SwarmObject[]> =>
  v.parse(v.array(ApiObject), await get(`/${type}s`));

/** The releases of a stack, or of all stacks for null. */
export async function listReleases(get: Get, stack: string | null): Promise<Release[]> {
  const label = stack === null ? LABEL.stack : `${LABEL.stack}=${stack}`;
  return parseReleases(v.parse(v.array(StoredConfig), await get(filtered('/configs', { label: [label] }))));
}

export async function readPolicyView(get: Get, volumes: VolumeReports): Promise<PolicyView> {
  const [services, network, secret, config, host] = await Promise.all([
    listServices(get),
    listObjects(get, 'network'),
    listObjects(get, 'secret'),
    listObjects(get, 'config'),
    // Services refer to Swarm's own `host` network, which Docker does not list.
    get('/networks/host?scope=swarm').then(
      (found) => [v.parse(ApiObject, found)],
      () => [],
    ),
  ]);
  return {
    services,
    secret,
    config,
    volumes,
    network: [...network.filter(({ name }) => name !== host[0]?.name), ...host],
  };
}
