/** Resolves the templates in the source of a service's mount, such as `data-{{.Task.Slot}}`, as Swarm does. Pure. */
import type { DockerNode, DockerTask, Service, Workload } from '../tasks/workload.ts';
import { labelIn } from './copied-mounts.ts';
import { indexed } from './indexed.ts';
import { stoppedIn } from './stopped.ts';

export const TEMPLATE = '{{';

/** More templates than this could make the search slow. */
const TEMPLATES_MAX = 6;

const tasksOf = indexed(({ service }: DockerTask) => [service]);
const nodesWith = indexed(({ id, hostname, os, arch }: DockerNode) => [
  `.Node.ID ${id}`,
  `.Node.Hostname ${hostname}`,
  `.Node.Platform.OS ${os}`,
  `.Node.Platform.Architecture ${arch}`,
]);

type Test = (value: string) => boolean;

/** A service that belt has stopped, or that lacks tasks, has to wait for the volumes of the slots that it will get. */
function slotTest(service: Service, { nodes, tasks }: Workload): Test {
  if (service.mode === 'global') return (value) => nodesWith(nodes, `.Node.ID ${value}`).length > 0;
  if (service.mode === 'job' || stoppedIn(service.labels) !== null) return (value) => /^\d+$/.test(value);

  const slots = new Set(tasksOf(tasks, service.id).flatMap(({ wanted, slot }) => (wanted && slot ? String(slot) : [])));
  const lastOpen = slots.size < service.replicas ? service.replicas : 0;
  return (value) => slots.has(value) || (/^[1-9]\d*$/.test(value) && Number(value) <= lastOpen);
}

/** Accepts the values that a template has in this swarm. Null if belt cannot evaluate the template. */
function valueTest(template: string, service: Service, workload: Workload): Test | null {
  const tasks = tasksOf(workload.tasks, service.id).filter(({ state }) => state !== 'ended');
  const key = labelIn(template);
  if (key !== undefined) return (value) => value === (service.labels[key] ?? '');
  if (/^\.Node\.[\w.]+$/.test(template)) return (value) => nodesWith(workload.nodes, `${template} ${value}`).length > 0;

  switch (template) {
    case '.Service.ID':
      return (value) => value === service.id;
    case '.Service.Name':
      return (value) => value === service.name;
    case '.Task.ID':
      return (value) => tasks.some(({ id }) => id === value);
    case '.Task.Name':
      return (value) => tasks.some(({ id, slot, node }) => value === `${service.name}.${slot ?? node}.${id}`);
    case '.Task.Slot':
      return slotTest(service, workload);
    default:
      return null;
  }
}

/**
 * Whether the tasks of `service` get the volume or path `name` from a mount's `source`. A template that belt cannot
 * evaluate matches nothing if `isExact`. Otherwise it may have any value, but only next to fixed text, so that it
 * never claims every volume.
 */
export function mountsName(
  service: Service,
  source: string,
  name: string,
  workload: Workload,
  { isExact = false } = {},
): boolean {
  if (source === name || !source.includes(TEMPLATE)) return source === name;

  // Text and templates alternate.
  const parts = source.split(/\{\{(.*?)\}\}/);
  if (parts.length > 2 * TEMPLATES_MAX + 1) return false;
  const hasText = parts.some((part, at) => at % 2 === 0 && /[a-z\d]/i.test(part));

  let starts = [0];
  const positions = Array.from({ length: name.length + 1 }, (_, at) => at);
  for (const [at, part] of parts.entries()) {
    const before = starts;
    if (at % 2 === 0) {
      starts = before.filter((start) => name.startsWith(part, start)).map((start) => start + part.length);
    } else {
      const accepts = valueTest(part.trim(), service, workload) ?? ((): boolean => hasText && !isExact);
      starts = positions.filter((end) => before.some((start) => start <= end && accepts(name.slice(start, end))));
    }
    if (starts.length === 0) return false;
  }
  return starts.includes(name.length);
}
