/** Creates resources idempotently, and removes them once they are no longer in use. */
import type * as v from 'valibot';
import { whileFailing } from '../../src/concurrency/poll.ts';
import { withRetry } from '../../src/concurrency/retry.ts';
import type { OpenStackRegion, Service } from './api.ts';
import { hasStatus } from './errors.ts';

/** A resource stays in use for a few seconds while its dependents are deleted. */
const IN_USE_TIMEOUT_MS = 60_000;

export interface ResourceSpec<S extends v.GenericSchema> {
  /** Finds the existing resource. */
  readonly find: () => Promise<v.InferOutput<S> | undefined>;
  readonly service: Service;
  readonly path: string;
  readonly body: object;
  /** The resource's key in the response, such as `network`. */
  readonly key: string;
  readonly schema: S;
}

/** Finds or creates a resource. After a lost response, checks whether it exists before retrying. */
export async function ensure<S extends v.GenericSchema>(
  region: OpenStackRegion,
  spec: ResourceSpec<S>,
  signal: AbortSignal,
): Promise<v.InferOutput<S>> {
  const { pace, retry: policy } = region.ports;
  const { service, path, body, key, schema } = spec;
  return withRetry(
    async () => {
      const existing = await spec.find();
      if (existing !== undefined) return existing;
      const response = await region.once(service, 'POST', path, { body: { [key]: body } }, signal);
      return region.check(service, path, schema, (response as Record<string, unknown> | undefined)?.[key]);
    },
    signal,
    { pace, policy },
  );
}

/** Removes a resource that may briefly remain in use, retrying on conflict. */
export async function removeWhenUnused(
  region: OpenStackRegion,
  service: Service,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  await retryWhileInUse(region, () => region.remove(service, path, signal), signal);
}

/** Retries `action` while it is rejected because a dependent resource still exists. */
export async function retryWhileInUse(
  region: OpenStackRegion,
  action: () => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { pace } = region.ports;
  await whileFailing((error) => hasStatus(error, 409), action, { forMs: IN_USE_TIMEOUT_MS, pace }, signal);
}
