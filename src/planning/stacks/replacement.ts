/** A service that is renamed must stop before its successor starts on the same data or port, and the reverse. Pure. */
import * as v from 'valibot';

import type { LiveSpec } from './live.ts';
import { withConstraints } from './specification.ts';
import { serviceData } from '../volumes/service-data.ts';

const Published = v.object({
  Ports: v.array(v.object({ PublishedPort: v.nullish(v.number()), Protocol: v.nullish(v.string()) })),
});

/** The published ports of a specification, as `80/tcp`. */
function portsOf(spec: LiveSpec): string[] {
  const endpoint = v.safeParse(Published, spec['EndpointSpec']);
  const ports = endpoint.success ? endpoint.output.Ports : [];
  return ports.flatMap(({ PublishedPort, Protocol }) => (PublishedPort ? `${PublishedPort}/${Protocol || 'tcp'}` : []));
}

/** The volumes and host paths that a service writes to. */
export const writtenBy = (spec: LiveSpec): string[] =>
  serviceData(spec, { withDisposable: true }).flatMap(({ source, isReadOnly }) => (isReadOnly ? [] : (source ?? [])));

/** Whether `next` has data or a port that `earlier` requires, and that it did not have in its own `before`. */
export function takesFrom(next: LiveSpec, before: LiveSpec | null, earlier: LiveSpec): boolean {
  const resourcesOf = (spec: LiveSpec): string[] => [...portsOf(spec), ...writtenBy(spec)];
  const had = before === null ? [] : resourcesOf(before);
  return resourcesOf(next).some((one) => !had.includes(one) && resourcesOf(earlier).includes(one));
}

const NO_NODE = 'node.id==none';

/** The service without tasks, or null if it is stopped already. It keeps its labels, and so its routes and DNS records. */
export function stoppedSpec(spec: LiveSpec): LiveSpec | null {
  const { Replicated } = spec.Mode;
  if (Replicated !== undefined)
    return Replicated.Replicas === 0 ? null : { ...spec, Mode: { Replicated: { Replicas: 0 } } };
  return spec.TaskTemplate.Placement?.Constraints?.includes(NO_NODE) ? null : withConstraints(spec, [NO_NODE]);
}

/** The service without published ports, or null if it has none to release. */
export const withoutPorts = (spec: LiveSpec): LiveSpec | null =>
  portsOf(spec).length === 0 ? null : { ...spec, EndpointSpec: { ...(spec['EndpointSpec'] as object), Ports: [] } };
