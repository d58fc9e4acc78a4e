/**
 * Keeps an update from starting a second writer. With `start-first`, the old and the new task run on the same files for
 * a while, which destroys a database. The order is not part of a task, so changing it restarts nothing. Pure.
 */
import { type ApiSpec, isJob } from '../docker/objects.ts';
import { type DataOptions, serviceData } from '../volumes/service-data.ts';
import type { StackService } from './compose.ts';
import { hostPortsOf, isHeldBack } from './rollout.ts';

export const orderOf = (config: unknown): string | undefined =>
  (config as { Order?: string } | undefined)?.Order || undefined;

/**
 * The volumes and paths that a task and its replacement would both write to, without a label that allows it. Several
 * replicas are no evidence that tasks can share files, because each may have its own node or volume.
 */
export function exclusiveData(spec: ApiSpec, options?: DataOptions): string[] {
  const sources = serviceData(spec, options).flatMap(({ source, isReadOnly, isShareable }) =>
    source === null || isReadOnly || isShareable ? [] : source,
  );
  return [...new Set(sources)];
}

/** A job has no rolling updates. */
export const mustStopFirst = (spec: ApiSpec): boolean => !isJob(spec) && exclusiveData(spec).length > 0;

/** Whether `spec` writes to data that the tasks of `other` do not share. A label counts only if both have it. */
function writesDataOf(spec: ApiSpec, other: ApiSpec): boolean {
  const exclusive = exclusiveData(other);
  return (
    !isJob(spec) && serviceData(spec).some(({ source, isReadOnly }) => !isReadOnly && exclusive.includes(source ?? ''))
  );
}

function unsafeConfigs(spec: ApiSpec, replaced = spec): string[] {
  // A task that is held back gets its host port only after the old task has ended.
  const awaitsPort = isHeldBack(spec) && hostPortsOf(spec).length > 0;
  const keys = awaitsPort ? ['RollbackConfig'] : ['UpdateConfig', 'RollbackConfig'];
  return keys.filter(
    (key) => orderOf(spec[key]) === 'start-first' && (mustStopFirst(spec) || writesDataOf(spec, replaced)),
  );
}

export const hasUnsafeOrder = (spec: ApiSpec, replaced?: ApiSpec): boolean => unsafeConfigs(spec, replaced).length > 0;

/** The specification with `stop-first` for updates and rollbacks, if its data or the `replaced` tasks require that. */
export function withSafeOrder<S extends ApiSpec>(spec: S, replaced?: ApiSpec): S {
  const configs = unsafeConfigs(spec, replaced).map((key) => [key, { ...(spec[key] as object), Order: 'stop-first' }]);
  return { ...spec, ...Object.fromEntries(configs) };
}

/** The warning for a service that does not get the `start-first` in its specification or its file, or null. */
export function orderWarning(spec: ApiSpec, declared?: StackService): string | null {
  const isDeclared = [declared?.deploy['update_config'], declared?.deploy['rollback_config']].some(
    (config) => (config as { order?: string } | undefined)?.order === 'start-first',
  );
  if (!hasUnsafeOrder(spec) && !(isDeclared && mustStopFirst(spec))) return null;

  return (
    `Service ${spec.Name} uses stop-first instead of start-first, because two tasks would write to ` +
    `${exclusiveData(spec).join(', ')} at the same time. If they can share that data, as with uploads, ` +
    'add belt.data=shared to deploy.labels.'
  );
}
