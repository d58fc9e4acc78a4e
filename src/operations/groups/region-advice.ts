/** Adapts a driver's advice about a region to a group, whose own regions override the configured one. Pure. */
import type { BeltError } from '../../errors.ts';

/** The region that an error suggests with `belt cluster update region=REGION`. Undefined if it suggests none. */
export function suggestedRegion({ hint }: BeltError): string | undefined {
  const update = hint?.commands?.find((command) => command.slice(0, 3).join(' ') === 'belt cluster update');
  return /^(?:\w+\.)?region=(.+)$/.exec(String(update?.[3] ?? ''))?.[1];
}

export function regionAdvice(group: string, region: string): string {
  return `Change groups.${group}.regions in the cluster file, for example to ${region}.`;
}
