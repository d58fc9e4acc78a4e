/** How a cluster owns resources: each has the cluster's ID as a label, and a name that is unique in the project. */
import type * as v from 'valibot';

import { BeltError } from '../../src/errors.ts';
import type { ClusterTag } from '../../src/machines/machine.ts';
import { type Api, field, parse } from './api.ts';
import { ignoring } from './errors.ts';
import { type Resource, Started } from './schemas.ts';
import { GENERATION_TAG } from '../../src/machines/generation.ts';
import type { ListScope } from '../../src/provision/driver.ts';

export const LABELS = {
  clusterId: 'belt.cluster-id',
  cluster: 'belt.cluster',
  order: 'belt.order',
  /** belt's name of a machine or load balancer. */
  name: 'belt.name',
  /** A server's private network as `eu-central.1234`: its name in the cluster, and its ID. */
  network: 'belt.network',
} as const;

export const labelsOf = ({ cluster, clusterId }: ClusterTag): Record<string, string> => ({
  [LABELS.clusterId]: clusterId,
  [LABELS.cluster]: cluster,
});

type ResourceSchema = v.GenericSchema<unknown, Resource>;

/** The cluster's resources of one kind, oldest first. */
export async function owned<S extends ResourceSchema>(
  api: Api,
  kind: string,
  schema: S,
  { clusterId }: Pick<ClusterTag, 'clusterId'>,
  scope: ListScope = {},
): Promise<v.InferOutput<S>[]> {
  return withLabel(api, kind, schema, LABELS.clusterId, clusterId, selectorsOf(scope));
}

function selectorsOf({ named, successors }: ListScope): string[] {
  if (named !== undefined) return [`${LABELS.name} in (${named.names.join()})`];
  if (successors !== undefined) return [GENERATION_TAG, `${GENERATION_TAG} notin (${successors.generations.join()})`];
  return [];
}

/** The resources that have a label, by default with any value. belt rechecks the label, since it may delete them. */
export async function withLabel<S extends ResourceSchema>(
  api: Api,
  kind: string,
  schema: S,
  label: string,
  value?: string,
  more: readonly string[] = [],
): Promise<v.InferOutput<S>[]> {
  const selectors = [value === undefined ? label : `${label}=${value}`, ...more];
  const query = { label_selector: selectors.join(), sort: 'id:asc' };
  const matching = (await api.list(kind, schema, query)).filter(
    ({ labels }) => labels[label] !== undefined && labels[label] === (value ?? labels[label]),
  );
  return [...new Map(matching.map((one) => [one.id, one])).values()];
}

/** Creates a resource and waits for its actions. If the name is taken, a lost reply or another run has created it. */
export async function createOwned<S extends ResourceSchema>(
  api: Api,
  kind: string,
  schema: S,
  cluster: ClusterTag,
  body: { readonly name: string; readonly labels?: Record<string, string>; readonly [key: string]: unknown },
): Promise<v.InferOutput<S>> {
  const labels = { ...labelsOf(cluster), ...body.labels };
  const reply = await api.call('POST', `${kind}s`, { ...body, labels }).catch(ignoring('uniqueness_error'));
  if (reply !== null) {
    await api.succeed(parse(Started, reply, kind));
    return field(reply, kind, schema);
  }
  const found = (await owned(api, kind, schema, cluster)).find(({ name }) => name === body.name);
  if (found !== undefined) return found;
  const what = `${kind.replace('_', ' ')} ${body.name}`;
  throw new BeltError('driver', `Hetzner already has a ${what}, but it lacks the label ${LABELS.clusterId}`, {
    reason: 'uniqueness_error',
    hint: `Add the label ${LABELS.clusterId}=${cluster.clusterId} in the Hetzner Console, or delete ${what}.`,
  });
}
