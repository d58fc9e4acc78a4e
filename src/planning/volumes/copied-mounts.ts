/**
 * Says which data a task mounts if the name has a template, such as `{{.Service.Name}}-{{.Task.Slot}}`. A one-off task,
 * a scheduled run and a `pre_start` step are services of their own. Swarm would resolve the template for that copy, and
 * give it a new, empty volume, so this resolves it for the original. Pure.
 */
import type { ApiSpec } from '../docker/objects.ts';

/** The templates of values that are not known stay as they are. */
export interface Original {
  readonly name: string;
  readonly id?: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The slot, or the node's ID for a global service. */
  readonly slot?: string | undefined;
  readonly taskId?: string | undefined;
}

/** The label that a template such as `.Service.Labels.tier` reads. */
export function labelIn(template: string): string | undefined {
  const [, field, key = field] =
    /^(?:\.Service\.Labels\.(\w+)|index \.Service\.Labels "([^"]*)")$/.exec(template) ?? [];
  return key;
}

function valueFor(template: string, { name, id, labels, slot, taskId }: Original): string | undefined {
  const label = labelIn(template);
  if (label !== undefined) return labels[label] ?? '';

  const taskName = slot === undefined || taskId === undefined ? undefined : `${name}.${slot}.${taskId}`;
  return new Map([
    ['.Service.Name', name],
    ['.Service.ID', id],
    ['.Task.Slot', slot],
    ['.Task.ID', taskId],
    ['.Task.Name', taskName],
  ]).get(template);
}

/** Whether the source's value differs between two services. */
export const dependsOnService = (source: string): boolean => /\{\{[^}]*\.Service\b/.test(source);

export const resolveSource = (source: string, original: Original): string =>
  source.replaceAll(/\{\{(.*?)\}\}/g, (whole, template: string) => valueFor(template.trim(), original) ?? whole);

export function withOriginalMounts<Spec extends ApiSpec>(spec: Spec, original: Original): Spec {
  const { ContainerSpec } = spec.TaskTemplate;
  if (!ContainerSpec?.Mounts?.some(({ Source }) => Source?.includes('{{'))) return spec;

  const Mounts = ContainerSpec.Mounts.map((mount) =>
    mount.Source ? { ...mount, Source: resolveSource(mount.Source, original) } : mount,
  );
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...ContainerSpec, Mounts } } };
}
