/** A stack's services and tasks as the Engine API reports them. Pure. */
import * as v from 'valibot';
import { type ApiService, ApiTask, ContainerServiceSpec, STACK_LABEL } from '../docker/objects.ts';

/** A service label with the digest of its definition. On a container it would restart the tasks. */
export const DEFINITION_LABEL = 'belt.definition';
/** Its value on a migration that has failed and was not rolled back. */
export const FAILED_DEFINITION = 'failed';

/** A service label with the digest of the settings that stack files lack. belt 0.3 did not set it. */
export const EXTRAS_LABEL = 'belt.extras';

/** A service that runs containers. */
export type LiveService = Omit<ApiService, 'Spec'> & { readonly Spec: LiveSpec };
export type LiveSpec = v.InferOutput<typeof ContainerServiceSpec>;

export const hasContainer = (service: ApiService): service is LiveService =>
  service.Spec.TaskTemplate.ContainerSpec !== undefined;

/** A task with its specification. */
export const LiveTask = v.object({ ...ApiTask.entries, Spec: ContainerServiceSpec.entries.TaskTemplate });
export type LiveTask = v.InferOutput<typeof LiveTask>;

/** The service's name without its stack, as in the Compose file. */
export function shortName({ Name, Labels: labels }: LiveSpec): string {
  const stack = labels[STACK_LABEL];
  return stack !== undefined && Name.startsWith(`${stack}_`) ? Name.slice(stack.length + 1) : Name;
}

/** JSON with sorted keys, so that equal values give equal text. */
export function canonical(value: unknown): string {
  const sorted = (_key: string, inner: unknown): unknown =>
    typeof inner === 'object' && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : inner;
  return JSON.stringify(value, sorted) ?? '';
}

/** The parts of a task's specification that Swarm changes only by replacing the task. */
export function taskTemplateOf(spec: Record<string, unknown>): string {
  return canonical(['ContainerSpec', 'Resources', 'Networks', 'LogDriver', 'ForceUpdate'].map((key) => spec[key]));
}

export interface ObjectUse {
  readonly kind: 'config' | 'secret';
  readonly name: string;
  /** The absolute path in the container. */
  readonly target: string;
  readonly file: object;
}

/** The configs and secrets that a service mounts. */
export function referencesOf({ TaskTemplate: { ContainerSpec } }: LiveSpec): ObjectUse[] {
  const list = (kind: ObjectUse['kind'], field: string, folder: string): ObjectUse[] =>
    ((ContainerSpec[`${field}s`] ?? []) as Record<string, unknown>[]).map((use) => {
      const { Name = '', ...file } = (use['File'] ?? {}) as { Name?: string };
      return { kind, name: String(use[`${field}Name`]), target: Name.startsWith('/') ? Name : folder + Name, file };
    });
  return [...list('config', 'Config', '/'), ...list('secret', 'Secret', '/run/secrets/')];
}
