/** Which services run fewer tasks than they should, and how that is reported. Pure. */
import { quotation } from '../../hint.ts';

/** A service that is below its replica count, or in a crash loop. */
export interface UnhealthyService {
  readonly name: string;
  readonly running: number;
  readonly desired: number;
  /** The last task error; null if Docker reports none, for example while tasks start. */
  readonly error: string | null;
  /** The hostname of that task's node; null if the task has no node. */
  readonly node: string | null;
  /** How many of its tasks keep crashing, if any. */
  readonly crashing?: number;
  /** A node does not start its task. `error` is then belt's description of that. */
  readonly isStuck?: boolean;
}

/** Whether errors leave the service without a task that stays up. */
export const isOutage = ({ running, desired, error, crashing = 0 }: UnhealthyService): boolean =>
  error !== null && (running === 0 || crashing >= desired);

export interface ServiceHealth {
  readonly total: number;
  readonly unhealthy: readonly UnhealthyService[];
  /** Why Docker could not be asked; null if it answered. The other fields are then empty. */
  readonly error: string | null;
}

const LISTED_MAX = 20;

/** `web: 0/2 tasks running, last error on node1: "No such image"`. */
export function describeService({ name, running, desired, error, node, crashing, isStuck }: UnhealthyService): string {
  if (isStuck) return `${name}: ${running}/${desired} tasks running, ${error}${node === null ? '' : ` on ${node}`}`;

  const cause = error === null ? '' : `, last error${node === null ? '' : ` on ${node}`}: ${quotation(error)}`;
  const loop = crashing === undefined ? '' : ' (crash loop)';
  return `${name}: ${running}/${desired} tasks running${cause}${loop}`;
}

/** A summary line, followed by one indented line for each unhealthy service. */
export function serviceLines({ total, unhealthy, error }: ServiceHealth): string[] {
  if (error !== null) return [`Services: unknown (${error})`];
  if (unhealthy.length === 0) return [total === 0 ? 'Services: none' : `Services: ${total} of ${total} healthy`];
  const more = unhealthy.length - LISTED_MAX;
  return [
    `Services: ${unhealthy.length} of ${total} unhealthy`,
    ...unhealthy.slice(0, LISTED_MAX).map((service) => `  ${describeService(service)}`),
    ...(more > 0 ? [`  and ${more} more; run belt docker service ls`] : []),
  ];
}
